package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// replicaAccount returns the statements that create or repair a replication account.
func (s *Accounts) replicaAccount(ctx context.Context, user, password string) ([]string, error) {
	fl := s.conn.flavor()
	tls, err := fl.HasTLS(ctx, s.conn.read)
	if err != nil {
		return nil, err
	}
	return fl.ReplicationAccount(hashedLogin(fl, user, password), tls), nil
}

// LogReplicationAccount writes the statements that create a replication account to the binary log,
// even if this server already has the account, so that replicas that lack the account get it.
func (s *Accounts) LogReplicationAccount(ctx context.Context, user, password string) error {
	statements, err := s.replicaAccount(ctx, user, password)
	if err != nil {
		return err
	}
	for _, statement := range statements {
		if err := s.conn.commit(ctx, statement); err != nil {
			return fmt.Errorf("create or update the account %s: %w", user, readOnly(err))
		}
	}
	return nil
}

// errLongApply means that super_read_only is left on, because turning it back on would wait for a long transaction.
var errLongApply = errors.New("the applier is applying a long transaction")

// refenceTimeout is the timeout of the statement that turns super_read_only back on.
const refenceTimeout = 5 * time.Second

// EnsureLocalAccount creates a replication account on this replica only, for when its source lacks the account.
// It turns super_read_only off briefly, so users who are exempt from read_only could write during that time.
func (s *Accounts) EnsureLocalAccount(ctx context.Context, user, password string) error {
	statements, err := s.replicaAccount(ctx, user, password)
	if err != nil {
		return err
	}
	fl := s.conn.flavor()
	long, err := fl.ApplyingLong(ctx, s.conn.read)
	if err == nil && long {
		err = errLongApply
	}
	if err == nil {
		err = s.conn.exec(ctx, fl.WriteLocally(statements))
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), refenceTimeout)
		defer cancel()
		err = errors.Join(err, s.conn.exec(closing, fl.Fence()))
	}
	if err != nil {
		return fmt.Errorf("create the account %s on this replica only: %w", user, err)
	}
	return nil
}
