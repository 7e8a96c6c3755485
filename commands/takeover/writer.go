package takeover

import (
	"context"
	"time"

	"ha/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
)

// writeWatch is how long a writable replica is watched for writes of its own.
const writeWatch = time.Second

// refuseActiveWriter refuses the server that takes the writes in a pair that replicates both
// ways. It looks like a replica, but its clients would not be able to write after the takeover.
func refuseActiveWriter(ctx context.Context, s *mysqlctl.Server, st mysqlctl.Status) error {
	if st.ReadOnly || st.SuperReadOnly {
		return nil
	}
	if err := wait.For(ctx, writeWatch); err != nil {
		return err
	}
	later, err := s.Status(ctx)
	if err != nil {
		return coded.Failed("ask mysqld how it is: %w", err)
	}
	if own := later.Executed.Minus(st.Executed).Only(st.ServerUUID); !own.IsEmpty() {
		return coded.Refused(coded.CodeIsPrimary, "this replica takes writes of its own (%s), and would be read-only afterwards", own).
			WithHint("begin with a server that takes none; this one comes last (docs/start/migrate.md)")
	}
	return nil
}
