package flavor

import (
	"context"
	"fmt"
)

// Accounts manages the MySQL accounts that ha needs. The agent's account has the host 'localhost', and all
// other accounts have the host '%'.
//
// The cluster's accounts must work whatever rules a server has for its users. So they name their
// authentication plugin, because the default may be gone in the next version, and they set their own
// limits, which would otherwise come from default_password_lifetime and max_user_connections.
type Accounts interface {
	// AuthPlugin returns the authentication plugin for which Login.Hash must be computed.
	AuthPlugin() string
	// RootBySocket returns the statements after which only osUser, a user of the operating system, can log in as
	// root, and needs no password.
	RootBySocket(osUser string) (string, error)
	// AgentAccount returns the statements that create or repair the agent's account, one line each.
	// extra are further grants, such as "ALL ON app.*".
	AgentAccount(l Login, extra []string) []string
	// DropAgentAccount returns the statements that undo AgentAccount.
	DropAgentAccount(user string) string
	// ReplicationAccount returns the statements that create or repair a replica's account.
	ReplicationAccount(l Login, requireTLS bool) []string
	// ReplicationPrivileges returns the privileges that a replication account needs, by name and as GRANT clauses.
	ReplicationPrivileges() (privileges, grants []string)
	// SetPassword returns the statement that creates an account or changes its password.
	SetPassword(Login, AccountOptions) string
	// UserAccount returns the statements that create an account of the operator's, or set its password.
	UserAccount(l Login, host string) []string
	// SetLocked returns the statement that locks or unlocks an account.
	SetLocked(user string, locked bool) string
	// Account reports whether an account exists and whether it is locked.
	Account(ctx context.Context, q Querier, user string) (exists, locked bool, err error)
	// Unlimited reports whether an existing account is exempt from the server's resource limits and password expiry.
	Unlimited(ctx context.Context, q Querier, user string) (bool, error)
	// ReplicationAccounts returns the names of the members' replication accounts that match a filter.
	ReplicationAccounts(ctx context.Context, q Querier, filter AccountFilter) ([]string, error)
	// HasUserAccounts reports whether root has a password, or an account exists that was created neither by
	// MySQL's initialization nor by ha. It ignores the users at localhost in except, which must include the agent's.
	HasUserAccounts(ctx context.Context, q Querier, except ...string) (bool, error)
	// LockedOutAccounts returns the unlocked accounts whose authentication plugin is not active, grouped by plugin.
	LockedOutAccounts(ctx context.Context, q Querier) ([]LockedOut, error)
	// PluginUsers maps each authentication plugin that is in use to one user@host that uses it.
	PluginUsers(ctx context.Context, q Querier) (map[string]string, error)
	// HasTLS reports whether the server has a certificate.
	HasTLS(ctx context.Context, q Querier) (bool, error)
}

// ReplicationUserPrefix is the prefix of the user name of each member's replication account.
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
	Unlimited  bool // exempt the account from the server's resource limits and password expiry
}

// AccountFilter selects replication accounts.
type AccountFilter int

// These are the values of AccountFilter.
const (
	AllAccounts AccountFilter = iota
	// LockedAccounts selects the locked accounts, sorted by name.
	LockedAccounts
	// UsableAccounts selects, sorted by name, the accounts that are unlocked, exempt from resource limits, and
	// have all the privileges for replication.
	UsableAccounts
	AccountsWithTLS
	AccountsWithoutTLS
)

// LockedOut is a group of accounts that cannot log in because their authentication plugin is not
// active, like those with mysql_native_password on MySQL 8.4.
type LockedOut struct {
	Plugin   string
	Accounts int
	Example  string // one of the accounts, as user@host
}

func (l LockedOut) String() string {
	who := "account " + l.Example
	if l.Accounts > 1 {
		who = fmt.Sprintf("%d accounts (%s, ...)", l.Accounts, l.Example)
	}
	return fmt.Sprintf("%s cannot log in: the authentication plugin %s is not active", who, l.Plugin)
}
