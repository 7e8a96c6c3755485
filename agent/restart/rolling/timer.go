package rolling

import (
	"time"

	"ha/api"
)

// milestone changes when a rolling restart makes progress that is never undone.
type milestone struct {
	id                   string
	epoch                uint64
	restarted, remaining int
}

// waitTimer adds up the time for which a rolling restart has been blocked since its last milestone. The time in which
// mysqld stops and starts does not count.
type waitTimer struct {
	milestone milestone
	last      time.Time
	total     time.Duration
}

// measure is called after every step, and returns the total so far.
func (t *waitTimer) measure(r api.Rolling, isBlocked bool, now time.Time) time.Duration {
	reached := milestone{id: r.ID, epoch: r.Epoch, remaining: len(r.Remaining())}
	for _, n := range r.Nodes {
		if n.State == api.RollingRejoining {
			reached.restarted++
		}
	}
	if reached != t.milestone {
		t.milestone, t.total = reached, 0
	} else if isBlocked {
		t.total += now.Sub(t.last)
	}
	t.last = now
	return t.total
}
