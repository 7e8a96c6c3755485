package e2e

import (
	"flag"
	"slices"
	"testing"
	"time"

	"ha/api"
	"ha/mysqlctl/mysqltest"
)

var quietFor = flag.Duration("quiet", 2*time.Minute, "how long TestNoFalseAlarm watches the status")

// Ordinary load with backups, restore tests and pruning gives neither another health than ok nor a warning.
//
//ha:run mysql=release mariadb=release -quiet=1h
func TestNoFalseAlarm(t *testing.T) {
	mysqltest.Mysqld(t)
	e := loadedAt(t, up(t, "", "127.2.44.0"), 100*time.Millisecond)
	e.healthy()
	e.ha("backup", "config", "to="+t.TempDir(), "schedule=@every "+max(*quietFor/6, time.Minute).String(), "keep=1h")
	e.eventually(5*time.Minute, "the first backup is taken", func() (bool, string) {
		st := e.status()
		return st.RecoveryPoint != nil && st.RecoveryPoint.Time != nil, string(st.Health)
	})
	polls, alarms := 0, 0
	for end := time.Now().Add(*quietFor); time.Now().Before(end) && alarms < 10; polls++ {
		st := e.status()
		if st.Health != api.HealthOK || slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Severity != api.Info }) {
			t.Errorf("%s: %s: %+v", time.Now().Format(time.TimeOnly), st.Health, st.Issues)
			alarms++
			time.Sleep(10 * time.Second)
		}
		time.Sleep(500 * time.Millisecond)
	}
	t.Logf("%d alarms in %d polls", alarms, polls)
	e.check()
}
