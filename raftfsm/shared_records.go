package raftfsm

import (
	"slices"
	"strings"
)

// Page is a small record that agents share, such as the last notification sent. No decision in this package
// depends on one.
type Page struct {
	Key  string `json:"key"`
	Text string `json:"text"` // empty removes the record
	// Index is the index of the command that wrote the record. In a command it is the index of the version to
	// replace, or 0 if there is none.
	Index uint64 `json:"index,omitempty"`
}

const (
	// MaxPage is the size limit of a shared record in bytes, and maxRecords limits their number.
	MaxPage    = 64 << 10
	maxRecords = 32
)

// Page returns a shared record. One that was never written is empty.
func (s *State) Page(key string) Page {
	for _, p := range s.Pages {
		if p.Key == key {
			return p
		}
	}
	return Page{Key: key}
}

// putRecord replaces a shared record, unless another agent has changed it meanwhile.
func (s mutation) putRecord(index uint64, c Command) string {
	p := *c.Page
	i, found := slices.BinarySearchFunc(s.Pages, p.Key, func(p Page, key string) int { return strings.Compare(p.Key, key) })
	switch was := s.Page(p.Key); {
	case was.Index != p.Index:
		return "another agent has changed the shared record " + p.Key
	case was.Text == p.Text:
		return "unchanged"
	case p.Key == "" || len(p.Text) > MaxPage || !found && len(s.Pages) == maxRecords:
		return "the shared record has no key or is too long, or there are too many records"
	}
	p.Index = index
	switch {
	case p.Text == "":
		s.Pages = slices.Delete(s.Pages, i, i+1)
	case found:
		s.Pages[i] = p
	default:
		s.Pages = slices.Insert(s.Pages, i, p)
	}
	return ""
}
