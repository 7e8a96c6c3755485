package mysqlctl

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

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
