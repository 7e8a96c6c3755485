// Package mariadb implements [flavor.Flavor] for MariaDB 10.11 and later. Each file implements the part of
// the interface that the file of the same name in package flavor declares.
//
// MariaDB has no server_uuid. The server_id takes its place, in the form of [gtid.ServerIDUUID], and
// gtid_binlog_state takes the place of gtid_executed. Unlike gtid_executed, it includes the commits that are
// waiting for an acknowledgement.
//
// Start at mariadb.go. MariaDB's statements, required options and the workarounds within a single step are here. Longer
// procedures that only MariaDB needs, such as keeping its relay log, are in mysqlctl.
package mariadb

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

type mariaDB struct {
	server
	monitor
	gtids
	replication
	applier
	relayLog
	semiSync
	readOnly
	sessions
	catalogs
	accounts
	cloning
	memory
	flavor.Binlog
	flavor.Diagnostics
	flavor.External
}

// release describes one version of MariaDB.
type release struct {
	major, minor, patch int
	// variables are the global variables that each status query reads. The value is true for boolean
	// variables. It is set for a running server only.
	variables map[string]bool
}

func (r release) atLeast(major, minor, patch int) bool {
	return slices.Compare([]int{r.major, r.minor, r.patch}, []int{major, minor, patch}) >= 0
}

// Matches reports whether a server version is one of MariaDB.
func Matches(version string) bool { return strings.Contains(strings.ToLower(version), "mariadb") }

func releaseOf(version string) (r release, err error) {
	number := flavor.VersionNumber(strings.TrimPrefix(version, "5.5.5-")) // the prefix is for old clients
	if _, err := fmt.Sscanf(number, "%d.%d.%d", &r.major, &r.minor, &r.patch); err != nil {
		return r, fmt.Errorf("%w: %q", flavor.ErrUnsupported, version)
	}
	if !r.atLeast(10, 11, 0) {
		return r, fmt.Errorf("%w: MariaDB %s is older than 10.11", flavor.ErrUnsupported, number)
	}
	return r, nil
}

// ForVersion returns the flavor for a version such as "10.11.14-MariaDB-0+deb12u2".
func ForVersion(version string) (flavor.Flavor, error) {
	r, err := releaseOf(version)
	if err != nil {
		return nil, err
	}
	return r.flavor(), nil
}

// Default returns the flavor to assume if the version is not known: MariaDB 10.11.
func Default() flavor.Flavor { return release{major: 10, minor: 11}.flavor() }

func (r release) flavor() flavor.Flavor {
	dumps := &dumpThreads{}
	return &mariaDB{
		server: server{r}, monitor: monitor{r, dumps}, applier: applier{r}, semiSync: semiSync{r, dumps, new(atomic.Pointer[time.Time])},
		accounts: accounts{r}, Binlog: newBinlog(r), Diagnostics: newDiagnostics(r), External: newExternal(r),
	}
}

// Inspect identifies a running server. watched names extra variables that every [flavor.Status] should
// include, if the server has them.
func Inspect(ctx context.Context, q flavor.Querier, watched []string) (flavor.Info, error) {
	var info flavor.Info
	var serverID uint32
	if err := q.One(ctx, []any{&info.Version, &serverID}, "SELECT @@version, @@global.server_id"); err != nil {
		return info, err
	}
	info.UUID = gtid.ServerIDUUID(serverID)
	r, err := releaseOf(info.Version)
	if err != nil {
		return info, err
	}
	rows, err := q.Text(ctx, "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('"+strings.Join(append([]string{"read_only"}, watched...), "', '")+
		"') OR Variable_name LIKE 'rpl_semi_sync%'")
	if err != nil {
		return info, err
	}
	r.variables = make(map[string]bool)
	for _, v := range rows {
		r.variables[strings.ToLower(v[0])] = v[1] == "ON" || v[1] == "OFF"
	}
	info.Flavor = r.flavor()
	return info, nil
}

func (r release) selectVariables() string { return flavor.SelectVariables(r.variables) }
