package acks

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// While mysqld could not fetch from the agent's log, mysqld acknowledges and the status says why.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestRefusedFetchShowsBeforeAFailover(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	reported := func() bool {
		st, err := r.Status(ctx)
		must(t, err)
		return slices.ContainsFunc(st.Problems, func(p mysqlctl.Problem) bool {
			return p.Code == coded.CodeAgentAcks && strings.Contains(p.Text, "SELinux")
		})
	}
	r.refuses.Store(true)
	r.follow()
	polltest.Eventually(t, 20*time.Second, "mysqld acknowledges, and the status says why", func() bool { return r.by() == "mysqld" && reported() })

	r.refuses.Store(false)
	r.stop()
	r.start()
	if !reported() {
		t.Error("the restarted agent has forgotten the refusal")
	}
	polltest.Eventually(t, 20*time.Second, "the test is due", r.ProbeDue)
	if who := r.by(); who != "both" {
		t.Errorf("before the test has passed, %s acknowledges", who)
	}
	must(t, r.Probe(ctx))
	r.eventuallyBy("agent")
	if reported() || !r.probe.passed.present() {
		t.Errorf("the test has not passed: %v", r.probe.last())
	}
	must(t, r.a.Insert(ctx, "afterwards"))
	mysqltest.CaughtUp(t, r.a, r.b)
}
