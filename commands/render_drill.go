package commands

import (
	"fmt"
	"strings"
)

// renderDrill formats a drill's measurements and the current primary.
func renderDrill(d *drill, before string) string {
	var b strings.Builder
	for _, l := range d.Changes {
		fmt.Fprintf(&b, "%s to %s: ", l.From, l.To)
		if l.OutageMS == 0 {
			b.WriteString("done")
		} else {
			b.WriteString("writes waited " + formatOutage(l.OutageMS))
		}
		if l.ClientMS != 0 {
			b.WriteString("; the client waited " + formatOutage(l.ClientMS))
		}
		b.WriteString("\n")
		b.WriteString(sessionsLine(l.Sessions))
	}
	switch d.Primary {
	case before:
		fmt.Fprintf(&b, "%s is the primary, as before\n", before)
	case "":
		b.WriteString("the current primary is unknown: see `ha status`\n")
	default:
		fmt.Fprintf(&b, "%s is the primary, and not %s as before\n", d.Primary, before)
	}
	return b.String()
}
