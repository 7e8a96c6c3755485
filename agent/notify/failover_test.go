package notify

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/raftfsm"
)

// testCluster is a three-node cluster that applies one command per second.
type testCluster struct {
	*testing.T
	raftfsm.Machine
	index uint64
}

func (c *testCluster) now() time.Time { return begin.Add(time.Duration(c.index) * time.Second) }

func (c *testCluster) apply(cmd raftfsm.Command) {
	c.Helper()
	c.index++
	cmd.On, cmd.At = c.State.Version, c.now().UnixMilli()
	if r := c.Apply(c.index, cmd); r.Dropped != "" {
		c.Fatalf("%s: %s", cmd.Kind, r.Dropped)
	}
}

func newCluster(t *testing.T, level int) *testCluster {
	c := &testCluster{T: t}
	policy := raftfsm.DefaultPolicy()
	c.apply(raftfsm.Command{Kind: raftfsm.CmdBootstrap, Cluster: "x", Policy: &policy, Level: level})
	for _, id := range []string{"1", "2", "3"} {
		c.apply(raftfsm.Command{Kind: raftfsm.CmdMember, Member: &raftfsm.Member{ID: raftfsm.NodeID("id" + id), Name: "n" + id, ServerUUID: "uuid" + id}})
	}
	c.becomes("id1", "the cluster is new", false)
	return c
}

// becomes changes the primary, the first time after an attempt that did not succeed.
func (c *testCluster) becomes(id raftfsm.NodeID, why string, loss bool) {
	c.Helper()
	for try := range 2 {
		c.apply(raftfsm.Command{Kind: raftfsm.CmdRevoke, Epoch: c.State.Epoch, Why: why})
		if loss && try == 0 {
			c.apply(raftfsm.Command{Kind: raftfsm.CmdRequest, Request: &raftfsm.Request{Kind: raftfsm.RequestFailover, AllowLoss: true}})
		}
		c.apply(raftfsm.Command{Kind: raftfsm.CmdPromote, Epoch: c.State.Epoch + 1, Primary: id, PrimaryUUID: "uuid" + string(id[2:]), Lossy: loss && try == 0})
		why = "it was lost while it was being promoted"
	}
	settle := raftfsm.Command{Kind: raftfsm.CmdSettle, Epoch: c.State.Epoch}
	if c.State.At(2) {
		settle.Outage = 234
	}
	c.apply(settle)
}

// drain returns the queued messages and removes them.
func drain(b *Outbox) (out []string) {
	for _, l := range b.Waiting {
		out = append(out, string(l.Event)+" "+string(l.Severity)+" "+l.Node+": "+l.What)
	}
	b.finish("way", b.Last)
	return out
}

func TestChanges(t *testing.T) {
	c := newCluster(t, raftfsm.LevelCurrent)
	var b Outbox
	look := func(from api.Severity) []string {
		b.open(c.now(), []string{"way"})
		b.queueChanges(c.now(), &c.State, from)
		b.By = "id1"
		return drain(&b)
	}
	expect := func(what string, got []string, want ...string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", what, got, want)
		}
	}
	c.becomes("id2", "mysqld of n1 is gone", false)
	expect("what was before", look(api.Info))
	c.becomes("id1", "mysqld of n2 is gone", false)
	expect("a failover", look(api.Warning), "failover warning n1: n1 is the primary, replacing n2; writes were unavailable for 234 ms; mysqld of n2 is gone")
	expect("again", look(api.Warning))

	ask := func(target raftfsm.NodeID) {
		t.Helper()
		c.apply(raftfsm.Command{Kind: raftfsm.CmdRequest, Request: &raftfsm.Request{Kind: raftfsm.RequestSwitchover, Target: target}})
	}
	ask("id3")
	c.becomes("id3", "switchover to n3", false)
	expect("a switchover below the configured severity", look(api.Warning))
	ask("id2")
	c.becomes("id3", "switchover to n3", false)
	expect("a switchover", look(api.Info), "switchover info n3: n3 is the primary again; writes were unavailable for 234 ms; switchover to n3")

	ask("id2")
	c.apply(raftfsm.Command{Kind: raftfsm.CmdRequest, Why: "n3 does not answer"})
	c.becomes("id1", "nothing was heard of n3", true)
	got := look(api.Warning)
	if len(got) != 1 || !strings.HasPrefix(got[0], "failover critical n1: ") || !strings.Contains(got[0], "no message arrived from n3") || !strings.HasSuffix(got[0], "acknowledged rows may be lost") {
		t.Errorf("a loss: %q", got)
	}

	c.becomes("id2", "mysqld of n1 is gone", false)
	c.index += 3700
	expect("what is old", look(api.Info))
	c.State.Events = nil
	expect("another history", look(api.Info))
	c.becomes("id1", "mysqld of n2 is gone", false)
	if got := look(api.Info); len(got) != 1 {
		t.Errorf("after that: %q", got)
	}
}

// Events from the first release name the node only in their text.
func TestChangesOfLevel1(t *testing.T) {
	c := newCluster(t, 1)
	b := Outbox{By: "id1"}
	b.open(c.now(), []string{"way"})
	c.becomes("id2", "mysqld of n1 is gone", false)
	b.Event = c.index - 5
	b.queueChanges(c.now(), &c.State, api.Info)
	if got := drain(&b); len(got) != 1 || got[0] != "failover warning n2: n2 is the primary, replacing n1; mysqld of n1 is gone" {
		t.Errorf("%q", got)
	}
}
