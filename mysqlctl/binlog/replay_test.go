package binlog

import (
	"testing"

	"ha/mysqlctl/gtid"
)

// The logs of a cloned server start after the cloned transactions.
func TestMissingBefore(t *testing.T) {
	const a, b = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa", "bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb"
	have := gtid.MustParse(a + ":1-500")
	for _, tt := range []struct {
		found, filled string
		gap           bool
	}{
		{a + ":1-700", "", false},
		{a + ":400-700", "", false},
		{a + ":501-700", "", false},
		{a + ":501-700," + b + ":1-9", "", false},
		{b + ":1-9", "", false},
		{a + ":1001-1100", "", true},
		{b + ":5-9", "", true},
		{b + ":5-9", b + ":5-9", false},
		{b + ":5-9", b + ":5", true},
		{a + ":501-510", a + ":501-502", false},
	} {
		f, filled := gtid.MustParse(tt.found), gtid.MustParse(tt.filled)
		if got := MissingBefore(have, f, filled, f); (got != "") != tt.gap {
			t.Errorf("%s with %s filled, on %s: %q", tt.found, tt.filled, have, got)
		}
	}
	if got := MissingBefore(have, gtid.MustParse(a+":601-700"), gtid.Set{}, gtid.MustParse(a+":450-700")); got != "" {
		t.Errorf("after another log: %q", got)
	}
}
