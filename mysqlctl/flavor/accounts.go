package flavor

import (
	"context"
	"fmt"
)

// Accounts manages the agent's account, which is 'user'@'localhost', and the others, which are
// 'user'@'%'.
//
// The cluster's accounts must work whatever rules a server has for its users. So they name their
// authentication plugin, because the default may be gone in the next version, and they set their own
// limits, which would otherwise come from default_password_lifetime and max_user_connections.
type Accounts interface {
	// AuthPlugin returns the authentication plugin for which Login.Hash must be computed.
	AuthPlugin() string
	// AgentAccount returns the statements that create or repair the agent's account, one line each.
	// extra are further grants, such as "ALL ON app.*".
	AgentAccount(l Login, extra []string) []string
	// ReplicationAccount returns the statements that create or repair a replica's account.
	ReplicationAccount(l Login, requireTLS bool) []string
	// ReplicationPrivileges returns the privileges of a replica's account, and the grants that give them.
	ReplicationPrivileges() (privileges, grants []string)
	// SetPassword returns the statement that creates an account or changes its password.
	SetPassword(Login, AccountOptions) string
	// SetLocked returns the statement that locks or unlocks an account.
	SetLocked(user string, locked bool) string
	// Account reports whether an account exists and whether it is locked.
	Account(ctx context.Context, q Querier, user string) (exists, locked bool, err error)
	// Unlimited reports whether an existing account is as AccountOptions.Unlimited would make it.
	Unlimited(ctx context.Context, q Querier, user string) (bool, error)
	// ReplicationAccounts returns the names of the members' replication accounts that match a filter.
	ReplicationAccounts(ctx context.Context, q Querier, filter AccountFilter) ([]string, error)
	// HasUserAccounts reports whether there is an account besides those of a new server, the agent and
	// the replicas, or whether root has a password.
	HasUserAccounts(ctx context.Context, q Querier, agent string) (bool, error)
	// LockedOutAccounts returns, by plugin, the unlocked accounts whose plugin is not active.
	LockedOutAccounts(ctx context.Context, q Querier) ([]LockedOut, error)
	// PluginUsers maps each authentication plugin that is in use to one user@host that uses it.
	PluginUsers(ctx context.Context, q Querier) (map[string]string, error)
	// HasTLS reports whether the server has a certificate.
	HasTLS(ctx context.Context, q Querier) (bool, error)
}

// ReplicationUserPrefix begins the name of each member's replication account.
const ReplicationUserPrefix = "ha_r_"

// The authentication plugins.
const (
	CachingSHA2Password = "caching_sha2_password"
	NativePassword      = "mysql_native_password"
)

// Login is an account with the hash of its password. A hash is not subject to password policies such
// as validate_password, password_history and password_reuse_interval.
type Login struct{ User, Hash string }

// AccountOptions are the options of [Accounts.SetPassword].
type AccountOptions struct {
	Create     bool
	RequireTLS bool
	Unlimited  bool // exempt it from the server's limits and password expiry
}

// AccountFilter selects replication accounts.
type AccountFilter int

// The filters.
const (
	AllAccounts AccountFilter = iota
	// LockedAccounts are returned sorted.
	LockedAccounts
	// UsableAccounts are unlocked and unlimited, and have all their privileges. They are returned sorted.
	UsableAccounts
	AccountsWithTLS
	AccountsWithoutTLS
)

// LockedOut is a group of accounts that cannot log in because their authentication plugin is not
// active, like those with mysql_native_password on MySQL 8.4.
type LockedOut struct {
	Plugin   string
	Accounts int
	Example  string // user@host of the first one
}

func (l LockedOut) String() string {
	who := "account " + l.Example
	if l.Accounts > 1 {
		who = fmt.Sprintf("%d accounts (%s, ...)", l.Accounts, l.Example)
	}
	return fmt.Sprintf("%s cannot log in: the authentication plugin %s is not active", who, l.Plugin)
}
