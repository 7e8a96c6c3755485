// This file keeps a restore from changing NOW() silently. With time_zone=SYSTEM, mysqld has the time zone of its host.

package backup

import (
	"context"
	"fmt"
	"time"

	"ha/config"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/xtra"
)

const zoneRemedy = "give this host the original's zone with `timedatectl set-timezone`, or, to accept other times, " +
	"set default_time_zone in its my.cnf to an offset such as +00:00"

// checkZone refuses to replace a cluster on a host whose zone would give the application other times. For a copy, it
// only warns.
func (r *Restore) checkZone(ctx context.Context, m xtra.Manifest, local *time.Location) error {
	original := r.lastServer(&m).Server
	now := mysqlctl.DescribeZone(local, m.Began.UTC().Year())
	if original == nil || original.HostZone == "" || original.HostZone == now {
		return nil
	}
	setSince := r.catalog.records[r.chosen.Cluster].Settings[settings.Hosts][config.OptionPrefix+mysqlctl.ZoneOption]
	if mysqlctl.NamesZone(setSince) || mysqlctl.NamesZone(r.hostOptions(ctx)[mysqlctl.ZoneOption]) {
		return nil
	}
	change := fmt.Sprintf("NOW() would change: the original server had the time zone of its host (%s, %s), and this host has %s",
		original.HostZoneName, original.HostZone, now)
	return r.refuseReplacement(change, zoneRemedy)
}

// checkZoneTables refuses restored data on which this host's mysqld would not start, because they lack its named zone.
func (r *Restore) checkZoneTables(ctx context.Context, restored *mysqlctl.Monitor) error {
	zone := r.hostOptions(ctx)[mysqlctl.ZoneOption]
	if !mysqlctl.NamesZone(zone) {
		return nil
	}
	known, err := restored.KnowsZone(ctx, zone)
	if err != nil || known {
		return err
	}
	return coded.Refused(coded.CodeSettingsDiffer, "mysqld would not start with default_time_zone=%s, which the restored time zone tables lack", zone).
		WithHint("remove that option from this host, or give it an offset such as +00:00")
}
