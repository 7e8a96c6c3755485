package integrity

import (
	"log/slog"
	"testing"

	"ha/internal/statefile"
	"ha/internal/statefile/statetest"
	"ha/raftfsm"
)

func TestDamagedLedger(t *testing.T) {
	dir := t.TempDir()
	statetest.EachDamage(t, statefile.Integrity.In(dir).String(), func(t *testing.T) {
		for _, primary := range []raftfsm.NodeID{"", "a", "b"} {
			distrusted := false
			w := New(Config{Self: "a", File: statefile.Integrity.In(dir).String(), Log: slog.New(slog.DiscardHandler), Notify: func() {},
				Distrust: func(string) error { distrusted = true; return nil }})
			w.compareAfterDamage(&raftfsm.State{Primary: primary, Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}}})
			suspects := len(w.Integrity().Gaps) > 0
			if distrusted != (primary == "b") || suspects != (primary == "a") || w.findings().Damaged != (primary == "") {
				t.Errorf("primary %q: distrusted %v, %+v", primary, distrusted, w.findings())
			}
		}
	})
}
