package mysqlctl

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/ownschema"
)

// ClusterID returns the cluster ID stored in the table ha.cluster, or "" if there is none.
func (s *Tables) ClusterID(ctx context.Context) (string, error) {
	var tables int
	err := s.conn.readOne(ctx, []any{&tables}, "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'ha' AND TABLE_NAME = 'cluster'")
	if err != nil || tables == 0 {
		return "", err
	}
	var id string
	err = s.conn.readOne(ctx, []any{&id}, "SELECT id FROM ha.cluster LIMIT 1")
	if errors.Is(err, sql.ErrNoRows) {
		return "", nil
	}
	return id, err
}

// EnsureSchema creates the ha schema, with the barrier table and the cluster ID, on the writable
// primary, and records whether all data came through the binary log. If everything exists it writes
// nothing, not even a GTID. Its commits wait for acknowledgements. It returns ErrForeignCluster if the
// data belong to another cluster, and ErrReadOnly on a read-only server.
func (s *Tables) EnsureSchema(ctx context.Context, clusterID string) error {
	id, err := s.ClusterID(ctx)
	if err != nil {
		return err
	}
	if id != "" && id != clusterID {
		return fmt.Errorf("%w: %s", ErrForeignCluster, id)
	}
	var tables int
	err = s.conn.readOne(ctx,
		[]any{&tables}, "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'ha' AND TABLE_NAME IN ('cluster', 'barrier')")
	if err != nil {
		return err
	}
	const createSchema = "CREATE DATABASE IF NOT EXISTS ha"
	var statements []string
	if id == "" && (s.startedUntouched.Load() || s.untouched(ctx)) {
		statements = append(statements, createSchema,
			"CREATE TABLE IF NOT EXISTS ha."+wholeTable+" (id INT UNSIGNED NOT NULL PRIMARY KEY) ENGINE=InnoDB COMMENT='all data came through the binary log'")
	}
	if tables == 0 { // create ha.event_state first: ha.barrier without it indicates an older release (see eventRecords.legacy)
		statements = append(statements, createSchema, createEventState)
	}
	if tables < 2 {
		statements = append(statements, createSchema,
			"CREATE TABLE IF NOT EXISTS ha.barrier (id INT UNSIGNED NOT NULL PRIMARY KEY, epoch BIGINT UNSIGNED NOT NULL, "+
				"token BIGINT UNSIGNED NOT NULL, ts TIMESTAMP(6) NOT NULL) ENGINE=InnoDB",
			"CREATE TABLE IF NOT EXISTS ha.cluster (id VARCHAR(64) NOT NULL PRIMARY KEY) ENGINE=InnoDB")
	}
	for _, statement := range statements {
		if err := s.conn.commit(ctx, statement); err != nil {
			return readOnly(err)
		}
	}
	if id == "" {
		return readOnly(s.conn.commit(ctx, "INSERT INTO ha.cluster (id) VALUES (?)", clusterID))
	}
	return nil
}

// dropOwnTables returns the statement that drops ha's tables, and their schema if it is known to have nothing else.
func dropOwnTables(ctx context.Context, q flavor.Querier) string {
	var shared bool
	if err := q.One(ctx, []any{&shared}, ownschema.SelectShared); err != nil || shared {
		return ownschema.DropTables
	}
	return "DROP DATABASE IF EXISTS " + ownschema.Name
}

// readOnly wraps err in ErrReadOnly if the server refused because it is read-only.
func readOnly(err error) error {
	if flavor.Is(err, flavor.ServerReadOnly) {
		return fmt.Errorf("%w: %w", ErrReadOnly, err)
	}
	return err
}

// wholeTable names a table in the ha schema that exists only if every row and account was written
// through the binary log. In that case equal GTID sets mean equal data, and replaying all logs rebuilds a
// server completely. A table is used because its file can be seen while mysqld is stopped.
const wholeTable = "whole"

// UnloggedHistory reports whether the data belong to a cluster and may include rows that predate
// gtid_mode=ON or the first binary log. It runs no SQL.
func UnloggedHistory(dataDir string) bool {
	schema := filepath.Join(dataDir, ownschema.Name)
	if _, err := os.Stat(schema); err != nil {
		return false
	}
	_, err := os.Stat(filepath.Join(schema, wholeTable+".ibd"))
	return err != nil
}

// untouched reports whether the server is still freshly initialized: apart from ha's own objects it has
// no schemas, no accounts and no root password. All its future data will then be in the binary log.
func (s *Tables) untouched(ctx context.Context) bool {
	has, err := s.hasUserData(ctx)
	return err == nil && !has
}

// hasUserData reports whether there are objects or accounts other than the server's, ha's, and the given local users.
func (s *Tables) hasUserData(ctx context.Context, except ...string) (bool, error) {
	if !hasOnlySchemas(s.cfg.DataDir, "mysql", "sys", "performance_schema", ownschema.Name) {
		return true, nil
	}
	var shared bool
	if err := s.conn.readOne(ctx, []any{&shared}, ownschema.SelectShared); err != nil {
		_, shared = ownschema.InDataDir(s.cfg.DataDir)
	}
	if shared {
		return true, nil
	}
	return s.conn.flavor().HasUserAccounts(ctx, s.conn.read, append(except, s.cfg.Account.User)...)
}

// hasOnlySchemas reports whether a data directory can be read and has no schemas but the given ones.
func hasOnlySchemas(dir string, schemas ...string) bool {
	names, err := datadir.Contents(dir)
	return err == nil && !slices.ContainsFunc(names, func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, name))
		return err == nil && info.IsDir() && !strings.HasPrefix(name, "#") && !slices.Contains(schemas, name)
	})
}
