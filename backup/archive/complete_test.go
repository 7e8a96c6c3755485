package archive

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func TestIdleArchiveIsRecordedAsComplete(t *testing.T) {
	const uuid = "00000000-0000-0000-0000-00000000000a"
	less, has, more := gtid.MustParse(uuid+":1-2"), gtid.MustParse(uuid+":1-5"), gtid.MustParse(uuid+":1-6")
	for name, tc := range map[string]struct {
		report   func(calls uint64) *raftfsm.Report
		recorded bool
	}{
		"idle":                 {func(n uint64) *raftfsm.Report { return &raftfsm.Report{Seq: 5 * n, Executed: has} }, true},
		"the primary has more": {func(n uint64) *raftfsm.Report { return &raftfsm.Report{Seq: 5 * n, Executed: more} }, false},
		"it was reset":         {func(n uint64) *raftfsm.Report { return &raftfsm.Report{Seq: 5 * n, Executed: less} }, false},
		"its report is stale":  {func(uint64) *raftfsm.Report { return &raftfsm.Report{Seq: 5, Executed: has} }, false},
		"no primary":           {func(uint64) *raftfsm.Report { return nil }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var calls uint64
			dir, began := t.TempDir(), time.Now()
			a := New(Config{Dir: dir, Log: slog.Default(), Primary: func(context.Context) *raftfsm.Report { calls++; return tc.report(calls) }})
			a.status.Has = has
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			a.recordComplete(ctx)
			c, err := Dir(dir).Complete(t.Context())
			if (err == nil) != tc.recorded || tc.recorded && (!c.Set.Equal(has) || c.Until.Sub(began) < 59*time.Minute) {
				t.Errorf("%s: %+v, %v", name, c, err)
			}
		})
	}
}
