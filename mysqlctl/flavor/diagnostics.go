package flavor

import (
	"context"
	"time"
)

// Diagnostics looks for problems in a server's data and setup.
type Diagnostics interface {
	// FindHazard returns the names of the first few objects that have a hazard, and an explanation. It
	// returns no names if the hazard does not apply to this server.
	FindHazard(ctx context.Context, q Querier, h Hazard) (names []string, explanation string, err error)
	// ExternalReaders returns the first few accounts outside the cluster that read the binary log.
	ExternalReaders(ctx context.Context, q Querier) ([]string, error)
	// UnreadableTablespaces returns the first few tablespaces whose file is missing or cannot be decrypted.
	UnreadableTablespaces(ctx context.Context, q Querier) ([]string, error)
	// CertificateExpiry returns when the server's certificate expires, or the zero time if it has none.
	CertificateExpiry(ctx context.Context, q Querier) (time.Time, error)
	// ServerIDs compares the server's ID with those of its source and replicas.
	ServerIDs(ctx context.Context, q Querier) (ServerIDs, error)
	// Comparison returns the SQL for comparing data with another server.
	Comparison() Comparison
}

const (
	// MaxNames is the most object names that a diagnostic message lists. Queries fetch one extra name, to
	// detect that the list is incomplete.
	MaxNames = 5
	// DiagnosticTimeout limits each diagnostic query. Listing 100,000 tables takes a second.
	DiagnosticTimeout = 10 * time.Second
)

// Hazard is a kind of problem in a server's data or setup that is harmless now but may cause trouble later.
type Hazard int

// These are the hazards that FindHazard can look for.
const (
	TablesWithoutKey Hazard = iota
	NonTransactionalTables
	MemoryTables
	MissingDefiners
	OtherManager
	LoginsWithoutTLS
	DeprecatedLogins
	DeprecatedSemiSync
	SeveralDomains    // the binary log has GTIDs of more than one domain
	IgnoresReadOnly   // accounts that can write to a read-only server
	UnloggedTables    // tables whose changes may be missing from the binary log
	BinlogInEngine    // the binary log is kept by a storage engine, without semi-sync
	UnloggedSequences // tables that advance a sequence without logging it
	NotUpgraded       // the system tables are those of an older series
)

// ServerIDs is the result of comparing server IDs.
type ServerIDs struct {
	Own        string
	SharedWith string // describes a source or replica that has the same ID, if any
	// Unlisted is the UUID of a semi-sync replica that is missing from SHOW REPLICAS. Either the replica
	// shares its server_id with another replica, or it is just connecting or disconnecting.
	Unlisted string
}

// Comparison holds the flavor-specific SQL for comparing the data of two servers.
type Comparison struct {
	Begin     string // the statement that sets up the session
	ShowAll   string // the statement that makes hidden details, such as invisible primary keys, visible to the session
	ShareLock string // the clause that makes a SELECT lock its rows

	Tables  string // the query for the name, engine and TABLE_TYPE of each comparable table in a schema
	Objects string // the query for the kind and name of each table and routine; it takes the schema name twice
	// Changing is the query for the schemas in which a table is being created or altered. It is empty if the
	// server lists a table only after its CREATE has been committed.
	Changing string
	// Period is the query for a system-versioned table's columns ROW START and ROW END. Each row has the column and
	// which of the two it is. It returns no rows if the table has the implicit columns row_start and row_end.
	Period string
	// Indexes is the query for the columns of a table's usable indexes, best index first. Each row has the index,
	// the column, its position, and whether the column is NOT NULL and indexed without a prefix length.
	Indexes string

	// Accounts are queries whose rows hold a user, a host, and some attributes or privileges of that account.
	Accounts []string
	// DynamicPrivileges is the query for each account's dynamic privileges, or "" if the server has none.
	DynamicPrivileges string
	// OwnAccounts are the local accounts and roles that each server creates for itself, besides root and the agent's account.
	OwnAccounts []string
}

// LocalHosts is a list for SQL's IN operator, with the host names of accounts that log in locally.
const LocalHosts = "('localhost', '127.0.0.1', '::1')"
