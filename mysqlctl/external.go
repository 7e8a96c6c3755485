// This file holds what the managed server and an external one are both asked. See package external.

package mysqlctl

import (
	"context"
	"errors"

	"ha/mysqlctl/external"
)

// CheckProduct returns external.ErrOtherProduct unless an external server is the same product as this one.
func (s *Connections) CheckProduct(other *external.Server) error {
	return other.CheckProduct(s.flavor())
}

// MaxScale describes a sign that MaxScale monitors the managed server, or returns "".
func (s *Monitor) MaxScale(ctx context.Context) (string, error) {
	return external.FindMaxScale(ctx, s.conn.read)
}

// Profile reads the profile of the managed server.
func (s *Monitor) Profile(ctx context.Context) (external.Profile, error) {
	p, err := external.ReadProfile(ctx, s.conn.flavor(), s.conn.read)
	if s.source.SchedulerPaused() {
		p.Variables["event_scheduler"] = "ON"
	}
	return p, err
}

// externalEvents is the eventHost of an external server.
type externalEvents struct{ *external.Server }

func (s externalEvents) textRows(ctx context.Context, query string) ([][]string, error) {
	return s.Querier().Text(ctx, query)
}

func (s externalEvents) commitAs(ctx context.Context, charset, collation, statement string) error {
	return s.CommitAs(ctx, charset, collation, statement)
}

// ExternalEventStates returns the states of the external server's scheduled events. The account needs the EVENT privilege.
func ExternalEventStates(ctx context.Context, server *external.Server) ([]EventState, error) {
	events, err := listEvents(ctx, externalEvents{server}, "TRUE")
	var states []EventState
	for _, e := range events {
		states = append(states, e.state())
	}
	return states, err
}

// RestoreExternalEvents enables or disables each scheduled event on the external server to match its state in
// the cluster. The external server must be writable.
func RestoreExternalEvents(ctx context.Context, server *external.Server, cluster []EventState) error {
	events, err := listEvents(ctx, externalEvents{server}, "TRUE")
	states := eventsByName(cluster)
	for _, e := range events {
		if x, ok := states[e.eventName]; ok && (e.replicaSide() || e.state().Enabled != x.Enabled) {
			err = errors.Join(err, setEvent(ctx, externalEvents{server}, e, x.Enabled))
		}
	}
	return err
}
