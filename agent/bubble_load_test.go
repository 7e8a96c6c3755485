package agent

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"ha/agent/node/nodetest"
	"ha/internal/wait"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// ackedRow is a row for which a client got its OK.
type ackedRow struct {
	key, body string
	on        *bubbleHost
	at        time.Duration
	after     gtid.Set // what the server had executed then
	earlier   int      // how many rows had been acknowledged when the client began
}

func (r ackedRow) gtid() gtid.Set { return gtid.MustParse(r.key) }

// writePause is the longest pause between two rows of a client.
const writePause = 20 * time.Millisecond

// clients starts one client for each server, on the server's own host. They write until the bubble ends.
func (b *bubble) clients() {
	ctx, cancel := context.WithCancel(context.Background())
	b.stop = cancel
	for _, h := range b.hosts {
		if h.db == nil {
			continue
		}
		b.load.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				h.insert(ctx, fmt.Sprintf("row %d of %s", i, h.name))
				_ = wait.For(ctx, 1+rand.N(writePause))
			}
		})
	}
}

// insert writes a row, and records it if the client gets its OK.
func (h *bubbleHost) insert(ctx context.Context, body string) {
	b := h.b
	b.mu.Lock()
	earlier := len(b.rows)
	b.mu.Unlock()
	key, err := h.db.Insert(ctx, body)
	if err != nil {
		return
	}
	executed := h.db.CurrentPosition().Executed
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rows = append(b.rows, ackedRow{key, body, h, b.now(), executed, earlier})
}

// acked returns the rows that were acknowledged since the given time.
func (b *bubble) acked(since time.Duration) []ackedRow {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := len(b.rows); ; i-- {
		if i == 0 || b.rows[i-1].at < since {
			return append([]ackedRow(nil), b.rows[i:]...)
		}
	}
}

// checkRows checks that a server has every acknowledged row with the right content.
func (b *bubble) checkRows(on *bubbleHost) {
	b.t.Helper()
	rows := b.acked(0)
	var stored map[string]string
	on.db.View(func(s *nodetest.State) { stored = maps.Clone(s.Rows) })
	lost := 0
	for _, r := range rows {
		if stored[r.key] != r.body {
			if lost++; lost < 4 {
				b.t.Errorf("%v: %s, acknowledged by %s at %v as %q, is %q on %s", b.now(), r.key, r.on.name, r.at, r.body, stored[r.key], on.name)
			}
		}
	}
	if lost > 0 {
		b.t.Fatalf("%d of %d acknowledged rows are lost", lost, len(rows))
	}
}

// coordinator returns the host whose agent considers itself the coordinator, and its state.
func (b *bubble) coordinator() (*bubbleHost, raftfsm.State) {
	for _, h := range b.hosts {
		if h.alive() && h.env.Node() != nil && h.conn.Raft.IsLeader() {
			if s, _, _, leading := h.conn.Coordinator.Status(); leading {
				return h, s
			}
		}
	}
	return nil, raftfsm.State{}
}

// doing returns what the coordinator is waiting for.
func (h *bubbleHost) doing() string {
	_, _, doing, _ := h.conn.Coordinator.Status()
	return doing
}

// primaryOf finds the primary's host by name, because an agent that has just started has no ID yet.
func (b *bubble) primaryOf(s *raftfsm.State) *bubbleHost {
	for _, h := range b.hosts {
		if h.name == s.Name(s.Primary) {
			return h
		}
	}
	b.t.Fatalf("no host is called %q", s.Name(s.Primary))
	return nil
}

// isHealthy reports whether the cluster is healthy and settled. If not, it describes the problem.
func (b *bubble) isHealthy() (bool, string) {
	if ok, seen := b.oneCluster(); !ok {
		return false, seen
	}
	c, s := b.coordinator()
	data := s.DataMembers()
	switch {
	case c == nil:
		return false, "no coordinator"
	case s.Phase != raftfsm.PhaseSettled || s.Intent != nil || s.K != s.KPolicy() || len(s.Ackers) != len(data)-1:
		return false, fmt.Sprintf("epoch %d, phase %s, primary %s, k %d, ackers %v, intent %v", s.Epoch, s.Phase, s.Name(s.Primary), s.K, s.Ackers, s.Intent)
	case c.env.ID == s.Primary:
		return false, "the primary's host coordinates"
	}
	primary := b.primaryOf(&s)
	for _, h := range b.hosts {
		if h.db != nil && h != primary && !h.follows(primary) {
			return false, fmt.Sprintf("%s does not follow %s", h.name, primary.name)
		}
	}
	return true, ""
}

// follows reports whether h receives the primary's transactions. Membership of the ack set does not
// show that: the set also includes replicas that only might acknowledge.
func (h *bubbleHost) follows(primary *bubbleHost) bool { return h.db.Follows(primary.db) }

// writable reports whether clients can write to the host's server now.
func (h *bubbleHost) writable() bool { return h.db.Writable() }

// policy changes the cluster's policy.
func (b *bubble) policy(change func(*raftfsm.Policy)) {
	b.t.Helper()
	c, s := b.coordinator()
	change(&s.Policy)
	if _, dropped, err := c.conn.Coordinator.Apply(b.t.Context(), raftfsm.Command{Kind: raftfsm.CmdPolicy, Policy: &s.Policy, On: s.Version}); err != nil || dropped != "" {
		b.t.Fatalf("policy: %v %s", err, dropped)
	}
}

// dataCluster starts a cluster with the given numbers of data hosts and witnesses, under load.
func (b *bubble) dataCluster(data, witnesses int) {
	var all []string
	for i := range data + witnesses {
		all = append(all, hostIP(i+1)+":8801")
	}
	for i := range data + witnesses {
		join := all
		if i == 0 {
			join = nil
		}
		if i < data {
			b.dataHost(join...).start()
		} else {
			b.host(join...).start()
		}
	}
	b.clients()
	b.within(time.Minute, "the cluster is well", b.isHealthy)
}
