// Package flavor is the interface to everything that depends on the kind and version of a database server: statements,
// variable names, error numbers and capabilities. It also has the queries and parsers that MySQL and MariaDB share,
// such as the search for read locks. Package mysqlctl decides which steps run, and in which order.
//
// [Flavor] is the interface. Each subject has a file with its part of the interface and the types
// of its results. Packages mysql and mariadb implement that part in a file of the same name, and
// package detect chooses between the two.
//
// A method that returns a statement leaves it to the caller to run it, because the caller decides
// whether it may be killed at a deadline. A method that reads takes a [Querier] and returns typed
// results. A flavor that lacks a capability reports that through [Server.Has] or [ErrUnsupported].
//
// A few functions are needed where the flavor is not known, and so cover all flavors:
// [SessionSetup], [Classify], [EffectOf] and those that return a [Cause].
package flavor

import "errors"

// ErrApplier means that the replication SQL thread has failed or is not running.
var ErrApplier = errors.New("replication SQL thread stopped")

// ErrUnsupported means that the server's flavor or version lacks a capability.
var ErrUnsupported = errors.New("not supported by this server version")

// Flavor is the SQL dialect and the capabilities of one server. Values are immutable.
type Flavor interface {
	Server
	Monitor
	GTIDs
	Replication
	Applier
	RelayLog
	SemiSync
	ReadOnly
	Sessions
	ClientSessions
	Catalog
	Accounts
	Cloning
	Copies
	Binlog
	Diagnostics
	Memory
	External
}

// Info describes a running server.
type Info struct {
	Flavor  Flavor
	UUID    string
	Version string
}

// UnlimitedRecursion continues a SET statement, and lifts the limit of recursive queries on every server.
const UnlimitedRecursion = "/*!80000 , cte_max_recursion_depth = 4294967295 */ /*M! , max_recursive_iterations = 4294967295 */"

// ReadOnlyExpr is read_only as 0 or 1 on every server. From MariaDB 12 on, the variable itself is a word.
const ReadOnlyExpr = "CONCAT(@@global.read_only) NOT IN ('0', 'OFF')"

// ReadOnlyQuery returns the value of ReadOnlyExpr.
const ReadOnlyQuery = "SELECT " + ReadOnlyExpr
