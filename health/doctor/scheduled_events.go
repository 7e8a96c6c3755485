package doctor

import (
	"context"
	"fmt"
	"slices"

	"ha/config"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
)

// SchedulerAsPrimary returns the value that event_scheduler has while the server is the primary.
func SchedulerAsPrimary(byRole []mysqlctl.Variable, s *mysqlctl.Server, now string) string {
	for _, v := range byRole {
		if v.Name == Scheduler && datadir.SameValue(fmt.Sprint(v.Value), "ON") {
			return "ON"
		}
	}
	if s.Primary.SchedulerPaused() {
		return "ON"
	}
	return now
}

// EnabledEvents lists the scheduled events that the server runs as the primary.
func EnabledEvents(ctx context.Context, s *mysqlctl.Server) []mysqlctl.EventState {
	events, _ := s.Events.EventStates(ctx) // ignore the error: Server.Hazards runs the same query and reports it
	return slices.DeleteFunc(events, func(e mysqlctl.EventState) bool { return !e.Enabled })
}

// idleEvents warns if event_scheduler is off although there are enabled scheduled events. MySQL does not
// replicate that variable, so the events would stop running after a switchover to this server.
func (h *Host) idleEvents(ctx context.Context, s *mysqlctl.Server) []finding {
	v, err := s.Monitor.Globals(ctx, Scheduler)
	if err != nil || h.Config.Role == config.RoleFollower || SchedulerAsPrimary(h.Config.MySQL.PrimaryVariables.List(), s, v[Scheduler]) == "ON" {
		return nil
	}
	events := EnabledEvents(ctx, s)
	if len(events) == 0 {
		return nil
	}
	return []finding{{
		code: coded.CodeScheduler,
		text: fmt.Sprintf("event_scheduler is %s: enabled events, such as %s, do not run while this server is the primary", v["event_scheduler"], events[0]),
	}}
}
