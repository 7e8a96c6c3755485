// Package state adapts the replicated state machine to hashicorp/raft. It applies committed entries, takes and restores
// snapshots, and notifies watchers (fsm.go). The state and its commands are defined in raftfsm.
package state

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"ha/raftfsm"
)

// FSM implements raft.FSM with a raftfsm.Machine. It is the only writer of the
// replicated state; readers get copies.
type FSM struct {
	mu      sync.Mutex
	machine raftfsm.Machine
	changed chan struct{} // closed and replaced at each change
	// TooNew is called to stop the agent when the cluster's feature level is higher than this release supports.
	TooNew func(error)
	ended  error // the error passed to TooNew
}

// ErrTooNew means that the state was written by agents of a later release.
var ErrTooNew = errors.New("the cluster uses features of a later release")

// New returns an empty state.
func New() *FSM { return &FSM{changed: make(chan struct{})} }

// Apply applies one committed entry. It panics on an entry that cannot be decoded, because this
// node would otherwise diverge from the others.
func (f *FSM) Apply(l *raft.Log) any {
	c, err := raftfsm.Decode(l.Data)
	if err != nil {
		panic(fmt.Sprintf("raft entry %d: %v", l.Index, err))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended != nil { // the agent is stopping; later commands may be unknown to this release
		return raftfsm.Result{Dropped: f.ended.Error()}
	}
	r := f.machine.Apply(l.Index, c)
	_ = f.checkLevel()
	f.notify()
	return r
}

// checkLevel stops the agent if the cluster's feature level is higher than this release supports. The caller holds f.mu.
func (f *FSM) checkLevel() error {
	level := f.machine.State.Level
	if level <= raftfsm.LevelCurrent {
		return nil
	}
	f.ended = fmt.Errorf("%w: its feature level is %d, and this release supports up to %d", ErrTooNew, level, raftfsm.LevelCurrent)
	if f.TooNew != nil {
		f.TooNew(f.ended)
	}
	return f.ended
}

// notify wakes the watchers. The caller holds f.mu.
func (f *FSM) notify() {
	close(f.changed)
	f.changed = make(chan struct{})
}

// Ended returns [ErrTooNew], with details, once the cluster needs a later release than this agent's, and nil before.
func (f *FSM) Ended() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ended
}

// State returns a copy of the state.
func (f *FSM) State() raftfsm.State {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machine.State.Clone()
}

// Member returns one member. It avoids copying the whole state, because it is called for every heartbeat.
func (f *FSM) Member(id raftfsm.NodeID) (raftfsm.Member, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machine.State.Member(id)
}

// Watch returns a copy of the state and a channel that is closed at the next change.
func (f *FSM) Watch() (raftfsm.State, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machine.State.Clone(), f.changed
}

// Snapshot returns the state as JSON.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	b, err := f.machine.Snapshot()
	return snapshot(b), err
}

// Restore replaces the state.
func (f *FSM) Restore(r io.ReadCloser) error {
	defer r.Close()
	b, err := io.ReadAll(r)
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.notify()
	if err := f.machine.Restore(b); err != nil {
		return err
	}
	return f.checkLevel()
}

type snapshot []byte

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return errors.Join(fmt.Errorf("write snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

func (s snapshot) Release() {}
