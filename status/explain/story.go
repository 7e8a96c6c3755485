// Package explain says why the primary was changed, and what would happen if it failed now. It is a
// pure function of what agents tell anybody.
package explain

import (
	"time"

	"ha/api"
)

// Story is the answer of `ha explain -o json`. Fields are only ever added.
type Story struct {
	Change *Change `json:"change"` // null: there was no primary yet
	// Now is what would follow if the primary failed; omitted where another change was asked for.
	Now *Ahead `json:"now,omitempty"`
}

// Tell tells of the last change and of the present; with an epoch only how that began.
func Tell(self api.Self, st api.Status, epoch uint64, now time.Time) (Story, error) {
	if epoch != 0 {
		c, err := changeTo(&self.State, epoch)
		return Story{Change: c}, err
	}
	ahead := ahead(&self.State, st, now)
	out := Story{Now: &ahead}
	if at := last(&self.State); at > 0 && self.State.Outside == nil {
		c, err := changeTo(&self.State, at)
		if err != nil {
			return out, err
		}
		out.Change = c
	}
	return out, nil
}
