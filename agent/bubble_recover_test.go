package agent

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/agent/membership/recovery"
	"ha/api"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/raftfsm"
	"ha/raftnode"
)

//ha:file none=test idle

// Most hosts are lost at once, and a survivor recovers the cluster: writes resume, and every row that was
// guaranteed is present. Then a majority of the old cluster returns with its old data directories.
// Those agents exit, and their servers accept no writes.
func TestBubbleRecover(t *testing.T) {
	for _, c := range []struct {
		name            string
		data, witnesses int
		primary         bool // the primary is lost
		lost            int  // number of other lost hosts
		loss            bool // too few ackers survive, so a failover has to be forced
	}{
		{"three, with the primary", 3, 0, true, 1, true},
		{"three, the replicas", 3, 0, false, 2, false},
		{"five, with the primary", 5, 0, true, 2, true},
		{"five, replicas", 5, 0, false, 3, false},
		{"two and a witness, with the primary", 2, 1, true, 1, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(b *bubble) {
				b.dataCluster(c.data, c.witnesses)
				_, before := b.coordinator()
				lost := b.loseHosts(&before, c.primary, c.lost)
				time.Sleep(10 * time.Second)
				if b.anyWritable() {
					t.Error("a node takes writes without a majority")
				}
				on := b.recoverOn(lost, c.loss)
				b.within(20*time.Second, on.name+" coordinates", func() (bool, string) {
					co, _ := b.coordinator()
					return co != nil, ""
				})
				if c.loss {
					time.Sleep(10 * time.Second)
					if b.anyWritable() {
						t.Error("a primary without the consent to a loss")
					}
					co, _ := b.coordinator()
					if st := co.conn.Status(b.t.Context()); strings.Contains(fmt.Sprint(st.Issues, st.Doing), "start ") {
						t.Errorf("the status advises starting a lost host: %v; %s", st.Issues, st.Doing)
					}
					if _, err := co.conn.Coordinator.Failover(b.t.Context(), api.Ask{AllowLoss: true}); err != nil {
						t.Fatal(err)
					}
				}
				began := b.now()
				b.within(time.Minute, "the cluster has forgotten the lost hosts and takes writes", func() (bool, string) { return b.isRecovered(lost, began) })
				b.checkRecovered(c.loss, began)

				for _, h := range lost {
					h.start()
				}
				b.within(30*time.Second, "the lost hosts have ended", func() (bool, string) {
					for _, h := range lost {
						if !isClosed(h.done) {
							return false, h.name + " runs"
						}
					}
					return true, ""
				})
				back := b.now()
				time.Sleep(10 * time.Second)
				for _, h := range lost {
					if coded.CodeOf(h.err) != coded.CodeLeftBehind || !errors.Is(h.err, raftnode.ErrGivenUp) {
						t.Errorf("%s ended: %v", h.name, h.err)
					}
					if h.db != nil && h.writable() {
						t.Errorf("mysqld of %s takes writes", h.name)
					}
				}
				for _, r := range b.acked(began) {
					if slices.Contains(lost, r.on) {
						t.Fatalf("%s acknowledged %q at %v, after the recovery", r.on.name, r.body, r.at)
					}
				}
				if len(b.acked(back)) == 0 {
					t.Error("no more rows since the lost hosts came back")
				}
				b.checkRecovered(c.loss, began)
			})
		})
	}
}

// The others go on without a host that is cut off, and are then lost. Its own state shows nothing of that.
func TestBubbleRecoverOnOutdatedSurvivor(t *testing.T) {
	for i, role := range []string{"primary", "replica"} {
		t.Run(role, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				b.dataCluster(2, 1)
				time.Sleep(2 * time.Second) // until all agents have applied the ack set
				b.net.Isolate(b.hosts[i].ip)
				later := b.now() + 10*time.Second
				b.within(time.Minute, "the others confirm writes", func() (bool, string) { return len(b.acked(later)) > 0, "" })
				lost := []*bubbleHost{b.hosts[1-i], b.hosts[2]}
				for _, h := range lost {
					h.kill()
					h.join()
				}
				lost[0].db.Crash()
				b.net.Cut(nil)
				b.recoverOn(lost, false)
				began := b.now()
				b.within(time.Minute, "the cluster is recovered", func() (bool, string) { return b.isRecovered(lost, began) })
				b.checkRecovered(true, began)
			})
		})
	}
}

// loseHosts destroys the primary, if requested, and the given number of other hosts, witnesses first.
func (b *bubble) loseHosts(s *raftfsm.State, primary bool, others int) (lost []*bubbleHost) {
	p := b.primaryOf(s)
	if primary {
		lost = append(lost, p)
	}
	for _, h := range slices.Backward(b.hosts) {
		if h != p && others > 0 {
			lost = append(lost, h)
			others--
		}
	}
	for _, h := range lost {
		h.kill()
		if h.db != nil {
			h.db.Crash()
		}
	}
	for _, h := range lost {
		h.join()
	}
	return lost
}

func (b *bubble) anyWritable() bool {
	return slices.ContainsFunc(b.hosts, func(h *bubbleHost) bool { return h.db != nil && h.writable() })
}

// recoverOn recovers the cluster on the host that has to do it, which the other hosts name in their refusal.
func (b *bubble) recoverOn(lost []*bubbleHost, loss bool) *bubbleHost {
	b.t.Helper()
	var names []string
	for _, h := range lost {
		names = append(names, h.name)
	}
	slices.Sort(names)
	i := slices.IndexFunc(b.hosts, func(h *bubbleHost) bool { return h.alive() })
	for range b.hosts {
		h := b.hosts[i]
		plan, err := h.early.recovery.Recover(b.t.Context(), api.AskRecover{DryRun: true})
		if err != nil {
			b.t.Fatal(err)
		}
		if plan.Code == coded.CodeNewerLog {
			i = slices.IndexFunc(b.hosts, func(o *bubbleHost) bool { return strings.HasPrefix(plan.Text, o.name+" ") })
			continue
		}
		var listed []string
		for _, l := range plan.Lost {
			listed = append(listed, l.Name)
		}
		if plan.Exit != 0 || plan.Begun || plan.Closes || plan.Unproven == loss || !slices.Equal(listed, names) || plan.LastMajority == nil || len(plan.Loss) == 0 {
			b.t.Fatalf("plan of %s: %+v", h.name, plan)
		}
		b.t.Logf("on %s: %s; %s", h.name, strings.Join(plan.Plan, "; "), strings.Join(plan.Loss, "; "))
		if some, err := h.early.recovery.Recover(b.t.Context(), api.AskRecover{Lost: names[1:]}); err != nil || some.Code != coded.CodeUnnamed || some.Begun {
			b.t.Fatalf("with a host unconfirmed: %+v, %v", some, err)
		}
		if plan.Unproven {
			if no, err := h.early.recovery.Recover(b.t.Context(), api.AskRecover{Lost: names}); err != nil || no.Code != coded.CodeCannotClose || no.Begun {
				b.t.Fatalf("without the consent to a loss: %+v, %v", no, err)
			}
		}
		done, err := h.early.recovery.Recover(b.t.Context(), api.AskRecover{Lost: names, AllowLoss: plan.Unproven})
		if err != nil || !done.Begun || done.Exit != 0 {
			b.t.Fatalf("recover: %+v, %v", done, err)
		}
		h.join()
		if !errors.Is(h.err, recovery.ErrRestart) {
			b.t.Fatalf("%s ended: %v", h.name, h.err)
		}
		h.start()
		return h
	}
	b.t.Fatal("each host sends to another one")
	return nil
}

// isRecovered reports whether the survivors form a working cluster.
func (b *bubble) isRecovered(lost []*bubbleHost, since time.Duration) (bool, string) {
	co, s := b.coordinator()
	if co == nil {
		return false, "no coordinator"
	}
	if len(s.Members) == 2 && len(s.DataMembers()) == 2 && co.name != s.Name(s.Primary) {
		return false, "the vote has not moved to the primary yet" // there is no coordinator while it moves
	}
	rows := b.acked(since)
	seen := fmt.Sprintf("epoch %d %s, primary %s, k %d, ackers %v, %d members, %d rows since; %s", s.Epoch, s.Phase, s.Name(s.Primary), s.K, s.Ackers, len(s.Members), len(rows), co.doing())
	return s.Phase == raftfsm.PhaseSettled && len(s.Members) == len(b.hosts)-len(lost) && s.K == s.KPolicy() && len(s.Ackers) == len(s.DataMembers())-1 && s.Intent == nil && len(rows) > 10, seen
}

// checkRecovered checks all rows or, if a loss was accepted, those written since the given time.
func (b *bubble) checkRecovered(loss bool, since time.Duration) {
	b.t.Helper()
	_, s := b.coordinator()
	if s.LossAt == 0 || !slices.ContainsFunc(s.History, func(r raftfsm.EpochRecord) bool { return r.Lossy }) {
		b.t.Errorf("no epoch is marked as lossy: %+v", s.History)
	}
	if loss {
		b.mu.Lock()
		b.rows = slices.DeleteFunc(b.rows, func(r ackedRow) bool { return r.at < since })
		b.mu.Unlock()
	}
	b.checkRows(b.primaryOf(&s))
}

// Hosts that answer are not lost, and a majority needs no recovery.
func TestBubbleRecoverRefused(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.dataCluster(3, 0)
		refused := func(h *bubbleHost, code, text string, lost ...string) {
			t.Helper()
			r, err := h.early.recovery.Recover(b.t.Context(), api.AskRecover{Lost: lost, DryRun: len(lost) == 0})
			if err != nil || r.Begun || r.Code != code || r.Exit != coded.ExitRefused || !strings.Contains(r.Text, text) || r.Next == "" {
				t.Errorf("%v on %s: want %s %q, got %+v, %v", lost, h.name, code, text, r, err)
			}
		}
		n1, n2, n3 := b.hosts[0], b.hosts[1], b.hosts[2]
		refused(n1, coded.CodeQuorum, "is the coordinator")
		refused(n1, coded.CodeQuorum, "is the coordinator", "n2", "n3")

		// n2 is lost, and n3 is disconnected from n1 only, so n1 considers n3 lost too.
		n2.kill()
		n2.db.Crash()
		n2.join()
		time.Sleep(5 * time.Second)
		refused(n1, coded.CodeQuorum, "is the coordinator", "n2")

		// The agent does not answer but its port is open, as with a frozen process.
		n3.kill()
		n3.db.Crash()
		n3.join()
		time.Sleep(5 * time.Second)
		p := b.net.Process(n3.ip)
		l, packets, err := p.Listen(b.t.Context(), n3.ip+":8801")
		if err != nil {
			t.Fatal(err)
		}
		refused(n1, coded.CodeNotLost, "n3", "n2", "n3")
		_, _ = l.Close(), packets.Close()
		p.Kill()

		if r, err := n1.early.recovery.Recover(b.t.Context(), api.AskRecover{Lost: []string{"n2", "n3", "unknown"}}); err != nil || r.Exit != coded.ExitUsage || r.Begun {
			t.Errorf("an unknown name: %+v, %v", r, err)
		}
		if busy := n1.conn.Raft.Promise("another"); busy != "" {
			t.Fatal(busy)
		}
		if r, err := n1.early.recovery.Recover(b.t.Context(), api.AskRecover{Lost: []string{"n2", "n3"}, AllowLoss: true}); err != nil || r.Exit != coded.ExitBusy || r.Begun {
			t.Errorf("two at once: %+v, %v", r, err)
		}
		if n1.conn.Raft.Generation().Number != 0 || isClosed(n1.done) {
			t.Error("something was begun")
		}
		n2.start()
		n3.start()
		b.within(time.Minute, "all is well again", b.isHealthy)
	})
	inBubble(t, func(b *bubble) { // no survivor has data
		b.dataCluster(2, 1)
		last := b.hosts[2] // was the coordinator, and has not noticed yet that its majority is gone
		if leader, _ := b.coordinator(); leader != last {
			if err := leader.conn.Raft.TransferLeadership(b.t.Context(), string(last.env.ID), last.ip+":8801"); err != nil {
				b.t.Fatal(err)
			}
			b.within(10*time.Second, "the witness coordinates", func() (bool, string) {
				h, _ := b.coordinator()
				return h == last, ""
			})
		}
		for _, h := range b.hosts[:2] {
			h.kill()
			h.db.Crash()
			h.join()
		}
		if r, err := last.early.recovery.Recover(b.t.Context(), api.AskRecover{DryRun: true}); err != nil || r.Code != coded.CodeNothingLeft {
			b.t.Errorf("a witness alone: %+v, %v", r, err)
		}
	})
}

// The lost hosts return while no survivor can reach them. As a majority of the old cluster they accept
// writes, which is the risk that the operator is warned of. Once the network heals they exit, whatever
// epoch they have reached, and the recovered cluster obeys none of their orders.
func TestBubbleLostHostsReturnUnreachable(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.dataCluster(5, 0)
		b.policy(func(p *raftfsm.Policy) { p.CoolDown = 0 })
		_, before := b.coordinator()
		lost := b.loseHosts(&before, false, 3)
		time.Sleep(10 * time.Second)
		b.recoverOn(lost, false)
		began := b.now()
		b.within(time.Minute, "the cluster is recovered", func() (bool, string) { return b.isRecovered(lost, began) })

		var ips []string
		for _, h := range lost {
			ips = append(ips, h.ip)
		}
		b.net.Isolate(ips...)
		for _, h := range lost {
			h.start()
		}
		old := func() (*bubbleHost, raftfsm.State) { // returns the old group's coordinator and its state
			for _, h := range lost {
				if h.env.Node() == nil {
					continue
				}
				if s, _, _, leading := h.conn.Coordinator.Status(); leading {
					return h, s
				}
			}
			return nil, raftfsm.State{}
		}
		b.within(30*time.Second, "the lost hosts coordinate", func() (bool, string) { h, _ := old(); return h != nil, "" })
		for range 4 { // to a later epoch than the recovered cluster's
			h, s := old()
			if _, err := h.conn.Coordinator.Failover(b.t.Context(), api.Ask{AllowLoss: true}); err != nil {
				b.t.Fatal(err)
			}
			b.within(time.Minute, "a primary of the old group", func() (bool, string) {
				_, now := old()
				return now.Epoch > s.Epoch && now.Phase == raftfsm.PhaseSettled, fmt.Sprintf("epoch %d %s", now.Epoch, now.Phase)
			})
		}
		b.within(time.Minute, "the old group takes writes", func() (bool, string) {
			return slices.ContainsFunc(b.acked(began), func(r ackedRow) bool { return slices.Contains(lost, r.on) }), ""
		})
		_, theirs := old()
		_, ours := b.survivors(lost)
		if theirs.Epoch <= ours.Epoch {
			t.Fatalf("they are at epoch %d, the recovered cluster at %d", theirs.Epoch, ours.Epoch)
		}

		healed := b.now()
		b.net.Cut(nil)
		b.within(10*time.Second, "the lost hosts have ended", func() (bool, string) {
			return !slices.ContainsFunc(lost, func(h *bubbleHost) bool { return !isClosed(h.done) || h.writable() }), ""
		})
		took := b.now() - healed
		time.Sleep(10 * time.Second)
		_, after := b.survivors(lost)
		if after.Epoch != ours.Epoch || after.Primary != ours.Primary {
			t.Errorf("epoch %d of %s became epoch %d of %s", ours.Epoch, ours.Name(ours.Primary), after.Epoch, after.Name(after.Primary))
		}
		b.mu.Lock()
		theirRows := len(b.rows)
		b.rows = slices.DeleteFunc(b.rows, func(r ackedRow) bool { return slices.Contains(lost, r.on) && r.at > began })
		theirRows -= len(b.rows)
		b.mu.Unlock()
		if theirRows == 0 {
			t.Error("the lost hosts never took writes: nothing was tried")
		}
		b.checkRows(b.primaryOf(&after))
		if gap := b.longestGap(healed); gap > time.Second {
			t.Errorf("clients waited for %v when the lost hosts were met", gap)
		}
		t.Logf("%d rows of the old group are lost, which ended %v after it was met at epoch %d; ours is %d", theirRows, took, theirs.Epoch, after.Epoch)
	})
}

// survivors returns the coordinator of the recovered cluster and its state.
func (b *bubble) survivors(lost []*bubbleHost) (*bubbleHost, raftfsm.State) {
	for _, h := range b.hosts {
		if s, _, _, leading := h.conn.Coordinator.Status(); h.alive() && !slices.Contains(lost, h) && leading {
			return h, s
		}
	}
	b.t.Fatal("the recovered cluster has no coordinator")
	return nil, raftfsm.State{}
}

// A primary can have the mark of a lost log, as when its host lost power before the mark's removal was on disk. Its
// binary log is complete all the same, and here no one else can close the epoch.
//
//ha:run none=test idle
func TestBubblePrimaryWithLostLogClosesItsEpoch(t *testing.T) {
	for seed := range 2 {
		inHistory(t, seed, clusterShapes[0], func(h *history) {
			primary, _ := h.calm()
			h.burst()
			h.killAgent(primary)
			primary.db.Crash()
			acker := h.membersExcept(primary)[0]
			damaging(deleteLogFiles)(h, acker)
			h.killMysqld(acker) // it no longer receives, and so cannot refill its log
			h.pass(10 * time.Second)
			h.net.Isolate(primary.ip) // the order to seal must find mysqld running
			damaging(func(dir string) error {
				primary.db.StartByHand()
				return statefile.LogLost.At(dir + ".lost").Write(nil)
			})(h, primary)
			h.pass(10 * time.Second)
		})
	}
}
