// This file describes how a running server treats its data and its application, so that a restored one can do the same.

package mysqlctl

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strings"
	"time"

	"ha/mysqlctl/variable"
)

// Behaviour is stored in backups.
type Behaviour struct {
	// Options are the configured options that belong to the data or the application, wherever they are set.
	Options map[string]string `json:"options,omitempty"`
	// TableVariables are the running values of the variables that shape tables.
	TableVariables map[string]string `json:"table_variables,omitempty"`
	// Charset has the running values of character_set_server and collation_server. A package's my.cnf may set those.
	Charset map[string]string `json:"charset,omitempty"`
	// HostZone is set with time_zone=SYSTEM, in the form of [DescribeZone]. HostZoneName is only for messages.
	HostZone     string `json:"host_zone,omitempty"`
	HostZoneName string `json:"host_zone_name,omitempty"`
}

// Behaviour describes the running server. year is the one for which the host's time zone is described.
func (s *Server) Behaviour(ctx context.Context, year int) (b Behaviour, err error) {
	b.Options, err = s.Options.Effective(ctx)
	if err != nil {
		return b, err
	}
	maps.DeleteFunc(b.Options, func(name, _ string) bool { return !variable.Travels(name) })
	b.TableVariables, err = s.Monitor.TableVariables(ctx)
	if err != nil {
		return b, err
	}
	b.Charset, err = s.Monitor.KnownGlobals(ctx, "character_set_server", "collation_server")
	if err != nil {
		return b, err
	}
	var zone string
	var january, july int
	const offset = "TIMESTAMPDIFF(SECOND, '%[1]d-%[2]s-15 12:00', CONVERT_TZ('%[1]d-%[2]s-15 12:00', '+00:00', 'SYSTEM'))"
	query := "SELECT @@global.time_zone, @@system_time_zone, " + fmt.Sprintf(offset, year, "01") + ", " + fmt.Sprintf(offset, year, "07")
	if err := s.Connections.readOne(ctx, []any{&zone, &b.HostZoneName, &january, &july}, query); err != nil {
		return b, err
	}
	if zone != SystemZone {
		b.HostZoneName = ""
		return b, nil
	}
	b.HostZone = describeOffsets(january, july)
	link, _ := os.Readlink("/etc/localtime") // otherwise mysqld's abbreviation has to do
	if _, name, found := strings.Cut(link, "zoneinfo/"); found {
		if named, err := time.LoadLocation(name); err == nil && DescribeZone(named, year) == b.HostZone {
			b.HostZoneName = name
		}
	}
	return b, nil
}

// TableVariables returns the values of the variables that shape tables.
func (s *Monitor) TableVariables(ctx context.Context) (map[string]string, error) {
	values, err := s.Variables(ctx)
	maps.DeleteFunc(values, func(name, _ string) bool { return !variable.ShapesTables(name) })
	return values, err
}

// DescribeZone returns a zone's offsets in January and July of a year. Unlike its name, they are the same on all systems.
func DescribeZone(zone *time.Location, year int) string {
	_, january := time.Date(year, time.January, 15, 12, 0, 0, 0, time.UTC).In(zone).Zone()
	_, july := time.Date(year, time.July, 15, 12, 0, 0, 0, time.UTC).In(zone).Zone()
	return describeOffsets(january, july)
}

func describeOffsets(january, july int) string {
	text := func(seconds int) string { return time.Unix(0, 0).In(time.FixedZone("", seconds)).Format("-07:00") }
	if january == july {
		return text(january)
	}
	return text(january) + " in January and " + text(july) + " in July"
}

// KnowsZone reports whether the server could use a value of [ZoneOption].
func (s *Monitor) KnowsZone(ctx context.Context, zone string) (known bool, err error) {
	err = s.conn.readOne(ctx, []any{&known}, "SELECT CONVERT_TZ('2020-01-15 12:00', '+00:00', ?) IS NOT NULL", zone)
	return known, err
}
