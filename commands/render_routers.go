package commands

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"ha/api"
	"ha/health/status"
)

// routerTable returns the table of routers, or "" if there are none.
func routerTable(routers []api.RouterStatus, wide bool) string {
	if len(routers) == 0 {
		return ""
	}
	header := table.Row{"router", "host", "primary", "sessions", "read sessions"}
	if wide {
		header = append(header, "replicas", "listen", "version")
	}
	var rows []table.Row
	var notes strings.Builder
	for _, r := range routers {
		row := table.Row{r.Name, r.Host, dash(r.Primary), fmt.Sprint(r.Sessions), fmt.Sprint(r.ReadSessions)}
		if wide {
			row = append(row, dash(strings.Join(r.Replicas, ",")), dash(strings.Join(r.Listen, ",")), dash(r.Version))
		}
		rows = append(rows, row)
		if r.Why != "" {
			fmt.Fprintf(&notes, "router %s has no primary: %s\n", r.Name, r.Why)
		}
		if r.WithoutPassword > 0 {
			fmt.Fprintf(&notes, "router %s cannot move %s: it does not know the password\n", r.Name, status.Plural(r.WithoutPassword, "session", "sessions"))
		}
	}
	return "\n" + plainTable(header, rows) + "\n" + notes.String()
}

// sessionsLine describes what the routers did with their sessions, or returns "" without routers.
func sessionsLine(r *api.SessionReport) string {
	if r == nil {
		return ""
	}
	closed := 0
	var reasons []string
	for _, why := range slices.Sorted(maps.Keys(r.Closed)) {
		closed += r.Closed[why]
		reasons = append(reasons, fmt.Sprintf("%s: %d", why, r.Closed[why]))
	}
	line := fmt.Sprintf("routers: %s moved, %d closed", status.Plural(r.Moved, "session", "sessions"), closed)
	if closed > 0 {
		line += " (" + strings.Join(reasons, ", ") + ")"
	}
	if r.Pending > 0 {
		line += fmt.Sprintf(", %d not moved yet", r.Pending)
	}
	if len(r.Silent) > 0 {
		line += "; no report from " + strings.Join(r.Silent, ", ")
	}
	return clean(line) + "\n"
}
