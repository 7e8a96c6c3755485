package commands

import (
	"fmt"
	"strings"

	"ha/api"
)

// zoneLines states for each zone whether the cluster would survive its loss.
func zoneLines(zones []api.ZoneOutlook) string {
	var b strings.Builder
	for _, z := range zones {
		outcome := "writes continue"
		switch {
		case z.RowsAtRisk:
			outcome = "writes stop and rows may be lost: " + z.Not
		case !z.Survived:
			outcome = "writes stop, but no row is lost: " + z.Not
		case len(z.Next) > 0:
			outcome = strings.Join(z.Next, " or ") + " takes over"
		}
		fmt.Fprintf(&b, "if zone %s (%s) is lost, %s\n", z.Zone, strings.Join(z.Nodes, " "), outcome)
		if z.Do != "" {
			fmt.Fprintf(&b, "    next: %s\n", z.Do)
		}
	}
	return b.String()
}
