package state

import (
	"bytes"
	"encoding/json"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"ha/coded"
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

// founded gives a state with a settled primary, in which b alone acknowledges.
func founded() raftfsm.State {
	return raftfsm.State{Cluster: "x", Version: 7, AuthIndex: 90, Epoch: 5, Primary: "a", PrimaryUUID: "ua", Phase: raftfsm.PhaseSettled, PhaseIndex: 80,
		Members: []raftfsm.Member{{ID: "a", Name: "n1", ServerUUID: "ua"}, {ID: "b", Name: "n2", ServerUUID: "ub"}, {ID: "c", Name: "n3", ServerUUID: "uc"}},
		Ackers:  []raftfsm.Acker{{Node: "b", ServerUUID: "ub"}}, K: 1, Policy: raftfsm.DefaultPolicy(),
		History: []raftfsm.EpochRecord{{Epoch: 5, Primary: "a", UUID: "ua"}}}
}

// The orders of a recovered group have greater tokens than those that survivors have stored, and people are told.
func TestFormed(t *testing.T) {
	f := New()
	f.machine.State = founded()
	if err := f.Formed(1000, note(t, Formation{At: 1, Text: "the majority was lost"})); err != nil {
		t.Fatal(err)
	}
	s := f.State()
	if s.Epoch != 5 || s.Primary != "a" || s.K != 1 || s.AuthIndex != 1000 || s.Version != 8 || s.Events[0].Text != "the majority was lost" || s.Events[0].Index != 1000 {
		t.Errorf("state %+v", s)
	}

	// What a command decided on the old state finds another one.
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

// A survivor was given orders of an epoch that the state does not know: b, which could close the old one, proves
// nothing about the later one. Only its primary does, or a person who accepts a loss.
func TestFormedAfterAnUnknownEpoch(t *testing.T) {
	f := New()
	f.machine.State = founded()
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

// The lost hosts carried out a cutover of which the state knows nothing: the source has been closed, and nobody
// may go on following it.
func TestFormedAfterAnUnknownCutover(t *testing.T) {
	f := New()
	s := founded()
	s.Epoch, s.Primary, s.PrimaryUUID, s.Phase, s.Ackers, s.K, s.History = 0, "", "", raftfsm.PhaseNone, nil, 0, nil
	s.Outside = &raftfsm.Outside{Host: "192.0.2.9", Port: 3306, Receiver: "b"}
	f.machine.State = s
	if err := f.Formed(1000, note(t, Formation{Epoch: 1, Primary: "a"})); err != nil {
		t.Fatal(err)
	}
	if s := f.State(); s.Outside != nil || s.Former == nil || s.Epoch != 1 || s.Primary != "a" {
		t.Errorf("state %+v", s)
	}
}
