package state

import (
	"encoding/json"
	"fmt"

	"ha/raftfsm"
)

// Formation is the information that a recovery passes to the state.
type Formation struct {
	At   int64  `json:"at"`   // wall clock, milliseconds since 1970
	Text string `json:"text"` // shown by `ha events`
	// Epoch is an epoch that appears in survivors' orders but not in this state, or 0. Primary is
	// the member that may have been its primary.
	Epoch   uint64         `json:"epoch,omitempty"`
	Primary raftfsm.NodeID `json:"primary,omitempty"`
}

// Formed creates the initial state of a recovered group. Survivors may still store orders of the
// old group, so new orders get greater tokens.
func (f *FSM) Formed(index uint64, note []byte) error {
	var n Formation
	if len(note) > 0 {
		if err := json.Unmarshal(note, &n); err != nil {
			return fmt.Errorf("decode the recovery record: %w", err)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended != nil {
		return f.ended
	}
	s := f.machine.State.Clone()
	if n.Epoch > s.Epoch {
		recordUnknownEpoch(&s, index, n)
	}
	s.Version++
	s.AuthIndex = index
	s.Events = append(s.Events, raftfsm.Event{Index: index, At: n.At, Epoch: s.Epoch, Kind: raftfsm.CmdNote, Text: n.Text})
	f.machine.State = s
	f.notify()
	return nil
}

// recordUnknownEpoch records an epoch of which only the possible primary is known. Only that server,
// or an operator who accepts data loss, can close the epoch.
func recordUnknownEpoch(s *raftfsm.State, index uint64, n Formation) {
	m, _ := s.Member(n.Primary)
	s.History = append(s.History, raftfsm.EpochRecord{Epoch: n.Epoch, Primary: m.ID, UUID: m.ServerUUID, Async: true})
	s.Epoch, s.Primary, s.PrimaryUUID = n.Epoch, m.ID, m.ServerUUID
	if s.External != nil { // the unknown epoch was the cutover
		s.FormerExternal, s.External = s.External, nil
	}
	s.Ackers, s.K, s.Left, s.Intent, s.Request = nil, 0, nil, nil, nil
	s.Phase, s.PhaseIndex, s.Why, s.Cause = raftfsm.PhaseSettled, index, "", ""
}
