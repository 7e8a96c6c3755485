package mysqlctl_test

import (
	"slices"
	"testing"
	"time"

	"ha/internal/polltest"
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
	polltest.Eventually(t, 30*time.Second, "all are reported", func() bool {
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

// These settings make a replica store other data than its source, without an error.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestSettingsThatChangeReplicatedData(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has neither variable")
	}
	n := mysqltest.Start(t, 1, func(c *mysqlctl.Config) {
		c.Options = append(slices.Clip(c.Options), "--secure-timestamp=YES", "--enforce-storage-engine=MyISAM")
	})[0]
	if problems := n.MustStatus().Problems; len(problems) != 2 || problems[0].Code != "HA-EXEC-MODE" || problems[1].Code != "HA-EXEC-MODE" {
		t.Errorf("problems: %v", problems)
	}
}

// A replica that drops the events of sessions with skip_replication still acknowledges them.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestSkippedEventsAreAFilter(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no skip_replication")
	}
	n := mysqltest.Start(t, 1)[0]
	for _, value := range []string{"FILTER_ON_SLAVE", "FILTER_ON_MASTER", "REPLICATE"} {
		n.Exec("SET GLOBAL replicate_events_marked_for_skip = " + value)
		if st := n.MustStatus(); reportsProblem(st, "HA-FILTER") != (value != "REPLICATE") {
			t.Errorf("%s: %v", value, st.Problems)
		}
	}
}
