package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
)

func TestEarlyDiskFailoverNeedsNewProbes(t *testing.T) {
	const recent, old, unknown = time.Millisecond, 900 * time.Millisecond, 0
	const waiting = 150 * time.Millisecond
	for _, c := range []struct {
		name, code                         string
		waiting, primaryProbe, othersProbe time.Duration
		replaced                           bool
		asked                              NodeID
	}{
		{"no commit waits", coded.CodeDiskFull, 0, recent, recent, false, ""},
		{"full", coded.CodeDiskFull, waiting, recent, recent, true, ""},
		{"read-only", coded.CodeReadOnlyFS, waiting, recent, recent, true, ""},
		{"a restart needs no successor", coded.CodeDiskWait, time.Second, recent, old, true, ""},
		{"a stall may end", coded.CodeDiskStall, time.Second, recent, recent, false, ""},
		{"the problem may have ended", coded.CodeDiskFull, waiting, old, recent, false, "a"},
		{"the others may be full too", coded.CodeDiskFull, waiting, recent, old, false, "b"},
		{"the others run an older release", coded.CodeDiskFull, waiting, recent, unknown, false, "b"},
	} {
		s, v := healthyThree(t)
		s.K, s.Ackers = 1, []Acker{{Node: "b", ServerUUID: uuidB}}
		for _, m := range s.Members {
			n := v.Node(m.ID)
			n.ReportAge, n.Report.DiskProbeAge = probeAskInterval, c.othersProbe
		}
		p := v.Node(s.Primary)
		p.Report.Problems = []Problem{{Code: c.code, For: 100 * time.Millisecond}}
		p.Report.WaitingFor, p.Report.DiskProbeAge = c.waiting, c.primaryProbe
		d := newDecider(&s, &v)
		why := d.failover.diskFailure(p)
		if replaced := why.text != ""; replaced != c.replaced || c.asked != "" && !slices.Contains(d.out.Ask, c.asked) {
			t.Errorf("%s: the reason is %q, and %v are asked", c.name, why.text, d.out.Ask)
		}
	}
}
