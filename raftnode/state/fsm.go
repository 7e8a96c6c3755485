// Package state keeps the replicated state under hashicorp/raft.
package state

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"ha/raftfsm"
)

// FSM puts raftfsm.Machine under hashicorp/raft. It is the only writer of the
// replicated state; everybody else reads copies.
type FSM struct {
	mu      sync.Mutex
	machine raftfsm.Machine
	changed chan struct{} // closed and replaced at each change
	// tooNew ends the agent: the cluster has gone on to what this release does not know.
	TooNew func(error)
	ended  error // why it was called
}

// ErrTooNew says that the state was written by agents of a later release.
var ErrTooNew = errors.New("the cluster uses what a later release has brought")

// New returns an empty state.
func New() *FSM { return &FSM{changed: make(chan struct{})} }

// Apply applies one committed entry. An entry that cannot be read means that
// this node would diverge from the others: it must not go on.
func (f *FSM) Apply(l *raft.Log) any {
	c, err := raftfsm.Decode(l.Data)
	if err != nil {
		panic(fmt.Sprintf("raft entry %d: %v", l.Index, err))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended != nil { // the agent is being ended; what follows may be unknown here
		return raftfsm.Result{Dropped: f.ended.Error()}
	}
	r := f.machine.Apply(l.Index, c)
	_ = f.checkLevel()
	f.notify()
	return r
}

// checkLevel ends the agent where the state is beyond it; the lock is held.
func (f *FSM) checkLevel() error {
	level := f.machine.State.Level
	if level <= raftfsm.LevelToday {
		return nil
	}
	f.ended = fmt.Errorf("%w: level %d is in force, and this one understands %d", ErrTooNew, level, raftfsm.LevelToday)
	if f.TooNew != nil {
		f.TooNew(f.ended)
	}
	return f.ended
}

// notify wakes those that watch; the lock is held.
func (f *FSM) notify() {
	close(f.changed)
	f.changed = make(chan struct{})
}

// Ended says why this agent cannot go on with the group, if it cannot.
func (f *FSM) Ended() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ended
}

// State gives a copy.
func (f *FSM) State() raftfsm.State {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machine.State.Clone()
}

// Member gives one member, without a copy of all the rest: it is asked for at each heartbeat.
func (f *FSM) Member(id raftfsm.NodeID) (raftfsm.Member, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machine.State.Member(id)
}

// Watch gives a copy and a channel that is closed when it is out of date.
func (f *FSM) Watch() (raftfsm.State, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.machine.State.Clone(), f.changed
}

// Snapshot gives the state as JSON.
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
