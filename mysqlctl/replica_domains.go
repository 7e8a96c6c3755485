// This file makes MariaDB's parallel applier keep the order between GTID domains.

package mysqlctl

import (
	"context"
	"errors"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// In most modes, a parallel applier applies each domain independently, so a row that two domains change can end with the
// older value. Those modes are known to be safe only while there is one domain.

func severalDomains(executed, received gtid.Set) bool {
	return len(executed.Union(received).Latest()) > 1
}

// MustOrderDomains reports whether the server needs [Replica.OrderDomains].
func (st *Status) MustOrderDomains() bool {
	applies := st.Replica != nil && st.Replica.SQLState == "Yes" && st.Replica.IOState == "Yes"
	return applies && st.Replica.ReordersDomains && severalDomains(st.Executed, st.Received)
}

// OrderDomains restarts a running applier in a mode that keeps the order between domains.
func (s *Replica) OrderDomains(ctx context.Context) error {
	a, err := s.applier(ctx)
	if err != nil {
		return err
	}
	if err := s.awaitProgress(ctx, a.Executed); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout) // the applier must not stay stopped
	defer cancel()
	stopErr := s.StopApplier(ctx)
	return errors.Join(stopErr, s.startApplier(ctx))
}

// orderDomainsBeforeStart selects that mode for a stopped applier, if there are several domains.
func (s *Replica) orderDomainsBeforeStart(ctx context.Context, fl flavor.Privileged, a flavor.ApplierStatus) error {
	if a.Running > 0 || !a.ReordersDomains || !severalDomains(a.Executed, a.Received) {
		return nil
	}
	s.log.Info("setting slave_parallel_mode to minimal, which keeps the order between GTID domains")
	if err := s.conn.exec(ctx, fl.OrderDomains()); err != nil {
		return err
	}
	return s.applied.NoteOrdered(ctx)
}
