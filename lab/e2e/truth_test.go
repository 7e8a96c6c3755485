package e2e

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/agent/api"
	"ha/agent/sandbox"
	"ha/agent/status"
	"ha/bench/stage"
	"ha/lab/truth"
)

// watchStatus fails the test at its end if the status has said ok when that was not true.
func (e *e2e) watchStatus() {
	w := truth.Start(e.Stage)
	e.Cleanup(func() {
		if err := w.Stop(); err != nil {
			e.Error(err)
		}
	})
}

// alwaysOK is a cluster whose status never changes.
type alwaysOK struct {
	*stage.Stage
	said api.Status
}

func (c alwaysOK) Status(context.Context) (api.Status, error) { return c.said, nil }

// The status is not ok while the agent of a node under maintenance is down, because that leaves no
// quorum without the primary. A status that stayed ok through this and worse would be caught.
func TestStatusIsTrue(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.2.42.0")
	st := e.healthy()
	liar := truth.Start(alwaysOK{e.Stage, st})
	defer func() { _ = liar.Stop() }()
	e.wait(7 * time.Second)
	if err := liar.Err(); err != nil {
		t.Fatalf("on a healthy cluster: %v", err)
	}
	caught := func(claims ...string) {
		t.Helper()
		e.eventually(time.Minute, "the false ok is noticed", func() (bool, string) {
			said := ""
			if err := liar.Err(); err != nil {
				said = err.Error()
			}
			return !slices.ContainsFunc(claims, func(c string) bool { return !strings.Contains(said, c) }), said
		})
	}
	var others []string
	for _, n := range st.Nodes {
		if n.Name != st.Primary {
			others = append(others, n.Name)
		}
	}

	e.ha("maintenance", others[0], "on")
	e.healthy()
	e.kill(others[0], sandbox.KillAgent)
	e.eventually(20*time.Second, status.IssueNoFailover, func() (bool, string) {
		now := e.status()
		named := slices.ContainsFunc(now.Issues, func(i api.Issue) bool { return i.Code == status.IssueNoFailover })
		return now.Health == api.HealthDegraded && named && now.Verdict.HostDies.Not != "", string(now.Health)
	})
	caught("a majority of the voters", "enough ackers")

	e.start(others[0])
	e.kill(others[0], sandbox.KillMysqld)
	e.kill(others[1], sandbox.KillHost)
	caught("commits wait for acknowledgements", "a replica could take over")
	e.kill(st.Primary, sandbox.KillHost)
	caught("the primary, and only it")
}
