// This file protects the temporary tables that a replica keeps for a source that logs statements. A restart loses
// them, and the statements that use them then fail.

package mysqlctl

import (
	"context"
	"errors"
	"time"

	"ha/mysqlctl/flavor"
)

// resumeTimeout is how long an applier may take to start again.
const resumeTimeout = 30 * time.Second

// TemporaryTables counts the temporary tables that the applier has open.
func (s *Replica) TemporaryTables(ctx context.Context) (int64, error) {
	rows, err := s.conn.textRows(ctx, "SHOW GLOBAL STATUS WHERE Variable_name IN ('Replica_open_temp_tables', 'Slave_open_temp_tables')")
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	return flavor.Number(rows[0][1]), nil
}

// WithApplierStopped calls shutDown while the applier of a server that no agent manages is stopped, so that it cannot
// open a temporary table. After an error, the applier runs again if it ran before.
func (s *Replica) WithApplierStopped(ctx context.Context, shutDown func() error) error {
	st, err := s.monitor.Status(ctx)
	if err != nil {
		return err
	}
	if st.Replica == nil || st.Replica.SQLState != "Yes" {
		return shutDown()
	}
	fl := s.conn.flavor()
	// An applier that is slow to stop only finishes what it has begun, and the shutdown waits for that too.
	if err = s.conn.execUninterrupted(ctx, fl.StopReplica(flavor.ApplierThread)); err == nil || errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = shutDown()
	}
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resumeTimeout)
	defer cancel()
	if failed := s.conn.execUninterrupted(ctx, fl.StartReplica(flavor.ApplierThread)); failed != nil {
		return errors.Join(err, errors.New("the applier is stopped: if mysqld still runs, run "+fl.StartReplica(flavor.ApplierThread)), failed)
	}
	return err
}
