package state

import (
	"encoding/json"
	"fmt"
	"slices"

	"ha/raftfsm"
)

// Formation is the information that a recovery of the Raft group adds to the replicated state.
type Formation struct {
	At   int64  `json:"at"`   // wall clock, milliseconds since 1970
	Text string `json:"text"` // shown by `ha events`
	// Epoch is set if the surviving nodes have received orders from a later epoch than the recovered state records.
	// Primary is the member that may have been the primary in that epoch.
	Epoch   uint64         `json:"epoch,omitempty"`
	Primary raftfsm.NodeID `json:"primary,omitempty"`
	// Lost lists the members that were given up.
	Lost []raftfsm.NodeID `json:"lost,omitempty"`
	// Lossy is true if an operator has accepted the loss of what those members committed without the survivors.
	Lossy bool `json:"lossy,omitempty"`
}

// Formed creates the initial state of a recovered Raft group. It raises State.AuthIndex, so that new orders take
// precedence over any that the surviving nodes received from the old coordinator.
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
	s.Final = nil // the lost hosts may have withdrawn it
	if n.Epoch > s.Epoch {
		recordUnknownEpoch(&s, index, n)
	}
	distrustEpoch(&s, index, n)
	s.Version++
	s.AuthIndex = index
	s.Events = append(s.Events, raftfsm.Event{Index: index, At: n.At, Epoch: s.Epoch, Kind: raftfsm.CmdNote, Text: n.Text})
	f.machine.State = s
	f.notify()
	return nil
}

// distrustEpoch makes the current epoch end as a lossy one if the lost members may have continued it.
func distrustEpoch(s *raftfsm.State, index uint64, n Formation) {
	if s.Primary == "" || len(s.History) == 0 {
		return
	}
	current := &s.History[len(s.History)-1]
	left := slices.DeleteFunc(s.AckerIDs(), func(id raftfsm.NodeID) bool { return slices.Contains(n.Lost, id) })
	switch {
	case n.Lossy:
		current.Lossy = true
		s.Intent, s.Request = nil, &raftfsm.Request{Kind: raftfsm.RequestFailover, AllowLoss: true, Index: index}
	case slices.Contains(n.Lost, s.Primary) && len(left) >= raftfsm.Need(s.Ackers, s.K):
		// Only the end of the log, which was not applied when the recovery was planned, lets the survivors close the epoch.
		s.K, current.Async = 0, true
	}
}

// recordUnknownEpoch records an epoch about which nothing is known except its possible primary. No new
// primary can be chosen until that server returns or an operator accepts data loss.
func recordUnknownEpoch(s *raftfsm.State, index uint64, n Formation) {
	m, _ := s.Member(n.Primary)
	s.History = append(s.History, raftfsm.EpochRecord{Epoch: n.Epoch, Primary: m.ID, UUID: m.ServerUUID, Async: true})
	s.Epoch = n.Epoch
	s.Primary = m.ID
	s.PrimaryUUID = m.ServerUUID
	if s.External != nil { // the cutover from the external source happened in the unrecorded epoch
		s.FormerExternal, s.External = s.External, nil
	}
	s.Ackers = nil
	s.K = 0
	s.Left = nil
	s.Intent = nil
	s.Request = nil
	s.Phase = raftfsm.PhaseSettled
	s.PhaseIndex = index
	s.Why = ""
	s.Cause = ""
}
