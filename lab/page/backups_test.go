package page_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/raftfsm"
)

// stoppedBackups returns a status with routers, and with 100 hours of backups that have gaps.
func stoppedBackups(t *testing.T) api.Status {
	st, now := recorded(t, "ok"), time.Now()
	ago := func(hours time.Duration) time.Time { return now.Add(-hours * time.Hour) }
	st.Health, st.Verdict.OnlyBackups = api.HealthDegraded, true
	st.Issues = []api.Issue{{Code: "HA-RECOVERY-POINT", Severity: api.Warning, Text: "no node archives the binary logs: n3: access denied", Next: "correct the settings with `ha backup config`"}}
	st.RecoveryPoint = &api.RecoveryPoint{Time: new(ago(10)), BehindSeconds: new(36000.0), Place: "s3://backups/shop", OffHost: true, Node: "n3",
		Ranges:   []raftfsm.TimeRange{{From: ago(100), To: ago(100)}, {From: ago(80), To: ago(50)}, {From: ago(45), To: ago(10)}},
		LastTest: &raftfsm.RestoreTest{Backup: "20260101T020000Z", At: ago(20)}}
	st.Routers = []api.RouterStatus{
		{Name: "app1", Host: "10.0.1.1", Version: "0.4.0", Primary: "n1", Sessions: 40, ReadSessions: 2},
		{Name: "app2", Host: "10.0.1.2", Version: "0.4.0", Why: "the router cannot verify the primary n1"},
	}
	return st
}

func TestBackupsAndRouters(t *testing.T) {
	a := serve(t, stoppedBackups(t), history(26*time.Hour))
	p := open(t, a.url(), 1280, 800, "light")
	p.await("document.querySelector('#timeline span')")
	shown := p.text("main")
	for _, want := range []string{"lack the last 10 h", "s3://backups/shop", "A restore test passed 20 h ago", "sends writes to n1", "42 sessions, 2 for reads", "has no primary: the router"} {
		if !strings.Contains(shown, want) {
			t.Errorf("no %q in\n%s", want, shown)
		}
	}
	got := p.get[[]int](`[...document.querySelectorAll("#timeline span")].flatMap(e =>
		[e.offsetLeft, e.offsetWidth].map(px => Math.round(100 * px / e.parentElement.offsetWidth)))`)
	if want := []int{0, 1, 20, 30, 55, 35}; !slices.Equal(got, want) {
		t.Errorf("the ranges' starts and lengths are %v percent, want %v", got, want)
	}
	a.status.Store(new(recorded(t, "ok")))
	p.await("['#backups', '#routers'].every(id => document.querySelector(id + ' ul').hidden && document.querySelector(id + ' .none').checkVisibility())")
}
