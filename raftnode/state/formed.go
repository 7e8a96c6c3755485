package state

import (
	"encoding/json"
	"fmt"

	"ha/raftfsm"
)

// Formation is what a recovery tells the state of the group that it forms anew.
type Formation struct {
	At   int64  `json:"at"`   // wall clock, milliseconds since 1970
	Text string `json:"text"` // for people: `ha events`
	// Epoch is one that survivors were given orders of and that this state does not know; 0: there is
	// none. Primary is who may have reigned in it.
	Epoch   uint64         `json:"epoch,omitempty"`
	Primary raftfsm.NodeID `json:"primary,omitempty"`
}

// Formed makes the state that a recovered group begins with. Orders of the old group may still be stored by
// survivors: those that are given from now on have greater tokens.
func (f *FSM) Formed(index uint64, note []byte) error {
	var n Formation
	if len(note) > 0 {
		if err := json.Unmarshal(note, &n); err != nil {
			return fmt.Errorf("what the recovery has noted: %w", err)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended != nil {
		return f.ended
	}
	s := f.machine.State.Clone()
	if n.Epoch > s.Epoch {
		reignOf(&s, index, n)
	}
	s.Version++
	s.AuthIndex = index
	s.Events = append(s.Events, raftfsm.Event{Index: index, At: n.At, Epoch: s.Epoch, Kind: raftfsm.CmdNote, Text: n.Text})
	f.machine.State = s
	f.notify()
	return nil
}

// reignOf records an epoch of which nothing is known but who may have reigned: only that server can close it,
// or a person who accepts a loss.
func reignOf(s *raftfsm.State, index uint64, n Formation) {
	m, _ := s.Member(n.Primary)
	s.History = append(s.History, raftfsm.EpochRecord{Epoch: n.Epoch, Primary: m.ID, UUID: m.ServerUUID, Async: true})
	s.Epoch, s.Primary, s.PrimaryUUID = n.Epoch, m.ID, m.ServerUUID
	if s.Outside != nil { // it was the cutover's
		s.Former, s.Outside = s.Outside, nil
	}
	s.Ackers, s.K, s.Left, s.Intent, s.Request = nil, 0, nil, nil, nil
	s.Phase, s.PhaseIndex, s.Why, s.Cause = raftfsm.PhaseSettled, index, "", ""
}
