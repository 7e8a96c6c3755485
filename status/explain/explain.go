// Package explain describes why the primary was changed, and what would happen if it failed now.
// It uses only data that agents give to any client.
package explain

import (
	"time"

	"ha/api"
)

// Story is the output of `ha explain -o json`. Fields are only ever added.
type Story struct {
	Change *Change `json:"change"` // null: there was no primary yet
	// Now is what would happen if the primary failed. It is omitted if an epoch was requested.
	Now *Ahead `json:"now,omitempty"`
}

// Tell explains the last change and the current state or, if epoch is not 0, how that epoch began.
func Tell(self api.Self, st api.Status, epoch uint64, now time.Time) (Story, error) {
	if epoch != 0 {
		c, err := changeTo(&self.State, epoch)
		return Story{Change: c}, err
	}
	ahead := ahead(&self.State, st, now)
	out := Story{Now: &ahead}
	if at := lastEpoch(&self.State); at > 0 && self.State.Outside == nil {
		c, err := changeTo(&self.State, at)
		if err != nil {
			return out, err
		}
		out.Change = c
	}
	return out, nil
}
