package nodetest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
)

type account struct {
	password string
	locked   bool
}

// ClusterID returns the cluster that the data belongs to.
func (s *Server) ClusterID(ctx context.Context) (id string, err error) {
	var takes time.Duration
	err = s.read(ctx, "ClusterID", func() { id, takes = s.cluster, s.ClusterIDDelay })
	if err == nil && takes > 0 && !wait.Sleep(ctx, takes) {
		return "", ctx.Err()
	}
	return id, err
}

// EnsureSchema records the cluster in data that belongs to none.
func (s *Server) EnsureSchema(ctx context.Context, cluster string) error {
	return s.commit(ctx, "EnsureSchema", "cluster "+cluster, func() (bool, error) {
		if s.cluster != "" && s.cluster != cluster {
			return false, mysqlctl.ErrForeignCluster
		}
		return s.cluster == "", nil
	})
}

// ReplicationAccounts returns the accounts that are not locked.
func (s *Server) ReplicationAccounts(ctx context.Context) ([]string, error) {
	return s.listAccounts(ctx, "ReplicationAccounts", false)
}

// LockedAccounts returns the accounts that are locked.
func (s *Server) LockedAccounts(ctx context.Context) ([]string, error) {
	return s.listAccounts(ctx, "LockedAccounts", true)
}

func (s *Server) listAccounts(ctx context.Context, name string, locked bool) ([]string, error) {
	users := []string{}
	err := s.read(ctx, name, func() {
		for user, a := range s.accounts {
			if a.locked == locked {
				users = append(users, user)
			}
		}
	})
	slices.Sort(users)
	return users, err
}

// EnsureReplicationAccount commits the account, unless it exists with this password.
func (s *Server) EnsureReplicationAccount(ctx context.Context, user, password string) error {
	return s.commit(ctx, "Account-"+user, "account "+user+" "+password, func() (bool, error) {
		return s.accounts[user].password != password, nil
	})
}

// LogReplicationAccount is only logged.
func (s *Server) LogReplicationAccount(ctx context.Context, user, _ string) error {
	return s.change(ctx, "Log-"+user, nil)
}

// EnsureLocalAccount is only logged.
func (s *Server) EnsureLocalAccount(ctx context.Context, user, _ string) error {
	return s.change(ctx, "Here-"+user, nil)
}

// LockAccount locks or unlocks an account on this server only. A server that runs alone only logs it.
func (s *Server) LockAccount(ctx context.Context, user string, locked bool) error {
	return s.change(ctx, fmt.Sprintf("Lock-%s-%v", user, locked), func() error {
		switch a, exists := s.accounts[user]; {
		case !s.networked(), exists && a.locked == locked:
		case !exists:
			return fmt.Errorf("lock account: there is no %s", user)
		case s.ReadOnly:
			return mysqlctl.ErrReadOnly
		default:
			s.accounts[user] = account{password: a.password, locked: locked}
		}
		return nil
	})
}

// UnlockEverywhere commits the unlocking of an account.
func (s *Server) UnlockEverywhere(ctx context.Context, user string) error {
	return s.commit(ctx, "unlockEverywhere "+user, "unlock "+user, nil)
}
