package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/internal/size"
)

// minFreeSpace is how many bytes must remain free on the recipient's disk after a rebuild. Twice the recipient's
// disk reserve is required if that is more, because its agent may abort a fast copy when only that much is free.
const minFreeSpace = 256 << 20

// donor is a member that is considered as the source of a rebuild.
type donor struct {
	m           Member
	refusal     Refusal
	description string // the donor's advantages and drawbacks, for display
	locked      bool   // the recipient's replication account is locked on this donor
	lag         time.Duration
}

// donors returns the possible donors for a recipient, best first. It prefers, in this order: a healthy member, a
// replica, a donor that did not fail last time, the same zone, and less lag. After repeated failures even the
// primary is preferred to the donor that failed, because the recipient may be unable to reach that donor.
//
// A recipient in doubt prefers the primary to a replica. A replica may have the same fault, so its copy would have to be
// compared, which reads all of the primary's data too.
func (d rebuildPlanner) donors(rec Member, req RebuildRequest) []donor {
	last := rec.RebuildsFailed >= maxRebuildAttempts-1
	wantsPrimary := InDoubt(d.s, rec.ID, d.v.Node(rec.ID).Report)
	hasWantedRole := func(c donor) bool { return (c.m.ID == d.s.Primary) == wantsPrimary }
	var out []donor
	for _, m := range d.s.DataMembers() {
		if m.ID == rec.ID || req.From != "" && m.ID != req.From {
			continue
		}
		c := donor{m: m, refusal: d.fitness(m.ID, UseDonate)}
		if c.refusal.Code == "" {
			c.refusal = d.checkDonor(rec, m, req)
		}
		c.description = "the primary, which is busy serving clients"
		if wantsPrimary {
			c.description = "the primary, whose copy needs no comparison"
		}
		if m.ID != d.s.Primary && c.refusal.Code == "" {
			c.lag = d.v.Node(m.ID).Report.Replica.Lag
			c.description = fmt.Sprintf("a healthy replica, %.1f s behind", c.lag.Seconds())
		}
		if r := d.v.Node(m.ID).Report; r != nil && slices.Contains(r.Locked, rec.ReplicationUser()) {
			c.locked = true // the donor becomes usable once the account is unlocked there
			c.description += ", where the recipient's account is still locked"
		}
		if m.Zone != "" && m.Zone == rec.Zone {
			c.description += ", in the same zone"
		}
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b donor) int {
		return cmp.Or(
			trueFirst(a.refusal.Code == "", b.refusal.Code == ""),
			trueFirst(!a.locked, !b.locked),
			trueFirst(last && a.m.ID != req.Failed, last && b.m.ID != req.Failed),
			trueFirst(hasWantedRole(a), hasWantedRole(b)),
			trueFirst(a.m.ID != req.Failed, b.m.ID != req.Failed),
			trueFirst(a.m.Zone == rec.Zone, b.m.Zone == rec.Zone),
			cmp.Compare(a.lag/time.Second, b.lag/time.Second),
			strings.Compare(a.m.Name, b.m.Name),
		)
	})
	return out
}

// checkDonor returns why a donor is not compatible with a recipient.
func (d rebuildPlanner) checkDonor(rec, m Member, req RebuildRequest) Refusal {
	from, to := d.v.Node(m.ID).Report, d.v.Node(rec.ID).Report
	if to == nil {
		return Refusal{}
	}
	if refusal := checkDatadir(rec, to, req.Engine); refusal.Code != "" {
		return refusal
	}
	if refusal := checkEngine(m, from, req.Engine); refusal.Code != "" {
		return refusal
	}
	why := cloneIncompatibility(from.Version, to.Version)
	if req.Engine.Streams() {
		why = streamIncompatibility(from.Version, to.Version)
	} else if refusal := checkCloneComplete(m, from); refusal.Code != "" {
		refusal.Text += notClonedAdvice
		return refusal
	}
	if e, skips := find(from.Engines, func(e EngineReport) bool { return e.Engine == req.Engine && e.SkippedTables != "" }); skips {
		return Refusal{Code: coded.CodeNoEngine, Text: fmt.Sprintf("%s cannot copy these tables of %s: %s", e.Engine, m.Name, e.SkippedTables)}
	}
	if why != "" {
		return Refusal{
			Code: coded.CodeVersion,
			Text: fmt.Sprintf("%s runs %s %s and %s %s: %s", m.Name, d.s.Flavor.Name(), from.Version, rec.Name, to.Version, why),
		}
	}
	free := to.DiskFree
	if req.InPlace {
		free += to.DataSize
	}
	if need := from.DataSize + max(minFreeSpace, 2*to.DiskReserve); from.DataSize > 0 && to.DiskFree > 0 && free < need {
		text := fmt.Sprintf("%s has %s free and a copy of %s takes %s: free some disk space", rec.Name, size.Text(free), m.Name, size.Text(need))
		if !req.InPlace {
			text += ", or rebuild in place, which removes its old data first"
		}
		return Refusal{Code: coded.CodeNoSpace, Text: text}
	}
	return Refusal{}
}

// noDonorRefusal explains why no member can be the donor. If all members were refused with the same error code,
// the result has that code.
func noDonorRefusal(cands []donor) Refusal {
	refusal := Refusal{Code: cands[0].refusal.Code}
	var why []string
	for _, c := range cands {
		if c.refusal.Code != refusal.Code {
			refusal.Code = coded.CodeNoCandidate
		}
		why = append(why, c.refusal.Text)
	}
	refusal.Text = "no donor is available: " + strings.Join(why, "; ")
	return refusal
}
