package restart

import (
	"slices"
	"strings"
	"testing"

	"ha/internal/coded"
	"ha/raftfsm"
)

// healthy returns a cluster whose first member is the primary and whose other members acknowledge.
func healthy(ids ...raftfsm.NodeID) Cluster {
	c := Cluster{Reports: map[raftfsm.NodeID]*raftfsm.Report{}, Stopping: map[raftfsm.NodeID]bool{},
		State: raftfsm.State{Primary: ids[0], PrimaryUUID: string(ids[0]), Phase: raftfsm.PhaseSettled, Policy: raftfsm.DefaultPolicy(), K: len(ids) / 2}}
	for i, id := range ids {
		uuid := string(id)
		c.State.Members = append(c.State.Members, raftfsm.Member{ID: id, Name: uuid, ServerUUID: uuid})
		r := &raftfsm.Report{Node: id, Mysqld: raftfsm.MysqldRunning, ServerUUID: uuid, SuperReadOnly: i > 0}
		c.Reports[id] = r
		if i > 0 {
			r.Replica = &raftfsm.ReplicaReport{SourceUUID: string(ids[0]), IORunning: true, SQLRunning: true, Ack: true}
			c.State.Ackers = append(c.State.Ackers, raftfsm.Acker{Node: id, ServerUUID: uuid})
			c.Reports[ids[0]].Attached = append(c.Reports[ids[0]].Attached, uuid)
		}
	}
	return c
}

// detach takes a replica out of the ack set.
func (c *Cluster) detach(id raftfsm.NodeID) *raftfsm.Report {
	c.State.Ackers = slices.DeleteFunc(c.State.Ackers, func(a raftfsm.Acker) bool { return a.Node == id })
	return c.Reports[id]
}

func TestMayStop(t *testing.T) {
	problem := func(code string) func(*Cluster) {
		return func(c *Cluster) { c.detach("c").Problems = []raftfsm.Problem{{Code: code}} }
	}
	for _, tt := range []struct {
		name    string
		stop    raftfsm.NodeID
		change  func(*Cluster)
		waitFor string
		warns   bool
	}{
		{"replica", "b", func(*Cluster) {}, "", false},
		{"primary", "a", func(*Cluster) {}, "", false},
		{"other is starting", "b", func(c *Cluster) { c.Reports["c"].Mysqld = raftfsm.MysqldStarting }, "c", true},
		{"other is catching up", "b", func(c *Cluster) { c.detach("c") }, "c", true},
		{"primary while one catches up", "a", func(c *Cluster) { c.detach("c") }, "c", true},
		{"other is about to stop", "b", func(c *Cluster) { c.Stopping["c"] = true }, "c", true},
		{"other is shutting down slowly", "b", func(c *Cluster) { c.Stopping["c"], c.detach("c").Mysqld = true, raftfsm.MysqldHung }, "c", true},
		{"primary is about to stop", "b", func(c *Cluster) { c.Stopping["a"] = true }, "a", true},
		{"other is kept down", "b", problem(coded.CodeKeptDown), "", true},
		{"other has a filter", "b", problem(coded.CodeFilter), "", true},
		{"other's host is down", "b", func(c *Cluster) { c.detach("c"); delete(c.Reports, "c") }, "", true},
		{"other's host has just fallen silent", "b", func(c *Cluster) { delete(c.Reports, "c") }, "c", true},
		{"it does not acknowledge itself", "b", func(c *Cluster) { c.detach("b"); c.detach("c") }, "", false},
		{"no primary", "b", func(c *Cluster) { delete(c.Reports, "a") }, "", false},
		{"only replica", "b", func(c *Cluster) { *c = healthy("a", "b") }, "", true},
		{"only server", "a", func(c *Cluster) { *c = healthy("a") }, "", false},
		{"enough others", "b", func(c *Cluster) { *c = healthy("a", "b", "c", "d", "e"); c.Stopping["c"] = true }, "", false},
	} {
		c := healthy("a", "b", "c")
		tt.change(&c)
		if v := c.MayStop(tt.stop); v.WaitFor != tt.waitFor || (v.Code != "") != tt.warns {
			t.Errorf("%s: got %+v", tt.name, v)
		}
	}
}

func TestMissing(t *testing.T) {
	before := healthy("a", "b", "c")
	before.Reports["b"].VIPs = []raftfsm.VIPReport{{Addr: "10.0.0.9", Reader: true, Held: true}}
	duties := before.DutiesOf("b")
	for want, change := range map[string]func(*Cluster){
		"does not replicate":   func(c *Cluster) { c.Reports["b"].Replica.IORunning = false },
		"does not acknowledge": func(c *Cluster) { c.detach("b") },
		"do not wait":          func(c *Cluster) { c.State.K = 0 },
		"10.0.0.9":             func(*Cluster) {},
	} {
		c := healthy("a", "b", "c")
		change(&c)
		if got := c.Missing(duties); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := before.Missing(duties); got != "" {
		t.Errorf("all is as before: %q", got)
	}
	after := healthy("b", "a", "c")
	if got := after.Missing(before.DutiesOf("a")); got != "" {
		t.Errorf("a former primary that acknowledges: %q", got)
	}
	after.detach("a")
	if after.Missing(before.DutiesOf("a")) == "" {
		t.Error("a former primary counts as back before it acknowledges")
	}
}

func TestMissingAfterStart(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		change     func(*Cluster)
	}{
		{"it is back", "", func(*Cluster) {}},
		{"no channel yet", "b does not replicate yet", func(c *Cluster) { c.detach("b").Replica = nil }},
		{"catching up", "b does not acknowledge yet", func(c *Cluster) { c.detach("b") }},
		{"commits do not wait", "commits do not wait for b yet", func(c *Cluster) { c.State.K = 0 }},
		{"the primary is down too", "", func(c *Cluster) { c.detach("b").Replica = nil; delete(c.Reports, "a") }},
		{"its applier has failed", "", func(c *Cluster) { c.detach("b").Replica = &raftfsm.ReplicaReport{SQLError: "1062"} }},
		{"it has a filter", "", func(c *Cluster) { c.detach("b").Problems = []raftfsm.Problem{{Code: coded.CodeFilter}} }},
		{"it differs, and is not needed", "", func(c *Cluster) {
			c.detach("b")
			c.State.Gaps = []raftfsm.Gap{{Node: "b", Kind: raftfsm.GapCompared}}
		}},
		{"acks=0", "", func(c *Cluster) { c.detach("b"); c.State.Policy.Acks = 0 }},
	} {
		c := healthy("a", "b", "c")
		tt.change(&c)
		if got := c.MissingAfterStart("b"); got != tt.want {
			t.Errorf("%s: %q", tt.name, got)
		}
	}
}

func TestTwoStoppingAckersAwaitTheSpare(t *testing.T) {
	c := healthy("a", "b", "c", "d")
	c.State.Flavor.OneAck, c.State.K = true, 1
	c.detach("d")
	for _, both := range []bool{false, true} {
		if c.Stopping["c"] = both; c.awaitsSpare("b") != both {
			t.Errorf("the other acker stops: %t; b waits: %t", both, !both)
		}
	}
}

func TestOverlappingStops(t *testing.T) {
	var s stops
	endRestart, endShutdown := s.announced.add(), s.begun.add()
	if endRestart(); !s.any() {
		t.Error("the end of a restart hides the shutdown of the host")
	}
	if endShutdown(); s.any() {
		t.Error("a stop is left")
	}
}
