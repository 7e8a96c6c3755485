// This file refuses to take over a replica that clients write to.

package takeover

import (
	"context"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
)

// writeCheckDuration is how long a writable replica is watched to see whether clients write to it.
const writeCheckDuration = time.Second

// refuseActiveWriter returns an error if clients write to this replica, as they do to the active
// server of two that replicate from each other. The takeover would make that server read-only.
func refuseActiveWriter(ctx context.Context, monitor *mysqlctl.Monitor, st mysqlctl.Status) error {
	if st.ReadOnly || st.SuperReadOnly {
		return nil
	}
	if err := wait.For(ctx, writeCheckDuration); err != nil {
		return err
	}
	later, err := monitor.Status(ctx)
	if err != nil {
		return coded.Failed("read mysqld's status: %w", err)
	}
	if own := later.Executed.Minus(st.Executed).Only(st.ServerUUID); !own.IsEmpty() {
		return coded.Refused(coded.CodeIsPrimary, "this replica accepts writes from clients (%s), and would be read-only after the takeover", own).
			WithHint("begin with a server that clients do not write to, and take this server over last (docs/start/migrate.md)")
	}
	return nil
}
