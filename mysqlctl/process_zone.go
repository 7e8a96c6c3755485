// This file starts a server whose data lack its named time zone. mysqld looks the name up in tables, which are empty on
// a new host and in a backup from before they were loaded.

package mysqlctl

import (
	"context"
	"errors"
	"strings"

	"ha/mysqlctl/datadir"
	"ha/mysqlctl/option"
	"ha/mysqlctl/process"
)

// ZoneOption is the option that sets the server's time zone.
const ZoneOption = "default_time_zone"

// SystemZone is its default: the zone of the host.
const SystemZone = "SYSTEM"

// withoutZone ends the command line of such a server.
const withoutZone = "--default-time-zone=" + SystemZone

// NamesZone reports whether a value of [ZoneOption] is independent of the host.
func NamesZone(value string) bool { return value != "" && !strings.EqualFold(value, SystemZone) }

// LacksZone reports whether a start has failed because the data lack the named time zone.
func LacksZone(failure error) bool {
	return errors.Is(failure, ErrExited) && strings.Contains(failure.Error(), "unknown default time zone")
}

// mayStartWithoutZone reports whether a start has failed for the zone, and no application's rows can get the wrong one.
func (s *Server) mayStartWithoutZone(failure error) bool {
	return LacksZone(failure) && (s.cfg.InspectOnly || !datadir.MayHaveUserSchemas(s.cfg.DataDir))
}

// lacksZone reports whether a command line is that of a server that was started without its time zone.
func lacksZone(args []string) bool { return len(args) > 0 && args[len(args)-1] == withoutZone }

// CompleteZone gives a server that was started without its time zone that zone. It returns the server's error while
// the tables still lack it.
func (s *Server) CompleteZone(ctx context.Context) error {
	args, _ := process.CommandLine(s.Process.PID()) // empty if mysqld has exited
	if !lacksZone(args) {
		return nil
	}
	wanted, err := configured(ctx, s.cfg)
	if err != nil || !wanted.Has(ZoneOption) || wanted[ZoneOption] == option.Option(withoutZone) {
		return err
	}
	if now, err := s.Monitor.ReadVariable(ctx, "time_zone"); err != nil || now != SystemZone {
		return err
	}
	return s.setOption(ctx, ZoneOption, wanted.Text(ZoneOption))
}
