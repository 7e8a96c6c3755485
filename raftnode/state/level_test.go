package state

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"ha/raftfsm"
)

// An agent stops when its cluster reaches a later release's level. It reports what to
// install and applies no further entries.
func TestAgentOlderThanItsCluster(t *testing.T) {
	later := raftfsm.State{Cluster: "x", Level: raftfsm.LevelCurrent + 1}
	var reported error
	f := New()
	f.TooNew = func(err error) { reported = err }
	snap, err := (&raftfsm.Machine{State: later}).Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Restore(io.NopCloser(bytes.NewReader(snap))); !errors.Is(err, ErrTooNew) || !errors.Is(reported, ErrTooNew) {
		t.Errorf("a snapshot: %v, %v", err, reported)
	}

	f = New()
	f.machine.State = raftfsm.State{Cluster: "x", Version: 1}
	f.Apply(&raft.Log{Index: 2, Data: raftfsm.Command{Kind: raftfsm.CmdLevel, On: 1, Level: raftfsm.LevelCurrent + 1}.Encode()})
	f.Apply(&raft.Log{Index: 3, Data: raftfsm.Command{Kind: "of a later release"}.Encode()}) // must not panic
	if err := f.Ended(); !errors.Is(err, ErrTooNew) {
		t.Errorf("an entry: %v", err)
	}
}
