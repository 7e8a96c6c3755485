// This file disables scheduled events on a replica whose read_only would not stop them.

package mysqlctl

import (
	"context"
	"fmt"

	"ha/mysqlctl/flavor"
)

// DisableOnReplica gives enabled events the status of replicated ones, so that they do not run even if the server is
// started without its agent. It logs nothing and keeps LAST_ALTERED. It skips and returns the events that the primary
// has not recorded as enabled, because a promotion would not enable those again.
//
// It does nothing on a server with super_read_only, which is persisted and stops all events.
func (s *Events) DisableOnReplica(ctx context.Context) (skipped []EventState, err error) {
	if s.conn.flavor().Has(flavor.SuperReadOnly) {
		return nil, nil
	}
	events, err := listEvents(ctx, s.conn, "STATUS = 'ENABLED' AND "+flavor.ReadOnlyExpr)
	if err != nil || len(events) == 0 {
		return nil, err
	}
	records, err := s.readEventRecords(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range events {
		if enabled, known := records.stateOf(e); !enabled || !known {
			skipped = append(skipped, e.state())
		} else if err := alterEvent(ctx, unloggedAt{s.conn, e.altered}, e, "DISABLE ON SLAVE"); err != nil {
			return nil, err
		}
	}
	return skipped, nil
}

// unloggedAt changes events on this server only, as if at the given Unix time.
type unloggedAt struct {
	*Connections
	time int64
}

func (u unloggedAt) commitAs(ctx context.Context, charset, collation, statement string) error {
	setup := fmt.Sprintf("SET timestamp = %d, lock_wait_timeout = 1", u.time)
	return u.Connections.commitAs(ctx, charset, collation, u.flavor().WriteLocally([]string{setup, statement}))
}
