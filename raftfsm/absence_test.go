package raftfsm

import (
	"testing"
	"time"

	"ha/internal/coded"
)

// twoAcknowledge returns a settled cluster in which b and c acknowledge the commits of a.
func twoAcknowledge(t *testing.T) *decisionLoop {
	p := mariaCluster(t, "   ")
	p.converge()
	p.m.State.Flavor = Flavor{}
	for _, n := range p.v.Nodes {
		n.Report.Flavor = Flavor{}
		p.v.Servers = append(p.v.Servers, RaftServer{ID: n.ID, Voter: true})
	}
	p.v.Self = "a"
	return p
}

func TestCanDoWithout(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(s *State, c *NodeView)
		want   [4]string // for a stop, a maintenance, a rebuild and a removal of b
	}{
		{"healthy", func(*State, *NodeView) {}, [4]string{"yes", "yes", "yes", "yes"}},
		{"c is starting", func(_ *State, c *NodeView) { c.Report.Mysqld = MysqldStarting }, [4]string{"wait", "wait", "wait", "wait"}},
		{"c is shutting down", func(_ *State, c *NodeView) { c.Report.Stopping = true }, [4]string{"wait", "wait", "wait", "wait"}},
		{"c has semi-sync off", func(_ *State, c *NodeView) { c.Report.Replica.Ack = false }, [4]string{"wait", "wait", "wait", "wait"}},
		{"c has just fallen silent", func(_ *State, c *NodeView) { c.Age = 2 * time.Second }, [4]string{"wait", "wait", "wait", "no"}},
		{"c is about to be rebuilt", func(s *State, _ *NodeView) { s.RebuildRequests = []RebuildRequest{{Recipient: "c"}} }, [4]string{"no", "wait", "no", "no"}},
		{"c is kept down", func(_ *State, c *NodeView) {
			c.Report.Mysqld, c.Report.Problems = MysqldDown, []Problem{{Code: coded.CodeKeptDown}}
		}, [4]string{"no", "wait", "no", "no"}},
	} {
		p := twoAcknowledge(t)
		tt.change(&p.m.State, p.v.Node("c"))
		var got [4]string
		for i, absence := range []Absence{ForStop, ForMaintenance, ForRebuild, ForRemoval} {
			switch no := CanDoWithout(&p.m.State, &p.v, "b", absence); {
			case no.Code == "":
				got[i] = "yes"
			case no.WaitFor != "":
				got[i] = "wait"
			default:
				got[i] = "no"
			}
		}
		if got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
