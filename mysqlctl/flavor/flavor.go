// Package flavor holds everything that depends on the kind and version of a database server:
// statements, variable names, error numbers and version checks.
//
// [Flavor] is the interface. Each subject has a file with its part of the interface and the types
// of its results, and a file mysql_SUBJECT.go with the implementation for MySQL. Package mariadb
// implements the interface for MariaDB, and package detect chooses between the two.
//
// A method that returns a statement leaves it to the caller to run it, because the caller decides
// whether it may be killed at a deadline. A method that reads takes a [Querier] and returns typed
// results. A flavor that lacks a capability reports that through [Server.Has] or [ErrUnsupported].
//
// A few functions are needed where the flavor is not known, and so cover all flavors:
// [SessionSetup], [Classify], [EffectOf] and those that return a [Cause].
package flavor

import (
	"context"
	"errors"
)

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

// MySQL returns the flavor for a MySQL version such as "9.7.4-2" or "8.0.36-log". It knows nothing
// about loaded plugins: use [InspectMySQL] for a server that the agent manages.
func MySQL(version string) (Flavor, error) {
	d, err := dialectOf(version)
	if err != nil {
		return nil, err
	}
	return newMySQL(d), nil
}

// Default returns the flavor to assume until a server has been inspected: MySQL 8.4 without plugins.
func Default() Flavor {
	return newMySQL(dialect{major: 8, minor: 4, source: "source", replica: "replica"})
}

// InspectMySQL identifies a running MySQL server and its plugins. watched names extra variables that every
// [Status] should include, if the server has them.
func InspectMySQL(ctx context.Context, q Querier, watched []string) (Info, error) {
	var info Info
	if err := q.One(ctx, []any{&info.Version, &info.UUID}, "SELECT @@version, @@server_uuid"); err != nil {
		return info, err
	}
	d, err := dialectOf(info.Version)
	if err == nil {
		d, err = d.inspect(ctx, q, watched)
	}
	if err != nil {
		return info, err
	}
	info.Flavor = newMySQL(d)
	return info, nil
}
