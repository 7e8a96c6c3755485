package status

import (
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

func TestSlowAcksAreANote(t *testing.T) {
	encrypt := func(in *Input, ids ...raftfsm.NodeID) {
		in.State.Policy.AcksBy = raftfsm.AcksByAgent
		for _, id := range ids {
			in.Reports[id].Report.EncryptsLogs = true
		}
	}
	for name, c := range map[string]struct {
		change func(*Input)
		next   string
	}{
		"existing cluster":   {func(*Input) {}, "ha config set acks_by=agent"},
		"idle":               {func(in *Input) { in.Reports["a1"].Report.AckWaits = raftfsm.AckWaits{} }, ""},
		"already set":        {func(in *Input) { in.State.Policy.AcksBy = raftfsm.AcksByAgent }, ""},
		"an agent suffices":  {func(in *Input) { in.Reports["a2"].Report.AgentAcks = true }, ""},
		"before an upgrade":  {func(in *Input) { in.State.Level, in.State.Flavor.NoAgentAcks = 3, true }, "upgrade all agents"},
		"encrypted primary":  {func(in *Input) { encrypt(in, "a1") }, "compress_log=true"},
		"encrypted replicas": {func(in *Input) { encrypt(in, "a2", "a3") }, "compress_log=true"},
		"no compression":     {func(in *Input) { encrypt(in, "a1"); in.State.Flavor.NoCompression = true }, "in clear: put"},
	} {
		st := statusOf(func(in *Input) {
			in.State.Policy.AcksBy = ""
			in.Reports["a1"].Report.AckWaits = raftfsm.AckWaits{Percent: 97, Rate: 160, Mean: 50 * time.Millisecond}
			c.change(in)
		})
		i := issueOf(st, coded.CodeSlowSync)
		if st.Health != api.HealthOK || (i.Code == "") != (c.next == "") || !strings.Contains(i.Next, c.next) {
			t.Errorf("%s: %s, %+v", name, st.Health, i)
		}
		if c.next != "" && (i.Severity != api.Info || i.Node != "n1" || !strings.Contains(i.Text, "97% of the time, 50.0 ms per wait, at 160.0 commits")) {
			t.Errorf("%s: %+v", name, i)
		}
	}
}

func TestSealDelayOnlyWhereMysqldAcknowledges(t *testing.T) {
	for agents, want := range []float64{2.6, 2.6, 1.5} {
		st := statusOf(func(in *Input) {
			in.State.Flavor.SlowSeal = true
			for _, a := range in.State.Ackers[:agents] {
				in.Reports[a.Node].Report.AgentAcks = true
			}
		})
		if got := st.Verdict.HostDies.After; got != want {
			t.Errorf("%d agents: %v s, want %v", agents, got, want)
		}
	}
}

func TestUnreachableWitnessLog(t *testing.T) {
	blocked := func(from raftfsm.NodeID, witnessAge time.Duration) api.Status {
		return statusOf(func(in *Input) {
			in.State.Members[2].Witness, in.State.Members[2].KeepsLog = true, true
			in.Reports[from].Report.UnreachableLogs = map[raftfsm.NodeID]string{"a3": "refused"}
			silence(in, "a3", witnessAge)
		})
	}
	for from, want := range map[raftfsm.NodeID]api.Health{"a1": api.HealthOK, "a2": api.HealthDegraded} {
		st := blocked(from, 0)
		if i := issueOf(st, coded.CodeWitnessFailed); st.Health != want || i.Node != "n3" || !strings.Contains(i.Next, "10.0.0.3:3306") || st.Nodes[1].TakeoverNot != "" {
			t.Errorf("from %s: %+v", from, st)
		}
	}
	if i := issueOf(blocked("a2", time.Minute), coded.CodeWitnessFailed); i.Code != "" {
		t.Errorf("the witness is down: %+v", i)
	}
}
