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
	// MaxNames is how many names a message lists. One more is read, to detect that there are others.
	MaxNames = 5
	// DiagnosticTimeout limits each diagnostic query. Listing 100,000 tables takes a second.
	DiagnosticTimeout = 10 * time.Second
)

// Hazard is something that breaks no guarantee now but will cause trouble later.
type Hazard int

// The hazards.
const (
	TablesWithoutKey Hazard = iota
	NonTransactionalTables
	MemoryTables
	MissingDefiners
	OtherManager
	LoginsWithoutTLS
	DeprecatedLogins
	DeprecatedSemiSync
)

// ServerIDs is the result of comparing server IDs.
type ServerIDs struct {
	Own        string
	SharedWith string // describes a source or replica that has the same ID, if any
	// Unlisted is the UUID of an acknowledging replica that the server does not list. Either it shares
	// its ID with another replica, or it is just connecting or disconnecting.
	Unlisted string
}

// Comparison is the SQL for comparing data, as far as it depends on the flavor.
type Comparison struct {
	Begin     string // sets up the session
	ShowAll   string // makes the session see what the server's settings hide
	ShareLock string // the clause that makes a SELECT lock its rows

	Tables  string // name and engine of the comparable tables of a schema
	Objects string // kind and name of the tables and routines of a schema, which is passed twice
	// Indexes lists the columns of a table's usable indexes, best index first: index, column, position,
	// and whether the column is indexed in full and never NULL.
	Indexes string

	// Accounts are queries for a user, a host, and something that defines that account.
	Accounts []string
	// DynamicPrivileges is another such query, or "" if the server has no dynamic privileges.
	DynamicPrivileges string
}

// LocalHosts lists, for an SQL IN, the hosts of accounts that log in from the server's own host.
const LocalHosts = "('localhost', '127.0.0.1', '::1')"
