// This file formats `ha status` and the table of the cluster's settings.

package commands

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"ha/api"
	"ha/health/status"
	"ha/internal/coded"
	"ha/raftfsm"
)

// renderStatus formats a status for operators: health, roles, problems and next steps.
func renderStatus(st api.Status, wide, colours bool) string {
	p := painter(colours)
	var b strings.Builder
	if onlyRemoved := len(st.Nodes) == 0 && len(st.Issues) == 1 && st.Issues[0].Code == coded.CodeRemoved; !onlyRemoved {
		b.WriteString(headline(st, p) + nodeTable(st, wide, p) + "\n")
	}
	b.WriteString(takeovers(st))
	if v := st.Verdict; v != nil && v.OnlyBackups {
		b.WriteString("only the backups are degraded: writes and failover are not affected\n")
	} else if v != nil && v.HostDies != nil && v.HostDies.Not != "" && st.Health == api.HealthDegraded {
		b.WriteString(v.Summary + "\n")
	}
	if st.Verdict != nil {
		b.WriteString(zoneLines(st.Verdict.Zones))
	}
	b.WriteString(recoveryPointLine(st.RecoveryPoint))
	b.WriteString(overridesLine(st.Nodes))
	b.WriteString(vipTable(st))
	b.WriteString(routerTable(st.Routers, wide))
	if wide && st.Cluster != "" {
		fmt.Fprintf(&b, "\ncluster %s, answered by %s\n", st.Cluster, st.Source)
	}
	if len(st.Progress) > 0 {
		b.WriteString("\n")
	}
	for _, work := range st.Progress {
		fmt.Fprintf(&b, "%s %s\n", p.paint("progress:", text.FgCyan), work.Text)
	}
	for _, i := range st.Issues {
		if st.InProgress(i) && !wide {
			continue
		}
		fmt.Fprintf(&b, "\n%s %s\n", p.severity(i.Severity, i.Code), i.Text)
		if i.Next != "" {
			fmt.Fprintf(&b, "    next: %s\n", i.Next)
		}
	}
	return raftfsm.Reworded(b.String())
}

// overridesLine names the hosts that override cluster-wide settings, and the setting if there is only one.
func overridesLine(nodes []api.NodeStatus) string {
	var hosts, keys []string
	for _, n := range nodes {
		if len(n.Overrides) > 0 {
			hosts, keys = append(hosts, n.Name), append(keys, n.Overrides...)
		}
	}
	if len(keys) == 0 {
		return ""
	}
	slices.Sort(keys)
	what := keys[0]
	if n := len(slices.Compact(keys)); n > 1 {
		what = fmt.Sprintf("%d cluster-wide settings", n)
	}
	return fmt.Sprintf("overridden on %s: %s (see `ha config show`)\n", strings.Join(hosts, ", "), what)
}

func headline(st api.Status, p painter) string {
	primary, coordinator := cmp.Or(st.Primary, "none"), cmp.Or(st.Coordinator, "none")
	acks := fmt.Sprintf("acks %d of %d", st.Acks, st.AcksWanted)
	if len(st.AckSet) > 0 {
		acks += ", set " + strings.Join(st.AckSet, " ")
	}
	paused := ""
	if st.Paused {
		paused = "  " + p.paint("paused", text.Bold, text.FgYellow)
	}
	if f := st.Follows; f != nil {
		return fmt.Sprintf("%s  follows %s through %s  coordinator %s\n", p.health(st.Health), f.Address, f.Receiver, coordinator)
	}
	line := fmt.Sprintf("%s  primary %s  epoch %d  %s  coordinator %s%s\n",
		p.health(st.Health), primary, st.Epoch, acks, coordinator, paused)
	if st.Doing != "" {
		line += "doing: " + st.Doing + "\n"
	}
	return line
}

// nodeTable formats the node table of `ha status`, normally within 80 columns. Scripts parse the
// table, so its columns must not change: put new details below the node's row or below the table.
func nodeTable(st api.Status, wide bool, p painter) string {
	var rows []table.Row
	header := table.Row{"node", "role", "mysql", "mysqld", "mode", "ack", "lag", "agent", "raft"}
	if wide {
		header = append(header, "address", "version", "gtid executed")
	}
	notes := make([][]string, len(st.Nodes))
	for i, n := range st.Nodes {
		row := table.Row{n.Name, p.role(n.Role), dash(n.MySQL), p.mysqld(string(n.Mysqld)), mode(n), ack(n), lag(n), p.agent(n), dash(n.Raft)}
		if wide {
			row = append(row, n.Address, dash(n.Version), dash(n.GTIDExecuted))
		}
		rows = append(rows, row)
		if n.Leaving {
			notes[i] = append(notes[i], "being removed")
		}
		if n.Archived != nil {
			notes[i] = append(notes[i], "binary logs archived up to "+n.Archived.Local().Format(time.DateTime))
		}
		if n.Doing != "" {
			notes[i] = append(notes[i], n.Doing)
		}
	}
	lines := strings.Split(plainTable(header, rows), "\n")
	out := lines[:1:1]
	for i, line := range lines[1:] {
		out = append(out, line)
		for _, note := range notes[i] {
			out = append(out, "      "+note)
		}
	}
	return strings.Join(out, "\n")
}

// recoveryPointLine states the newest moment that could be restored if all hosts were lost.
func recoveryPointLine(p *api.RecoveryPoint) string {
	switch {
	case p == nil:
		return ""
	case p.Time == nil || p.BehindSeconds == nil:
		return "no recovery point yet in " + p.Place + "\n"
	}
	behind := "up to date"
	if *p.BehindSeconds > 0 {
		behind = (time.Duration(*p.BehindSeconds) * time.Second).String() + " behind"
	}
	line := fmt.Sprintf("recovery point %s (%s) in %s", p.Time.Local().Format(time.DateTime), behind, p.Place)
	if !p.OffHost {
		line += ", if the backups and logs are not on a lost host"
	}
	return line + "\n"
}

// vipTable returns the table of virtual IPs, or "" if there are none.
func vipTable(st api.Status) string {
	var rows []table.Row
	for _, v := range st.VIPs {
		rows = append(rows, table.Row{v.Address, v.Role, dash(v.Holder), dash(v.Interface)})
	}
	if len(rows) == 0 {
		return ""
	}
	return "\n" + plainTable(table.Row{"vip", "for", "on", "interface"}, rows) + "\n"
}

// plainTable formats a table with aligned columns and no borders.
func plainTable(header table.Row, rows []table.Row) string {
	t := table.NewWriter()
	style := table.StyleLight
	style.Options = table.OptionsNoBordersAndSeparators
	style.Box.PaddingLeft = ""
	style.Box.PaddingRight = "  "
	style.Format.Header = text.FormatUpper
	t.SetStyle(style)
	t.AppendHeader(header)
	t.AppendRows(rows)
	lines := strings.Split(t.Render(), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.Join(lines, "\n")
}

// mode returns whether a running server is writable or read-only, as a table cell.
func mode(n api.NodeStatus) string {
	switch {
	case n.Mysqld != "running":
		return "-"
	case n.Agent != "up" && n.SeenMS < 0: // only its replicas show that it runs
		return "unknown"
	case n.ReadOnly:
		return "read only"
	}
	return "writable"
}

// takeovers describes how soon each replica could become the primary, or why it could not.
func takeovers(st api.Status) string {
	var all []string
	for _, n := range st.Nodes {
		switch {
		case n.Role != "replica":
		case n.TakeoverNot != "":
			all = append(all, n.Name+" no ("+n.TakeoverNot+")")
		case n.TakeoverSeconds == nil:
		case *n.TakeoverSeconds < 1:
			all = append(all, n.Name+" now")
		case n.Missing == nil:
			all = append(all, n.Name+" in "+span(*n.TakeoverSeconds))
		default:
			all = append(all, fmt.Sprintf("%s in %s (%d transactions to apply)", n.Name, span(*n.TakeoverSeconds), *n.Missing))
		}
	}
	stuck := slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeCannotClose })
	switch {
	case len(all) == 0 || stuck || st.Follows != nil || st.Health == api.HealthNoQuorum:
		return ""
	case st.Acks == 0: // while commits wait for no replica, failover happens only on request
		return "\ncould take over in a manual failover: " + strings.Join(all, ", ") + "\n"
	}
	return "\ncould take over: " + strings.Join(all, ", ") + "\n"
}

// span formats seconds as a short duration.
func span(seconds float64) string {
	if seconds < 10 {
		return fmt.Sprintf("%.0f s", seconds)
	}
	return status.Span(seconds)
}

func ack(n api.NodeStatus) string {
	switch {
	case n.Acker && n.Attached:
		return "yes"
	case n.Acker:
		return "absent"
	}
	return "-"
}

func lag(n api.NodeStatus) string {
	if n.LagSeconds == nil {
		return "-"
	}
	return fmt.Sprintf("%.1f s", *n.LagSeconds) // always print the lag in seconds, because scripts compare the number
}

func dash(s string) string { return cmp.Or(s, "-") }

// painter adds terminal colours to text if its value is true, and otherwise leaves the text unchanged.
type painter bool

func (p painter) paint(s string, c ...text.Color) string {
	if !p || s == "" {
		return s
	}
	codes := make([]string, len(c))
	for i := range c {
		codes[i] = fmt.Sprint(int(c[i]))
	}
	return "\x1b[" + strings.Join(codes, ";") + "m" + s + "\x1b[0m"
}

func (p painter) health(h api.Health) string {
	switch h {
	case api.HealthOK:
		return p.paint(string(h), text.Bold, text.FgGreen)
	case api.HealthDegraded:
		return p.paint(string(h), text.Bold, text.FgYellow)
	}
	return p.paint(string(h), text.Bold, text.FgRed)
}

func (p painter) severity(s api.Severity, code string) string {
	switch s {
	case api.Critical:
		return p.paint(code, text.Bold, text.FgRed)
	case api.Warning:
		return p.paint(code, text.FgYellow)
	}
	return p.paint(code, text.FgCyan)
}

func (p painter) role(role string) string {
	if role == "primary" {
		return p.paint(role, text.Bold)
	}
	return role
}

func (p painter) mysqld(state string) string {
	switch state {
	case "down", "hung":
		return p.paint(state, text.FgRed)
	case "none":
		return "-"
	}
	return state
}

func (p painter) agent(n api.NodeStatus) string {
	if n.Agent == "up" {
		return n.Agent
	}
	s := n.Agent
	if n.SeenMS >= 0 {
		s += fmt.Sprintf(" %.0f s", float64(n.SeenMS)/1000)
	}
	return p.paint(s, text.FgRed)
}
