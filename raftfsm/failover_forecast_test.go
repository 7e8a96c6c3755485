package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
)

func TestForecastNamesEveryCandidateThatAFailoverCouldChoose(t *testing.T) {
	backlog := func(n *NodeView, d time.Duration) { n.Backlog, n.StalledFor = 1, d }
	for _, c := range []struct {
		name   string
		change func(s *State, b, c *NodeView)
		next   []string
		after  time.Duration
	}{
		{"equal candidates", func(*State, *NodeView, *NodeView) {}, []string{"b", "c"}, 0},
		{"a failover waits for a short backlog", func(_ *State, b, _ *NodeView) { backlog(b, 2*time.Second) }, []string{"b", "c"}, 2 * time.Second},
		{"it does not wait for a long one", func(_ *State, b, _ *NodeView) { backlog(b, 2*drainTimeout) }, []string{"c"}, 0},
		{"of two long ones, either may end first", func(_ *State, b, c *NodeView) {
			backlog(b, 8*time.Second)
			backlog(c, 9*time.Second)
		}, []string{"b", "c"}, 8 * time.Second},
		{"the position counts before the priority", func(s *State, b, _ *NodeView) {
			backlog(b, 2*time.Second)
			s.Members[2].Priority = 10
		}, []string{"c"}, 2 * time.Second},
		{"health counts before the priority", func(s *State, b, _ *NodeView) {
			b.Report.Problems = []Problem{{Code: coded.CodeRaftDisk}}
			s.Members[1].Priority = 10
		}, []string{"c"}, 0},
	} {
		p := twoAcknowledge(t)
		c.change(&p.m.State, p.v.Node("b"), p.v.Node("c"))
		f := AfterLoss(&p.m.State, &p.v, "a")
		if !slices.Equal(f.Next, c.next) || f.After != c.after {
			t.Errorf("%s: %v after %v, want %v after %v", c.name, f.Next, f.After, c.next, c.after)
		}
	}
}
