package raftfsm

import (
	"slices"
	"strings"
)

// SharedRecord is a small key-value record that agents share through the replicated state, such as the last
// notification sent. No decision in this package depends on shared records.
type SharedRecord struct {
	Key  string `json:"key"`
	Text string `json:"text"` // empty removes the record
	// Index is the Raft index at which the record was last written. A command that writes the record passes the
	// Index that its sender last read (0 for a new record), so that a concurrent change is detected.
	Index uint64 `json:"index,omitempty"`
}

const (
	// MaxSharedRecord is the size limit of a shared record in bytes, and maxRecords limits their number.
	MaxSharedRecord = 64 << 10
	maxRecords      = 32
)

// SharedRecord returns the record with the given key. Its text is empty if it was never written.
func (s *State) SharedRecord(key string) SharedRecord {
	for _, p := range s.SharedRecords {
		if p.Key == key {
			return p
		}
	}
	return SharedRecord{Key: key}
}

// putRecord replaces a shared record, unless another agent has changed it meanwhile.
func (s mutation) putRecord(index uint64, c Command) string {
	p := *c.SharedRecord
	i, found := slices.BinarySearchFunc(s.SharedRecords, p.Key, func(p SharedRecord, key string) int { return strings.Compare(p.Key, key) })
	switch was := s.SharedRecord(p.Key); {
	case was.Index != p.Index:
		return "another agent has changed the shared record " + p.Key
	case was.Text == p.Text:
		return "unchanged"
	case p.Key == "", len(p.Text) > MaxSharedRecord, !found && len(s.SharedRecords) == maxRecords:
		return "the shared record has no key or is too long, or there are too many records"
	}
	p.Index = index
	switch {
	case p.Text == "":
		s.SharedRecords = slices.Delete(s.SharedRecords, i, i+1)
	case found:
		s.SharedRecords[i] = p
	default:
		s.SharedRecords = slices.Insert(s.SharedRecords, i, p)
	}
	return ""
}
