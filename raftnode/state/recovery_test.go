package state

import (
	"bytes"
	"encoding/json"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func note(t *testing.T, f Formation) []byte {
	t.Helper()
	b, err := json.Marshal(f)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// bootstrapped returns a state with a settled primary and b as the only acker.
func bootstrapped() raftfsm.State {
	return raftfsm.State{Cluster: "x", Version: 7, AuthIndex: 90, Epoch: 5, Primary: "a", PrimaryUUID: "ua", Phase: raftfsm.PhaseSettled, PhaseIndex: 80,
		Members: []raftfsm.Member{{ID: "a", Name: "n1", ServerUUID: "ua"}, {ID: "b", Name: "n2", ServerUUID: "ub"}, {ID: "c", Name: "n3", ServerUUID: "uc"}},
		Ackers:  []raftfsm.Acker{{Node: "b", ServerUUID: "ub"}}, K: 1, Policy: raftfsm.DefaultPolicy(),
		History: []raftfsm.EpochRecord{{Epoch: 5, Primary: "a", UUID: "ua"}}}
}

func TestRecoveryForgetsAFinalPosition(t *testing.T) {
	f := New()
	f.machine.State = bootstrapped()
	f.machine.State.Phase, f.machine.State.Final = raftfsm.PhaseRevoke, &gtid.Set{}
	if err := f.Formed(1000, note(t, Formation{Epoch: 6, Primary: "b"})); err != nil || f.State().Final != nil {
		t.Errorf("final position %v: %v", f.State().Final, err)
	}
}

// A recovered group's orders have greater tokens than survivors have stored, and an event is recorded.
func TestFormed(t *testing.T) {
	f := New()
	f.machine.State = bootstrapped()
	if err := f.Formed(1000, note(t, Formation{At: 1, Text: "the majority was lost"})); err != nil {
		t.Fatal(err)
	}
	s := f.State()
	if s.Epoch != 5 || s.Primary != "a" || s.K != 1 || s.AuthIndex != 1000 || s.Version != 8 || s.Events[0].Text != "the majority was lost" || s.Events[0].Index != 1000 {
		t.Errorf("state %+v", s)
	}

	// A command based on the old state no longer matches.
	r := f.Apply(&raft.Log{Index: 1001, Data: raftfsm.Command{Kind: raftfsm.CmdRevoke, Epoch: 5, On: 7}.Encode()})
	if r.(raftfsm.Result).Dropped == "" {
		t.Error("a decision of the old group is carried out")
	}
	snap, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	again := New()
	if err := again.Restore(io.NopCloser(bytes.NewReader(snap.(snapshot)))); err != nil || again.State().AuthIndex != 1000 {
		t.Errorf("restored: %v", err)
	}
}

// A survivor has orders from an epoch unknown to the state. b could close the old epoch, but only the
// later epoch's primary, or an operator who accepts data loss, can close that one.
func TestFormedAfterAnUnknownEpoch(t *testing.T) {
	f := New()
	f.machine.State = bootstrapped()
	if err := f.Formed(1000, note(t, Formation{Epoch: 7, Primary: "a"})); err != nil {
		t.Fatal(err)
	}
	s := f.State()
	v := raftfsm.View{Self: "b", Leading: time.Minute, PhaseAge: time.Minute, Nodes: []raftfsm.NodeView{{ID: "b", Voter: true,
		Report: &raftfsm.Report{Node: "b", ServerUUID: "ub", Mysqld: raftfsm.MysqldRunning, SuperReadOnly: true, Executed: gtid.MustParse("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5")}}}}
	for _, c := range raftfsm.Decide(s, v).Commit {
		t.Errorf("decided by itself: %+v", c)
	}
	if s.Epoch != 7 || len(s.History) != 2 || !s.History[1].Async {
		t.Errorf("state %+v", s)
	}
	if _, no := raftfsm.PlanFailover(&s, &v, "", false); no.Code != coded.CodeCannotClose {
		t.Errorf("a failover without a loss: %+v", no)
	}
	if _, no := raftfsm.PlanFailover(&s, &v, "", true); no.Code != "" {
		t.Errorf("a failover with a loss: %+v", no)
	}
}

func TestFormedNote(t *testing.T) {
	f := New()
	if err := f.Formed(1, []byte("{")); err == nil {
		t.Error("a torn note is taken")
	}
	f.ended = ErrTooNew
	if err := f.Formed(1, nil); err == nil {
		t.Error("a state that is not whole is taken")
	}
}

// The lost hosts performed a cutover unknown to the state. The external source is closed, so no
// server may keep replicating from it.
func TestFormedAfterAnUnknownCutover(t *testing.T) {
	f := New()
	s := bootstrapped()
	s.Epoch, s.Primary, s.PrimaryUUID, s.Phase, s.Ackers, s.K, s.History = 0, "", "", raftfsm.PhaseNone, nil, 0, nil
	s.External = &raftfsm.ExternalSource{Host: "192.0.2.9", Port: 3306, Receiver: "b"}
	f.machine.State = s
	if err := f.Formed(1000, note(t, Formation{Epoch: 1, Primary: "a"})); err != nil {
		t.Fatal(err)
	}
	if s := f.State(); s.External != nil || s.FormerExternal == nil || s.Epoch != 1 || s.Primary != "a" {
		t.Errorf("state %+v", s)
	}
}

// Without an operator's consent, surviving ackers never replace a primary that was given up.
func TestFormedWithoutThePrimary(t *testing.T) {
	f := New()
	f.machine.State = bootstrapped()
	if err := f.Formed(1000, note(t, Formation{Lost: []raftfsm.NodeID{"a", "c"}})); err != nil {
		t.Fatal(err)
	}
	if s := f.State(); raftfsm.Need(s.Ackers, s.K) <= len(s.Ackers) || s.Request != nil {
		t.Errorf("the epoch can be closed: %+v", s)
	}
}
