package truth

import (
	"testing"
	"time"
)

// lab/e2e shows with real servers that each claim can fail.
func TestOnlyALastingContradictionCounts(t *testing.T) {
	for _, c := range []struct {
		name  string
		looks string // one character each: q if the quorum fails, s the successor, e the quorum in a new epoch
		apart time.Duration
		found int
	}{
		{"it lasts", "qqqqqqq", time.Second, 1},
		{"the status notices in time", "qqqq...", time.Second, 0},
		{"it comes twice", "qqqq.qqqq", time.Second, 0},
		{"different claims fail in turn", "qqqqssss", time.Second, 0},
		{"the primary changes", "qqqqeqqq", time.Second, 0},
		{"the machine stood still", "qq", time.Minute, 0},
		{"many looks in a short time", "qqqqqqqqq", time.Millisecond, 0},
	} {
		var l ledger
		now, epoch := time.Now(), uint64(1)
		for _, look := range c.looks {
			failed := map[rune]map[claim]string{'q': {quorum: "x"}, 'e': {quorum: "x"}, 's': {successor: "x"}}[look]
			if look == 'e' {
				epoch++
			}
			now = now.Add(c.apart)
			l.record(now, epoch, failed)
		}
		if len(l.found) != c.found {
			t.Errorf("%s: %v", c.name, l.found)
		}
	}
}
