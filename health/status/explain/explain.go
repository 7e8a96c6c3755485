// Package explain describes why the primary was changed, and what would happen if it failed now. It needs only the
// cluster state and the status, which any client can request from an agent. It implements `ha explain`. Start at
// explain.go; commands/render_explain.go prints the result.
package explain

import (
	"time"

	"ha/api"
)

// Explanation is the output of `ha explain -o json`. Fields are only ever added.
type Explanation struct {
	Change *Change `json:"change"` // null: there was no primary yet
	// Now is what would happen if the primary failed. It is omitted if an epoch was requested.
	Now *Forecast `json:"now,omitempty"`
}

// Explain describes the last change of primary and what would happen if the primary failed now. If epoch is not 0,
// it describes only how that epoch began.
func Explain(self api.Self, st api.Status, epoch uint64, now time.Time) (Explanation, error) {
	if epoch != 0 {
		c, err := changeTo(&self.State, epoch)
		return Explanation{Change: c}, err
	}
	forecast := forecastOf(&self.State, st, now)
	out := Explanation{Now: &forecast}
	if at := lastEpoch(&self.State); at > 0 && self.State.External == nil {
		c, err := changeTo(&self.State, at)
		if err != nil {
			return out, err
		}
		out.Change = c
	}
	return out, nil
}
