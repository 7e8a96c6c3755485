// Package mysql implements [flavor.Flavor] for MySQL and Percona Server. Each file implements the part of the
// interface that the file of the same name in package flavor declares. Start at dialect.go, which has the names that
// differ between versions.
package mysql

import (
	"context"
	"slices"
	"strings"

	"ha/mysqlctl/flavor"
)

// mysqlFlavor implements [flavor.Flavor] for MySQL and Percona Server, from 5.7 on.
type mysqlFlavor struct {
	serverPart
	monitorPart
	gtidsPart
	replicationPart
	applierPart
	semiSyncPart
	readOnlyPart
	sessionsPart
	catalogPart
	accountsPart
	cloningPart
	binlogPart
	diagnosticsPart
	externalPart
	memoryPart
}

// ForVersion returns the flavor for a MySQL version such as "9.7.4-2" or "8.0.36-log". It knows nothing
// about loaded plugins: use [Inspect] for a server that the agent manages.
func ForVersion(version string) (flavor.Flavor, error) {
	d, err := dialectOf(version)
	if err != nil {
		return nil, err
	}
	return newMySQL(d), nil
}

// Default returns the flavor to assume until a server has been inspected: MySQL 8.4 without plugins.
func Default() flavor.Flavor {
	return newMySQL(dialect{major: 8, minor: 4, source: "source", replica: "replica"})
}

// Inspect identifies a running MySQL server and its plugins. watched names extra variables that every
// [flavor.Status] should include, if the server has them.
func Inspect(ctx context.Context, q flavor.Querier, watched []string) (flavor.Info, error) {
	var info flavor.Info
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

func newMySQL(d dialect) flavor.Flavor {
	return &mysqlFlavor{
		serverPart{d}, monitorPart{d}, gtidsPart{}, replicationPart{d}, applierPart{d}, semiSyncPart{d}, readOnlyPart{},
		sessionsPart{}, catalogPart{d}, accountsPart{d}, cloningPart{}, binlogPart{d}, diagnosticsPart{d}, externalPart{d}, memoryPart{},
	}
}

// inspect returns the dialect with the variables and plugins of a running server.
func (d dialect) inspect(ctx context.Context, q flavor.Querier, watched []string) (dialect, error) {
	names := slices.Concat([]string{"read_only", "super_read_only", autoPurge, expireSeconds, expireDays}, watched)
	rows, err := q.Text(ctx, "SELECT VARIABLE_NAME, VARIABLE_VALUE FROM performance_schema.global_variables WHERE VARIABLE_NAME IN ('"+
		strings.Join(names, "', '")+"') OR VARIABLE_NAME LIKE 'rpl_semi_sync%'")
	if err != nil {
		return d, err
	}
	d.variables = make(map[string]bool)
	for _, v := range rows {
		d.variables[strings.ToLower(v[0])] = v[1] == "ON" || v[1] == "OFF"
	}
	plugins, err := flavor.Column[string](ctx,
		q, "SELECT PLUGIN_NAME FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE' AND PLUGIN_LIBRARY IS NOT NULL")
	for _, name := range plugins {
		d.sourcePlugin = d.sourcePlugin || strings.HasPrefix(name, "rpl_semi_sync_"+d.source)
		d.replicaPlugin = d.replicaPlugin || strings.HasPrefix(name, "rpl_semi_sync_"+d.replica)
		d.clonePlugin = d.clonePlugin || name == "clone"
	}
	return d, err
}

func (d dialect) selectVariables() string { return flavor.SelectVariables(d.variables) }

func (d dialect) globals(sets map[string][]flavor.Row) map[string]string {
	return flavor.Globals(sets, d.variables)
}
