package status

import (
	"slices"
	"strings"

	"ha/api"
	"ha/internal/coded"
)

// RefusedRouters returns the issue of routers whose credential is not valid, or none without hosts.
func RefusedRouters(hosts []string) []api.Issue {
	if len(hosts) == 0 {
		return nil
	}
	return []api.Issue{{Code: coded.CodeRouterRefused, Severity: api.Warning,
		Text: "routers on " + strings.Join(hosts, ", ") + " have no valid credential: their clients cannot write after a switchover or failover",
		Next: "write the output of `ha router credential` to their credential files, and restart those that run under systemd"}}
}

// WithRouters adds the connected and the refused routers to a status. Neither changes the health or the verdict: no
// promise depends on a router, and anyone who reaches an agent's port can be refused.
func WithRouters(st api.Status, connected []api.RouterStatus, refused []string) api.Status {
	at := slices.IndexFunc(st.Issues, func(i api.Issue) bool { return i.Severity == api.Info })
	if at < 0 {
		at = len(st.Issues)
	}
	st.Routers, st.Issues = connected, slices.Insert(st.Issues, at, RefusedRouters(refused)...)
	return st
}
