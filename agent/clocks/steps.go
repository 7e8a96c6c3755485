// This file notices steps of this host's clock, by comparing it with the time since boot, which nobody can set.

package clocks

import (
	"errors"
	"slices"
	"time"

	"ha/internal/statefile"
)

const (
	// minStep is the smallest change of the clock that counts as a step.
	minStep = 5 * time.Second
	// maxSteps limits the record.
	maxSteps = 64
	// unknownStep stands for the steps in a record that cannot be read.
	unknownStep = 50 * 365 * 24 * time.Hour

	recordFormat = 1
)

// reading is one look at this host's clocks.
type reading struct {
	Wall   time.Time     `json:"wall"`
	Boot   string        `json:"boot"`
	Uptime time.Duration `json:"uptime"`
}

// step is a change of the clock that no elapsed time is known to explain.
type step struct {
	Size time.Duration `json:"size"`
	// Age is the time that has certainly passed since.
	Age time.Duration `json:"age"`
	// Assumed is true if the clock may have been right, as when the host was off.
	Assumed bool `json:"assumed,omitempty"`
}

// record is what this host knows about its own clock.
type record struct {
	Format int     `json:"format"`
	Last   reading `json:"last"`
	Steps  []step  `json:"steps,omitempty"` // oldest first
}

// observe takes the next reading, and reports whether the clock has stepped.
func (r *record) observe(now reading) bool {
	rebooted := now.Boot != r.Last.Boot || now.Uptime < r.Last.Uptime
	elapsed := now.Uptime
	if !rebooted {
		elapsed -= r.Last.Uptime
	}
	for i := range r.Steps {
		r.Steps[i].Age += elapsed
	}
	size := now.Wall.Sub(r.Last.Wall) - elapsed
	r.Last = now
	if size.Abs() < minStep {
		return false
	}
	r.Steps = append(r.Steps, step{Size: size, Assumed: rebooted})
	if len(r.Steps) > maxSteps { // joining the oldest two can only postpone a deletion
		r.Steps[1].Size += max(r.Steps[0].Size, 0)
		r.Steps = r.Steps[1:]
	}
	return true
}

// earliest returns the earliest time that the clock would show now, had it kept one of its settings of the last age.
// Older steps do not matter, because everything from before them has truly reached that age.
func (r *record) earliest(age time.Duration) time.Time {
	at, earliest := r.Last.Wall, r.Last.Wall
	for _, s := range slices.Backward(r.Steps) {
		if s.Age > age {
			break
		}
		at = at.Add(-s.Size)
		if at.Before(earliest) {
			earliest = at
		}
	}
	return earliest
}

// moved returns how far the clock is known to have stepped within the last age.
func (r *record) moved(age time.Duration) (sum time.Duration) {
	for _, s := range r.Steps {
		if s.Age <= age && !s.Assumed {
			sum += s.Size
		}
	}
	return sum
}

// loadRecord reads the record. With an error, it returns one that assumes a large step.
func loadRecord(path string, now reading) (record, error) {
	fresh := record{Format: recordFormat, Last: now}
	r, found, err := statefile.ReadJSON[record](statefile.Clock.At(path))
	if !found {
		return fresh, nil
	}
	if err == nil && (r.Format != recordFormat || r.Last.Wall.IsZero()) {
		err = errors.New("unknown format")
	}
	if err != nil {
		fresh.Steps = []step{{Size: unknownStep, Assumed: true}}
		return fresh, err
	}
	return r, nil
}

func (r *record) save(path string) error {
	return statefile.Clock.At(path).WriteJSON(r)
}
