package raftfsm

import (
	"fmt"
	"slices"
	"time"

	"ha/coded"
)

// levelCodes brought the reasons into the state.
const levelCodes = 2

// passes says that a copy fails for something that others see to, and that it costs
// nothing to try again.
func passes(code string) bool {
	return slices.Contains([]string{coded.CodeDenied, coded.CodeLocked, coded.CodeExpired, coded.CodeDonorBusy}, code)
}

// copyPauses are made after the first failed copy in a row, the second and so on; after
// more of them the last one.
var copyPauses = []time.Duration{2 * time.Second, 10 * time.Second, time.Minute, 5 * time.Minute, 20 * time.Minute, time.Hour, 6 * time.Hour}

// passingPause is the longest pause after a reason that passes.
const passingPause = time.Minute

// never is the pause after a copy that a person has canceled.
const never = 100 * 365 * 24 * time.Hour

// pause is how long no copy is made onto a member yet, as the last ones failed; why says so.
// Nothing is given up for good: what made them fail may have been mended meanwhile.
func (d *decider) pause(m Member) (rest time.Duration, why string) {
	if m.RebuildsFailed == 0 {
		return 0, ""
	}
	last := d.lastCopy(m.ID)
	if w, requested := d.s.RebuildRequest(m.ID); requested {
		last = Rebuilt{Donor: w.Failed, Err: w.Err}
	}
	if last.Canceled {
		return never, "its last copy was canceled: ask for another one"
	}
	n := d.v.Node(m.ID)
	long := copyPauses[min(m.RebuildsFailed, len(copyPauses))-1]
	switch {
	case passes(m.FailedCode):
		long = min(long, passingPause)
	case m.FailedCode == coded.CodeNoSpace && n.Report != nil && n.Report.DiskFree > n.FreeThen+copySpare:
		long = 0 // somebody has made room
	}
	if rest = long - n.FailedAge; rest <= 0 {
		return 0, ""
	}
	d.recheck(rest)
	why = fmt.Sprintf("%d copies failed", m.RebuildsFailed)
	if m.RebuildsFailed == 1 {
		why = "a copy failed"
	}
	if last.Err != "" {
		why += ", the last one: " + last.Err
	}
	return rest, why + "; the next one begins within " + long.String()
}

// lastCopy is how the last copy onto a member ended; empty: it is not known.
func (d *decider) lastCopy(id NodeID) Rebuilt {
	for _, r := range d.s.Rebuilt {
		if r.Recipient == id {
			return r
		}
	}
	return Rebuilt{}
}

// CopyPause says for people why a member is not copied anew now; empty: nothing failed.
func CopyPause(s *State, v *View, id NodeID) string {
	m, _ := s.Member(id)
	_, why := (&decider{s: s, v: v}).pause(m)
	return why
}
