package sandbox

import (
	"strings"
	"testing"
)

func TestExitReason(t *testing.T) {
	crash := "time=1 msg=a\ntime=2 msg=b\npanic: the cause\n\n" + strings.Repeat("goroutine 7 [select]:\n", 1000)
	if got := exitReason([]byte(crash)); !strings.HasPrefix(got, "panic: the cause\n") || strings.Count(got, "\n") != crashLines-1 {
		t.Errorf("of a crash: %s", got)
	}
	if got := exitReason([]byte(crash + "time=3 msg=again\nha: no room\n")); strings.Contains(got, "panic") || !strings.HasSuffix(got, "ha: no room") {
		t.Errorf("of an end after an earlier crash: %s", got)
	}
}
