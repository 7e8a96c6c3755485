package mysqlctl

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"ha/internal/statefile"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
)

// An applier that has gone past the position of refilled tables is reported without a write to the record.
func TestMissedRefill(t *testing.T) {
	s := New(Config{DataDir: t.TempDir()}, nil)
	record := func() []byte {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(s.cfg.DataDir, statefile.Refill.Name))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	fill := &memtable.Refill{At: gtid.MustParse("0-1-5"), Tables: []memtable.Table{{Schema: "app", Name: "m"}}}
	for _, c := range []struct {
		policy        relayPolicy
		executed, why string
	}{
		{discardedRelayLog{}, "0-1-4,0-2-5", passedRefill},
		{discardedRelayLog{}, "0-1-5", ""}, // the same position was recorded again
		{keptRelayLog{}, "0-1-6", ""},
	} {
		if err := s.refills.recordRefill(fill); err != nil {
			t.Fatal(err)
		}
		before := record()
		ignoring := s.refills.observeApplier(c.policy, gtid.MustParse(c.executed))
		if n, _ := s.refills.refilled(); !ignoring || n.Why != c.why || !bytes.Equal(record(), before) {
			t.Errorf("%T at %s: ignoring %v, reason %q, record %s", c.policy, c.executed, ignoring, n.Why, record())
		}
	}
}
