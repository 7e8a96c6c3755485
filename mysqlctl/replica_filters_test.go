package mysqlctl_test

import (
	"slices"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// Each setting that silently drops changes is reported with its own code.
func TestFiltersAreReported(t *testing.T) {
	n := mysqltest.New(t, func(c *mysqlctl.Config) {
		c.Options = append(slices.Clip(c.Options), "--binlog-ignore-db=scratch", "--replicate-do-table=app.t", "--loose-binlog-error-action=IGNORE_ERROR")
		c.Options = append(c.Options, mysqltest.ByFlavor(t,
			[]string{"--replica-skip-errors=1062", "--replica-exec-mode=IDEMPOTENT"}, []string{"--slave-skip-errors=1062", "--slave-exec-mode=IDEMPOTENT"})...)
	})
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	want := []string{"HA-BINLOG-ERROR", "HA-BINLOG-FILTER", "HA-EXEC-MODE", "HA-FILTER", "HA-SKIP-ERRORS"}
	want = mysqltest.ByFlavor(t, want, want[1:]) // MariaDB has no binlog_error_action
	var codes []string
	mysqltest.Eventually(t, 30*time.Second, "all are reported", func() bool {
		codes = nil
		for _, p := range n.MustStatus().Problems {
			codes = append(codes, p.Code)
		}
		slices.Sort(codes)
		return len(codes) >= len(want)
	})
	if !slices.Equal(codes, want) {
		t.Errorf("codes = %v, want %v", codes, want)
	}
}
