// This file checks that the database outlives its agents.

package agent

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/agent/unattended"
	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/raftfsm"
)

//ha:file none=test idle

// crash kills an agent, and does what its systemd unit then does.
func (h *history) crash(host *bubbleHost) {
	if host.alive() {
		h.killAgent(host)
		h.handOver(host)
	}
}

// crashAll lets commits meet the moment in which no one acknowledges.
func (h *history) crashAll() {
	h.killAll()
	h.burst()
	h.pass(50 * time.Millisecond)
	primary := h.writableHost()
	for _, host := range h.membersExcept(primary) {
		h.handOver(host)
	}
	if primary != nil {
		h.handOver(primary)
	}
}

func (h *history) killAll() {
	for _, host := range h.members {
		h.killAgent(host)
	}
}

func (h *history) handOver(host *bubbleHost) {
	host.join()
	if host.db == nil || host.lostPower {
		return
	}
	h.must(h.disks[host].Restore())
	ctx, cancel := context.WithTimeout(h.t.Context(), 3*time.Second)
	defer cancel()
	md := nodetest.Parts(host.db.ForAgent(ctx.Done()))
	if st, err := md.Monitor.Status(ctx); err == nil {
		done, err := unattended.HandOverTo(ctx, &host.cfg, md, st, slog.New(slog.DiscardHandler))
		h.note("%s: %s %v", host.name, done, err)
	}
	h.must(h.disks[host].CutOff())
}

// crashLoop kills all agents a second after each start, for longer than a lease.
func (h *history) crashLoop(crashAll func()) {
	for range 8 {
		crashAll()
		h.pass(200 * time.Millisecond)
		h.bootAll(h.members)
		h.pass(time.Second)
	}
}

var agentCrashes = []deadline{
	{"all agents keep crashing under systemd", 2 * time.Second, false, func(h *history, _ *bubbleHost) { h.crashLoop(h.crashAll) }},
	{"all agents keep crashing, and nothing hands over for them", 4 * time.Second, false, func(h *history, _ *bubbleHost) { h.crashLoop(h.killAll) }},
	{"all agents crash and stay down", time.Second, true, func(h *history, _ *bubbleHost) {
		h.crashAll()
		h.pass(20 * time.Second)
	}},
}

func TestBubbleAgentsCrash(t *testing.T) {
	for seed := range 4 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inHistory(t, seed, clusterShapes[seed/2], func(h *history) {
				h.set("availability", "strict")
				for _, d := range agentCrashes {
					h.pass(20 * time.Second) // the earlier crashes no longer count
					h.t.Logf("%s: %v", d.name, h.measure(d))
				}
				h.calm()
				h.strandRows(nil)
			})
		})
	}
}

func TestBubbleSealedReplicaGetsNoHandOver(t *testing.T) {
	inHistory(t, 1, clusterShapes[0], func(h *history) {
		primary, s := h.calm()
		replica := h.membersExcept(primary)[0]
		h.net.Isolate(replica.ip) // no coordinator repairs it
		seal := raftfsm.Order{Op: raftfsm.OpSeal, To: replica.env.ID, Token: replica.env.LastReport().Token}
		seal.Token.Step++
		if a := replica.env.Node().Execute(h.t.Context(), seal); !a.OK {
			h.t.Fatalf("epoch %d: %+v", s.Epoch, a)
		}
		h.crash(replica)
		replica.db.View(func(s *nodetest.State) {
			if s.Receiving || s.Ack {
				h.t.Errorf("the sealed server receives: %v, and acknowledges: %v", s.Receiving, s.Ack)
			}
		})
	})
}

// After the last resort of the incident page, the primary has confirmed rows that no replica has.
func TestBubbleAgentsReturnAfterTheLastResort(t *testing.T) {
	for name, comeBack := range map[string]func(h *history, primary *bubbleHost){
		"together": func(h *history, _ *bubbleHost) { h.bootAll(h.members) },
		"and the primary's host is lost at once": func(h *history, primary *bubbleHost) {
			h.bootAll(h.members)
			h.within(10*time.Second, "the primary reports", func() (bool, string) {
				return slices.ContainsFunc(h.status().Nodes, func(n api.NodeStatus) bool { return n.Name == primary.name && n.Agent == "up" }), ""
			})
			h.cutPower(primary)
		},
		"the replicas' first": func(h *history, primary *bubbleHost) { h.bootAll(h.membersExcept(primary)) },
		"the replicas' first, and long before their quorum": func(h *history, primary *bubbleHost) {
			replicas := h.membersExcept(primary)
			h.net.Cut(func(from, to string) bool { return from != to })
			h.bootAll(replicas)
			h.pass(90 * time.Second)
			for _, host := range replicas {
				host.db.Set(func(s *nodetest.State) { s.Receiving = false })
			}
			h.net.Cut(nil)
		},
		"the replicas' first, while the primary is full": func(h *history, primary *bubbleHost) {
			primary.db.Set(func(s *nodetest.State) { s.Full = true })
			h.bootAll(h.membersExcept(primary))
			h.pass(20 * time.Second)
			primary.db.Set(func(s *nodetest.State) { s.Full = false })
		},
		"the primary's first, after its host has lost power": func(h *history, primary *bubbleHost) {
			h.pass(10 * time.Second)
			h.reboot(primary)
			h.pass(6 * time.Second)
			h.bootAll(h.membersExcept(primary))
		},
		"the primary's first, and twice": func(h *history, primary *bubbleHost) {
			h.boot(primary)
			h.pass(2 * time.Second)
			h.restartAgent(primary)
			h.killMysqld(primary)
			h.pass(time.Second)
			h.bootAll(h.membersExcept(primary))
		},
	} {
		for seed := range 2 {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				inHistory(t, seed, clusterShapes[0], func(h *history) {
					primary := h.takeLastResort()
					comeBack(h, primary)
					h.pass(10 * time.Second)
				})
			})
		}
	}
}

// obstacles keep the returning agents from learning at once what the primary has done.
var obstacles = []randomStep{
	{"no obstacle", 2, nil, func(*history, *bubbleHost) {}},
	{"it has no free connection", 1, nil, setting(func(s *nodetest.State) { s.Full = true })},
	{"it greets late", 1, nil, setting(func(s *nodetest.State) { s.GreetsAfter = 3 * time.Second })},
	{"its semi-sync has only timed out", 1, nil, setting(func(s *nodetest.State) { s.TimedOut = true })},
	{"it has locked the replicas out", 1, nil, setting(func(s *nodetest.State) { s.Denies = true })},
	{"it does not answer its own agent", 1, nil, func(h *history, primary *bubbleHost) {
		primary.db.Set(func(s *nodetest.State) { s.Frozen = true })
		h.boot(primary)
		h.pass(10 * time.Second)
	}},
	{"it crashes before its own agent returns", 1, nil, func(h *history, primary *bubbleHost) {
		h.pass(10 * time.Second)
		h.killMysqld(primary)
		h.boot(primary)
		h.pass(10 * time.Second)
	}},
}

func removeObstacles(s *nodetest.State) {
	s.Full = false
	s.GreetsAfter = 0
	s.TimedOut = false
	s.Denies = false
}

// Whatever the order in which the agents return and crash again, no row is lost while the primary's mysqld runs.
// Once the cluster has recorded what it found, that mysqld may die too.
//
//ha:run none=test idle
func TestBubbleLastResortInRandomOrders(t *testing.T) {
	for seed := range 40 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			inHistory(t, seed, clusterShapes[seed%len(clusterShapes)], func(h *history) {
				primary, _ := h.calm()
				if h.random.IntN(2) == 0 { // the ack set shrinks, perhaps to the witness
					h.cutPower(pick(h, slices.DeleteFunc(h.servers(), func(host *bubbleHost) bool { return host == primary })...))
					h.pass(20 * time.Second)
				}
				h.lastResortOn(primary)
				if h.random.IntN(2) == 0 { // the replicas never catch up
					for _, host := range h.servers() {
						host.db.Set(func(s *nodetest.State) { s.Receiving = false })
					}
				}
				h.take(h.choose(obstacles), primary)
				defer primary.db.Set(removeObstacles)
				returning := pick(h, h.members, h.membersExcept(primary))
				for range 10 {
					h.bootOrKill(pick(h, returning...), primary)
					h.pass(time.Duration(h.random.Int64N(int64(pick(h, time.Second, 8*time.Second)))))
				}
			})
		})
	}
}

func (h *history) bootOrKill(host, primary *bubbleHost) {
	switch c, state := h.coordinator(); {
	case c != nil && state.Unacked && h.random.IntN(2) == 0:
		h.note("%s: cut the power, and restart the coordinator", primary.name)
		h.cutPower(primary)
		h.restartAgent(c)
	case host == primary && host.alive() && !host.db.Alive(): // only its agent can tell now
	case host.alive() && (host == primary || h.random.IntN(3) == 0):
		h.note("%s: kill the agent", host.name)
		h.killAgent(host)
	case !host.alive():
		h.note("%s: start the agent", host.name)
		h.boot(host)
	}
}

func (h *history) bootAll(hosts []*bubbleHost) {
	for _, host := range hosts {
		h.boot(host)
	}
}

func (h *history) takeLastResort() (primary *bubbleHost) {
	primary, _ = h.calm()
	h.lastResortOn(primary)
	return primary
}

func (h *history) lastResortOn(primary *bubbleHost) {
	// Only a real server saves its source's certificate for the next agent.
	h.policy(func(p *raftfsm.Policy) { p.SourceTLS = raftfsm.TLSAny })
	h.killAll()
	h.pass(10 * time.Second)
	for _, host := range h.servers() {
		host.db.Set(func(s *nodetest.State) { s.ReceiveLag = 8 * time.Second })
	}
	h.must(nodetest.Parts(primary.db).Primary.ConfigureSource(h.t.Context(), 0))
	released := h.now()
	h.pass(5 * time.Second)
	if len(h.acked(released)) == 0 {
		h.t.Fatal("commits still wait")
	}
}

// Commits hang while a failover waits for a slow applier, so that is when an operator may take the last resort.
func TestBubbleLastResortDuringAFailover(t *testing.T) {
	for seed := range 8 { // either replica may be ready first
		inHistory(t, seed, clusterShapes[0], func(h *history) {
			primary, before := h.calm()
			setApplyTime := func(d time.Duration) {
				for _, host := range h.membersExcept(primary) {
					host.db.Set(func(s *nodetest.State) { s.ApplyTime = d })
				}
			}
			setApplyTime(10 * time.Second)
			h.killAgent(primary)
			h.pass(15 * time.Second)
			if _, s := h.coordinator(); s.Phase != raftfsm.PhaseRevoke || s.Epoch != before.Epoch {
				h.t.Fatalf("the failover does not wait: epoch %d, %v", s.Epoch, s.Phase)
			}
			h.must(nodetest.Parts(primary.db).Primary.ConfigureSource(h.t.Context(), 0))
			h.pass(5 * time.Second)
			setApplyTime(0)
			h.pass(30 * time.Second)
		})
	}
}

// An operator who knows that no one has taken the last resort need not wait for the primary's agent.
func TestBubbleAllowDataLossCoversAPrimaryThatCannotBeAsked(t *testing.T) {
	inHistory(t, 1, clusterShapes[0], func(h *history) {
		primary, _ := h.calm()
		primary.db.Set(func(s *nodetest.State) { s.Full = true })
		defer primary.db.Set(removeObstacles)
		h.killAgent(primary)
		h.pass(20 * time.Second)
		if st := h.status(); !strings.Contains(fmt.Sprint(st.Issues), "start the agent on "+primary.name) {
			h.t.Fatalf("%s: %+v", st.Health, st.Issues)
		}
		if !h.ask(func(ctx context.Context, c *bubbleHost) error {
			_, err := c.conn.Coordinator.Failover(ctx, api.Ask{AllowLoss: true})
			return err
		}) {
			h.t.Fatal("the failover is refused")
		}
		h.within(30*time.Second, "a replica takes over", func() (bool, string) {
			_, s := h.coordinator()
			return s.Primary != primary.env.ID && s.Phase == raftfsm.PhaseSettled, fmt.Sprint(h.status().Issues)
		})
	})
}

func TestBubbleAllowDataLossCoversALostLog(t *testing.T) {
	for seed := range 2 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inHistory(t, seed, clusterShapes[0], func(h *history) {
				primary, _ := h.calm()
				h.stop() // so that nothing is really lost
				h.pass(time.Second)
				h.cutPower(primary)
				for _, host := range h.membersExcept(primary) {
					damaging(deleteLogFiles)(h, host)
				}
				h.pass(20 * time.Second)
				if st := h.status(); st.Health != api.HealthNoPrimary || !strings.Contains(fmt.Sprint(st.Issues), "--allow-data-loss") {
					h.t.Fatalf("%s: %+v", st.Health, st.Issues)
				}
				if !h.ask(func(ctx context.Context, c *bubbleHost) error {
					_, err := c.conn.Coordinator.Failover(ctx, api.Ask{AllowLoss: true})
					return err
				}) {
					h.t.Fatal("the failover is refused")
				}
				h.within(30*time.Second, "a replica takes over", func() (bool, string) { return h.writableHost() != nil, fmt.Sprint(h.status().Issues) })
				if _, s := h.coordinator(); !s.History[len(s.History)-2].Lossy {
					h.t.Error("the failover counts as complete")
				}
				h.writing, h.stop = context.WithCancel(context.Background())
				for _, host := range h.servers() {
					h.load.Go(func() { h.writeUntil(h.writing, host, randomWritePause) })
				}
			})
		})
	}
}

// panickingLog panics when notifications log a failure.
type panickingLog struct{ slog.Handler }

func (p panickingLog) Handle(ctx context.Context, r slog.Record) error {
	if strings.Contains(r.Message, "notification") {
		panic("a bug in notifications")
	}
	return p.Handler.Handle(ctx, r)
}

func TestBubblePanicStopsOnlyItsPart(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.wrapLog = func(h slog.Handler) slog.Handler { return panickingLog{h} }
		for _, join := range [][]string{nil, {hostIP(1)}, {hostIP(1)}} {
			h := b.dataHost(join...)
			h.cfg.Notify = config.Notify{Command: config.Hook{"/bin/false"}}
			h.start()
		}
		b.clients()
		b.within(time.Minute, "the cluster is well", b.isHealthy)
		_, before := b.coordinator()
		b.primaryOf(&before).db.Crash()
		b.within(time.Minute, "the panic is an issue", func() (bool, string) {
			c, s := b.coordinator()
			if c == nil || s.Epoch == before.Epoch {
				return false, "no failover"
			}
			st, _ := c.conn.CoordinatorStatus(b.t.Context())
			named := func(i api.Issue) bool {
				return i.Code == coded.CodeProblem && strings.Contains(i.Text, "a bug in notifications")
			}
			return st.Health == api.HealthDegraded && slices.ContainsFunc(st.Issues, named), fmt.Sprint(st.Issues)
		})
		for _, h := range b.hosts {
			if isClosed(h.done) {
				b.t.Errorf("the agent on %s has ended: %v", h.name, h.err)
			}
		}
	})
}
