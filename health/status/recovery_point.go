package status

import (
	"cmp"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// bestRecoveryPoint returns the best of the recovery points that the nodes report, or nil.
func (b *statusBuilder) bestRecoveryPoint() (best *raftfsm.RecoveryPoint, holder raftfsm.Member) {
	for _, m := range b.members {
		seen := b.Reports[m.ID]
		if seen.Report == nil || seen.Report.RecoveryPoint == nil {
			continue
		}
		p := *seen.Report.RecoveryPoint
		if !b.up(m.ID) { // a silent node stores nothing
			p.Behind += seen.Age
		}
		if best == nil || comparePoints(&p, best) < 0 {
			best, holder = &p, m
		}
	}
	return best, holder
}

// recoveryPoint sets the best recovery point, and adds an issue if it is far behind or cannot advance.
func (b *statusBuilder) recoveryPoint() {
	best, holder := b.bestRecoveryPoint()
	if best == nil {
		return
	}
	node := holder.Name
	b.st.RecoveryPoint = &api.RecoveryPoint{Place: best.Place, OffHost: best.OffHost, Node: node, Ranges: best.Ranges, LastTest: best.LastTest}
	if !best.Time.IsZero() {
		b.st.RecoveryPoint.Time, b.st.RecoveryPoint.BehindSeconds = &best.Time, new(best.Behind.Seconds())
	}
	switch {
	case best.NeedsBackup != "":
		b.issue(api.Warning, coded.CodeRecoveryPoint, node, "run `ha backup` on "+node+", unless a scheduled backup is already running",
			"no time after %s can be restored from %s until a new backup is taken: %s", best.Time.Format(time.RFC3339), best.Place, best.NeedsBackup)
	case best.Behind <= best.Limit:
	case best.Time.IsZero():
		b.issue(api.Warning, coded.CodeRecoveryPoint, node, "", "if all hosts were lost now, %s knows of no backup in %s to restore", node, best.Place)
	default:
		b.issue(api.Warning, coded.CodeRecoveryPoint, node, "", "if all hosts were lost now, %s could be restored only up to %s, which is %s behind",
			best.Place, best.Time.Format(time.RFC3339), best.Behind.Round(time.Second))
	}
}

// comparePoints orders recovery points, best first. One that certainly survives the hosts is better than a newer one,
// and so is one that advances.
func comparePoints(a, b *raftfsm.RecoveryPoint) int {
	rank := func(p *raftfsm.RecoveryPoint) int {
		switch {
		case p.Time.IsZero():
			return 2
		case !p.OffHost:
			return 1
		}
		return 0
	}
	stuck := func(p *raftfsm.RecoveryPoint) int { return min(len(p.NeedsBackup), 1) }
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(stuck(a), stuck(b)), cmp.Compare(a.Behind, b.Behind))
}
