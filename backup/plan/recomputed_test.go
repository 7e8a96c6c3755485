package plan_test

import (
	"testing"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

func untilGTID(n uint64) plan.Request {
	return plan.Request{Until: binlog.Until{GTID: gtid.DomainGTID{ServerID: 1, Number: n}.Alone()}}
}

// Transaction 8 is a statement that a replay cannot repeat. The archive has noticed it only in minute 20.
func TestRecomputedStatementEndsWhatCanBeRestored(t *testing.T) {
	c := steady(10, 5)
	c.Archives[0].Unlogged = []archive.Span{{From: minute(8), To: minute(20), Recomputed: "0-1-8"}}
	for name, tc := range map[string]struct {
		request plan.Request
		refused bool
	}{
		"the end":         {plan.Request{}, true},
		"a later time":    {untilMinute(9), true},
		"its own time":    {untilMinute(8), false},
		"a later GTID":    {untilGTID(9), true},
		"its own GTID":    {untilGTID(8), false},
		"with --fallback": {plan.Request{Fallback: true}, false},
	} {
		_, err := plan.Restore(c, tc.request)
		if tc.refused && coded.CodeOf(err) != coded.CodeNotReached || !tc.refused && err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if at, why := plan.RecoveryPoint(c, "a"); !at.Equal(minute(8)) || why == "" {
		t.Errorf("the recovery point is %s, because %q", at, why)
	}
	if ranges := plan.Histories(c, "a")[0].Ranges; !ranges[len(ranges)-1].To.Equal(minute(8)) {
		t.Errorf("the list offers %s", ranges)
	}

	c.Backups = append(c.Backups, backupAt("a", 9))
	if at, why := plan.RecoveryPoint(c, "a"); !at.Equal(minute(10)) || why != "" {
		t.Errorf("with a later backup, the recovery point is %s, because %q", at, why)
	}
}
