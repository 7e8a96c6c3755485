package commands

import (
	"strings"
	"testing"

	"ha/api"
)

func TestRenderRouters(t *testing.T) {
	routers := []api.RouterStatus{
		{Name: "a", Epoch: 2, WithoutPassword: 3, LastChange: api.SessionCounts{Moved: 4, Closed: map[string]int{"lock": 1}}},
		{Name: "b", Epoch: 2, LastChange: api.SessionCounts{Moved: 1, Pending: 7, Closed: map[string]int{"lock": 1, "cursor": 1}}},
		{Name: "c", Epoch: 1, LastChange: api.SessionCounts{Moved: 100}},
	}
	const want = "routers: 5 sessions moved, 3 closed (cursor: 1, lock: 2), 7 not moved yet; no report from c\n"
	if got := sessionsLine(api.ReportSessions(routers, 2)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := routerTable(routers, false); !strings.Contains(got, "router a cannot move 3 sessions") {
		t.Errorf("got:\n%s", got)
	}
}
