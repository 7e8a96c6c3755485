package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// replicaAccount are the statements that make the account with which a replica follows this
// server, whether or not it is there.
func (s *accountManager) replicaAccount(ctx context.Context, user, password string) ([]string, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return nil, err
	}
	tls, err := fl.HasTLS(ctx, s.conn.read)
	if err != nil {
		return nil, err
	}
	return fl.ReplicationAccount(hashedLogin(fl, user, password), tls), nil
}

// LogReplicationAccount writes a replica's account into the binary log also where it is right
// here: others lack it.
func (s *accountManager) LogReplicationAccount(ctx context.Context, user, password string) error {
	statements, err := s.replicaAccount(ctx, user, password)
	if err != nil {
		return err
	}
	for _, statement := range statements {
		if err := s.conn.commit(ctx, statement); err != nil {
			return fmt.Errorf("account %s: %w", user, readOnly(err))
		}
	}
	return nil
}

// errLongApply: to close the server again would wait for its applier.
var errLongApply = errors.New("the applier works on a long transaction")

// closeAgain is what super_read_only may take to be set again.
const closeAgain = 5 * time.Second

// EnsureAccountHere makes the account with which a replica follows this server, which is a
// replica itself, on this server alone: its source does not have it. Only who may write to a
// read_only server could meanwhile.
func (s *accountManager) EnsureAccountHere(ctx context.Context, user, password string) error {
	statements, err := s.replicaAccount(ctx, user, password)
	if err != nil {
		return err
	}
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	long, err := fl.ApplyingLong(ctx, s.conn.read)
	if err == nil && long {
		err = errLongApply
	}
	if err == nil {
		err = s.conn.exec(ctx, fl.WriteLocally(statements))
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeAgain)
		defer cancel()
		err = errors.Join(err, s.conn.exec(closing, fl.Fence()))
	}
	if err != nil {
		return fmt.Errorf("account %s on this server alone: %w", user, err)
	}
	return nil
}
