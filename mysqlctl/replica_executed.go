package mysqlctl

import (
	"context"
	"fmt"

	"ha/mysqlctl/gtid"
)

// AddExecuted has the server take transactions for executed whose rows it has: those of
// set that it does not know of yet. It writes no GTID of its own and may be read-only.
// To add what is there is no error.
func (s *replicaRole) AddExecuted(ctx context.Context, set gtid.Set) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	st, err := s.monitor.Status(ctx)
	if err != nil {
		return err
	}
	missing := set.Minus(st.Executed)
	if missing.IsEmpty() {
		return nil
	}
	if err := fl.AddExecuted(ctx, s.conn.exec, missing); err != nil {
		return fmt.Errorf("add %s to what was executed: %w", missing, err)
	}
	return nil
}
