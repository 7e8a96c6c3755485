package load

import (
	"fmt"
	"slices"
	"time"
)

// Primaries summarizes the changes of primary that the acknowledgements show.
type Primaries struct {
	Changes int // of the server that acknowledges
	Epochs  int // begun meanwhile according to the cluster; -1 if unknown
	// Late counts a deposed server's OKs for statements sent before its successor's first OK.
	// They were already in flight or waiting, and are allowed.
	Late int
	// Double counts OKs for statements sent after the first OK of another server that kept
	// acknowledging: two primaries at once.
	Double int
}

// OK reports whether there was one primary at a time. A change of primary without a new epoch
// also means that a deposed server acknowledged.
func (r Primaries) OK() bool { return r.Double == 0 && (r.Epochs < 0 || r.Changes <= r.Epochs) }

func (r Primaries) String() string {
	s := fmt.Sprintf("changes of the primary: %d", r.Changes)
	if r.Epochs >= 0 {
		s += fmt.Sprintf(", of the epoch: %d", r.Epochs)
	}
	return s + fmt.Sprintf("; acknowledged twice over: %d", r.Double)
}

// twoChanges is the least time in which a primary can be replaced and promoted again: each change
// takes a request or a failure, and several Raft commits. A server that acknowledges before and
// after another within this time was never deposed.
const twoChanges = 100 * time.Millisecond

// primaries scans acks in time order. A server becomes the primary with an OK for a statement sent
// after the current primary's first OK, unless that primary keeps acknowledging. If a server's
// first OK is for an earlier statement, it was an earlier primary. OKs through a virtual IP (from
// a writer not in servers) are ignored, since their server is unknown.
func primaries(servers []Server, acks []Ack, epochs int) Primaries {
	r := Primaries{Epochs: epochs}
	acks = slices.DeleteFunc(slices.Clone(acks), func(a Ack) bool {
		return !slices.ContainsFunc(servers, func(s Server) bool { return s.Name == a.Server })
	})
	current, since, over := "", time.Time{}, map[string]time.Time{} // over: a server's successor's first OK
	for i, a := range acks {
		switch deposed, was := over[a.Server]; {
		case a.Server == current:
		case was && a.Sent.Before(deposed):
			r.Late++
		case !was && a.Sent.Before(since):
			over[a.Server] = since
			r.Changes++
			r.Late++
		case current != "" && keepsAcking(acks[i+1:], current, a.At):
			r.Double++
		default:
			if current != "" {
				over[current] = a.At
				r.Changes++
			}
			current, since = a.Server, a.At
		}
	}
	return r
}

// keepsAcking reports whether server acknowledges a statement sent after since, within twoChanges.
func keepsAcking(later []Ack, server string, since time.Time) bool {
	for _, a := range later {
		if a.At.Sub(since) > twoChanges {
			break
		}
		if a.Server == server && a.Sent.After(since) {
			return true
		}
	}
	return false
}
