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
)

// ClusterID returns the cluster that the data belong to, "" if none.
func (s *tableData) ClusterID(ctx context.Context) (string, error) {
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

// EnsureSchema makes the schema ha with the barrier table and the cluster id, on
// the writable primary, and notes there whether all data came through the log. It writes nothing, no GTID either, if all is there. Its
// statements wait for acknowledgements like any commit. ErrForeignCluster if the
// data name another cluster, ErrReadOnly where it cannot write.
func (s *tableData) EnsureSchema(ctx context.Context, clusterID string) error {
	id, err := s.ClusterID(ctx)
	if err != nil {
		return err
	}
	if id != "" && id != clusterID {
		return fmt.Errorf("%w: %s", ErrForeignCluster, id)
	}
	var tables int
	err = s.conn.readOne(ctx, []any{&tables}, "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'ha' AND TABLE_NAME IN ('cluster', 'barrier')")
	if err != nil {
		return err
	}
	if id == "" && (s.began.Load() || s.untouched(ctx)) {
		for _, statement := range []string{
			"CREATE DATABASE IF NOT EXISTS ha",
			"CREATE TABLE IF NOT EXISTS ha." + wholeTable + " (id INT UNSIGNED NOT NULL PRIMARY KEY) ENGINE=InnoDB COMMENT='all data came through the binary log'",
		} {
			if err := s.conn.commit(ctx, statement); err != nil {
				return readOnly(err)
			}
		}
	}
	if tables == 0 { // before ha.barrier: see eventNotes.legacy
		for _, statement := range []string{"CREATE DATABASE IF NOT EXISTS ha", createEventState} {
			if err := s.conn.commit(ctx, statement); err != nil {
				return readOnly(err)
			}
		}
	}
	if tables < 2 {
		for _, statement := range []string{
			"CREATE DATABASE IF NOT EXISTS ha",
			"CREATE TABLE IF NOT EXISTS ha.barrier (id INT UNSIGNED NOT NULL PRIMARY KEY, epoch BIGINT UNSIGNED NOT NULL, token BIGINT UNSIGNED NOT NULL, ts TIMESTAMP(6) NOT NULL) ENGINE=InnoDB",
			"CREATE TABLE IF NOT EXISTS ha.cluster (id VARCHAR(64) NOT NULL PRIMARY KEY) ENGINE=InnoDB",
		} {
			if err := s.conn.commit(ctx, statement); err != nil {
				return readOnly(err)
			}
		}
	}
	if id == "" {
		return readOnly(s.conn.commit(ctx, "INSERT INTO ha.cluster (id) VALUES (?)", clusterID))
	}
	return nil
}

// readOnly marks an error that came because the server is read-only.
func readOnly(err error) error {
	if flavor.Is(err, flavor.ServerReadOnly) {
		return fmt.Errorf("%w: %w", ErrReadOnly, err)
	}
	return err
}

// wholeTable is in schema ha where all data of the cluster came through the binary log,
// from the first row and account on: equal GTID sets mean equal data there, and a new
// server that replays all logs has all of them. It is a table, and not a row, so that it
// can be seen without a server; it travels with each copy and by replication.
const wholeTable = "whole"

// UnloggedHistory says whether data belong to a cluster, and it is not known that all of
// them came through the binary log from the beginning: rows may be older than
// gtid_mode=ON, or than the first log. No SQL.
func UnloggedHistory(dataDir string) bool {
	schema := filepath.Join(dataDir, "ha")
	if _, err := os.Stat(schema); err != nil {
		return false
	}
	_, err := os.Stat(filepath.Join(schema, wholeTable+".ibd"))
	return err != nil
}

// untouched says that there is nothing in the server but what a new one has, and ha's own:
// no schema, no account, no password of root's. What comes from now on is in the log.
func (s *tableData) untouched(ctx context.Context) bool {
	names, err := datadir.Contents(s.cfg.DataDir)
	if err != nil || slices.ContainsFunc(names, func(name string) bool {
		info, err := os.Stat(filepath.Join(s.cfg.DataDir, name))
		return err == nil && info.IsDir() && !strings.HasPrefix(name, "#") && !slices.Contains([]string{"mysql", "sys", "performance_schema", "ha"}, name)
	}) {
		return false
	}
	fl, err := s.conn.flavor()
	if err != nil {
		return false
	}
	others, err := fl.HasUserAccounts(ctx, s.conn.read, s.cfg.Account.User)
	return err == nil && !others
}
