// This file keeps a restore from changing NOW() silently. With time_zone=SYSTEM, mysqld has the time zone of its host.

package backup

import (
	"context"
	"fmt"
	"time"

	"ha/internal/coded"
	"ha/internal/config"
	"ha/internal/settings"
	"ha/mysqlctl"
	"ha/xtra"
)

// describeZone returns a zone's offsets in January and July of a year. Unlike its name, they are the same on all systems.
func describeZone(zone *time.Location, year int) string {
	january := time.Date(year, time.January, 15, 12, 0, 0, 0, zone).Format("-07:00")
	july := time.Date(year, time.July, 15, 12, 0, 0, 0, zone).Format("-07:00")
	if january == july {
		return january
	}
	return january + " in January and " + july + " in July"
}

// hostZone returns the value of [ClusterRecord.HostZone] for a backup that began at the given time.
func (d *Donor) hostZone(ctx context.Context, began time.Time) (string, error) {
	live, err := d.live(ctx)
	if err != nil {
		return "", err
	}
	defer live.Connections.Close()
	zone, err := live.Monitor.ReadVariable(ctx, "time_zone")
	if err != nil || zone != mysqlctl.SystemZone {
		return "", err
	}
	return describeZone(time.Local, began.UTC().Year()), nil
}

// checkZone refuses to replace a cluster on a host whose zone would give the application other times. For a copy, it
// only warns.
func (r *Restore) checkZone(ctx context.Context, m xtra.Manifest, local *time.Location) error {
	then := decodeRecord(m.ClusterRecord).HostZone
	now := describeZone(local, m.Began.UTC().Year())
	if then == "" || then == now {
		return nil
	}
	key := config.OptionPrefix + mysqlctl.ZoneOption
	setSince := r.catalog.records[r.chosen.Cluster].Settings[settings.Hosts][key]
	if mysqlctl.NamesZone(setSince) || mysqlctl.HasZoneOption(ctx, r.Server) {
		return nil
	}
	change := fmt.Sprintf("NOW() would change: the original server had the time zone of its host (%s), and this host has %s", then, now)
	const remedy = "give this host the original's zone with `timedatectl set-timezone`, or set default_time_zone in its my.cnf to the zone that you want"
	if r.Replace != nil {
		return coded.Refused(coded.CodeSettingsDiffer, "%s", change).WithHint(remedy)
	}
	r.note("warning: " + change + "; " + remedy)
	return nil
}
