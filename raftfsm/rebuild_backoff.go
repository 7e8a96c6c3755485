package raftfsm

import (
	"fmt"
	"slices"
	"time"

	"ha/internal/coded"
)

// levelCodes is the feature level from which the replicated state stores the causes and codes of failures.
const levelCodes = 2

// isTransient reports whether a rebuild failed for a temporary reason, such as a locked account or a busy donor.
func isTransient(code string) bool {
	return slices.Contains([]string{coded.CodeDenied, coded.CodeLocked, coded.CodeExpired, coded.CodeDonorBusy}, code)
}

// rebuildBackoffs are the delays after the first, second and further consecutive failed rebuilds. The last
// one repeats.
var rebuildBackoffs = []time.Duration{2 * time.Second, 10 * time.Second, time.Minute, 5 * time.Minute, 20 * time.Minute, time.Hour, 6 * time.Hour}

// maxTransientBackoff is the longest delay after a transient failure.
const maxTransientBackoff = time.Minute

// forever is the backoff after an operator has canceled a rebuild, so that it is not retried automatically.
const forever = 100 * 365 * 24 * time.Hour

// backoff returns how long the next rebuild of a member must wait because earlier ones failed, with an
// explanation. Attempts are not limited, because the cause of the failures may be repaired at any time.
func (d rebuildPlanner) backoff(m Member) (wait time.Duration, why string) {
	if m.RebuildsFailed == 0 {
		return 0, ""
	}
	last := d.lastRebuild(m.ID)
	if req, requested := d.s.RebuildRequest(m.ID); requested {
		last = RebuildResult{Donor: req.Failed, Err: req.Err}
	}
	if last.Canceled {
		return forever, "its last rebuild was canceled: request a new one"
	}
	n := d.v.Node(m.ID)
	delay := rebuildBackoffs[min(m.RebuildsFailed, len(rebuildBackoffs))-1]
	switch {
	case isTransient(m.FailedCode):
		delay = min(delay, maxTransientBackoff)
	case m.FailedCode == coded.CodeNoSpace && n.Report != nil && n.Report.DiskFree > n.FreeThen+minFreeSpace:
		delay = 0 // disk space has been freed
	}
	if wait = delay - n.FailedAge; wait <= 0 {
		return 0, ""
	}
	d.recheck(wait)
	why = fmt.Sprintf("%d rebuilds failed", m.RebuildsFailed)
	if m.RebuildsFailed == 1 {
		why = "a rebuild failed"
	}
	if last.Err != "" {
		why += ", most recently with: " + last.Err
	}
	return wait, why + "; the next attempt starts within " + delay.String()
}

// lastRebuild returns the result of a member's last rebuild, or the zero value.
func (d rebuildPlanner) lastRebuild(id NodeID) RebuildResult {
	last, _ := find(d.s.RebuildResults, func(r RebuildResult) bool { return r.Recipient == id })
	return last
}

// RebuildBackoff explains why the next rebuild of a member is delayed. It is empty if there is no delay.
func RebuildBackoff(s *State, v *View, id NodeID) string {
	m, _ := s.Member(id)
	_, why := newDecider(s, v).rebuilds.backoff(m)
	return why
}
