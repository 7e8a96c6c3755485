package backup

import (
	"context"

	"ha/internal/coded"
	"ha/mysqlctl"
)

// saveEventStates records which scheduled events the new cluster's first primary must enable. A restore deletes
// the sources of this information: the ha schema and the binary logs. Events whose earlier state is unknown
// stay disabled, and their names are returned.
func saveEventStates(ctx context.Context, events *mysqlctl.Events) (unknown []string, err error) {
	states, err := events.EventStates(ctx)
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
		err = events.ExpectEvents(ctx, known)
	}
	if err != nil {
		return nil, coded.Failed("save the state of scheduled events: %w", err)
	}
	return unknown, nil
}
