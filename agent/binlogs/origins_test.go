package binlogs

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"ha/internal/statefile"
	"ha/raftfsm"
)

func TestRepairCountsOnlyIfTheArchiveHoldsThatReplicasLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := logOrigins{dir: t.TempDir(), self: "c"}
		var s raftfsm.State
		repair := func(id raftfsm.NodeID) time.Time {
			time.Sleep(time.Minute)
			at := time.Now()
			s.Repairs = append(s.Repairs, raftfsm.Repair{Node: id, At: at.UnixMilli()})
			time.Sleep(time.Minute)
			return at
		}
		check := func(when string, want time.Time) {
			t.Helper()
			if got := o.lastUnlogged(s); !got.Equal(want) {
				t.Errorf("%s: %s, want %s", when, got, want)
			}
		}
		fill := func() {
			if err := o.add("b"); err != nil {
				t.Fatal(err)
			}
		}
		repair("b")
		check("another replica was repaired", time.Time{})
		fill()
		check("it has filled a gap since", time.Time{})
		at := repair("b")
		fill()
		check("it was repaired after it had filled a gap", at)
		check("this node was repaired", repair("c"))
		if err := os.WriteFile(filepath.Join(o.dir, statefile.ArchiveOrigins.Name), []byte("null"), 0o600); err != nil {
			t.Fatal(err)
		}
		check("the origins are unknown", repair("d"))
		s.Gaps = []raftfsm.Gap{{Node: "c", Kind: raftfsm.GapCompared}}
		check("this node differs", time.Now())
	})
}
