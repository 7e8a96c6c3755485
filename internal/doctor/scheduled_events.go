package doctor

import (
	"context"
	"fmt"
	"slices"

	"ha/internal/coded"
	"ha/internal/config"
	"ha/mysqlctl"
)

// idleEvents warns if event_scheduler is off although there are enabled scheduled events. MySQL does not
// replicate that variable, so the events would stop running after a switchover to this server.
func (h *Host) idleEvents(ctx context.Context, s *mysqlctl.Server) []finding {
	byRole := slices.ContainsFunc(h.Config.MySQL.PrimaryVariables.List(), func(v mysqlctl.Variable) bool { return v.Name == "event_scheduler" })
	if byRole || s.Primary.SchedulerPaused() || h.Config.Role == config.RoleFollower {
		return nil
	}
	v, err := s.Monitor.Globals(ctx, "event_scheduler")
	if err != nil || v["event_scheduler"] == "ON" {
		return nil
	}
	events, _ := s.Events.EventStates(ctx) // ignore the error: Server.Hazards runs the same query and reports it
	events = slices.DeleteFunc(events, func(e mysqlctl.EventState) bool { return !e.Enabled })
	if len(events) == 0 {
		return nil
	}
	return []finding{{code: coded.CodeScheduler, text: fmt.Sprintf("event_scheduler is %s: enabled events, such as %s, do not run while this server is the primary", v["event_scheduler"], events[0])}}
}
