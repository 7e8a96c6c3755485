package backup

import (
	"context"

	"ha/coded"
	"ha/mysqlctl"
)

// saveEventStates stores which scheduled events were enabled, for the new cluster's first primary.
// That is known only from the ha schema and the binary logs, and a restore removes both. It
// returns the events whose state is unknown, which stay disabled.
func saveEventStates(ctx context.Context, server *mysqlctl.Server) (unknown []string, err error) {
	states, err := server.EventStates(ctx)
	var known []mysqlctl.EventState
	for _, e := range states {
		switch {
		case e.Unknown:
			unknown = append(unknown, e.String())
		case !e.Active:
			known = append(known, e)
		}
	}
	if err == nil {
		err = server.ExpectEvents(ctx, known)
	}
	if err != nil {
		return nil, coded.Failed("save the state of scheduled events: %w", err)
	}
	return unknown, nil
}
