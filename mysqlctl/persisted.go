// This file removes SET PERSIST values that would override ha's settings, and persists super_read_only.

package mysqlctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/mysqlctl/datadir"
)

// guarded lists the variables that must not be set in mysqld-auto.cnf. A persisted value overrides the
// command line, so it could, for example, make the server writable at startup.
var guarded = []string{
	"read_only", "super_read_only", "skip_replica_start", "skip_slave_start", "gtid_mode", "enforce_gtid_consistency",
	"rpl_semi_sync", "sync_binlog", "innodb_flush_log_at_trx_commit", "relay_log_recovery", "sync_relay_log",
	"log_replica_updates", "log_slave_updates", "bind_address", "port", "offline_mode",
	"binlog_expire_logs_auto_purge", "transaction_read_only", "binlog_format", "replica_net_timeout", "slave_net_timeout", "performance_schema",
}

// harmless lists the persisted values that may stay in mysqld-auto.cnf because ha sets the same values.
// super_read_only is not listed: a value from SET PERSIST applies before the init file can create ha's
// account. See [datadir.PersistReadOnly].
var harmless = map[string]string{
	"read_only": "ON", "gtid_mode": "ON", "enforce_gtid_consistency": "ON", "sync_binlog": "1", "innodb_flush_log_at_trx_commit": "1",
	"sync_relay_log": "1", "log_replica_updates": "ON", "transaction_read_only": "OFF", "binlog_format": "ROW", "performance_schema": "ON",
}

// resetGuardedPersisted removes the variables that ha sets from mysqld-auto.cnf, as RESET PERSIST
// does, and keeps a backup of the file next to it.
func (s *Files) resetGuardedPersisted() {
	names := s.persisted(true)
	if len(names) > 0 {
		s.log.Warn("removed persisted variables from mysqld-auto.cnf, because they would override ha's settings",
			"variables", strings.Join(names, ", "), "before", datadir.PersistedFile+".before-ha")
	}
}

// persisted returns the variables in mysqld-auto.cnf that would override ha's settings. If out is
// true, it also removes them from the file.
func (s *Files) persisted(out bool) []string {
	name := filepath.Join(s.cfg.DataDir, datadir.PersistedFile)
	text, err := os.ReadFile(name)
	if err != nil {
		return nil
	}
	all, err := datadir.ParsePersisted(text)
	if err != nil {
		return nil // mysqld reports a damaged file
	}
	readOnly := all.RemoveStartReadOnly()
	found := withoutGuarded(all)
	if !out || len(found) == 0 {
		return found
	}
	if readOnly {
		all.AddStartReadOnly()
	}
	changed, err := json.Marshal(all)
	if err == nil {
		err = datadir.ReplacePersisted(name, text, changed)
	}
	if err != nil {
		s.log.Warn("mysqld-auto.cnf is ignored", "why", fmt.Sprintf("it sets %s and cannot be edited: %v", strings.Join(found, ", "), err))
		return nil
	}
	return found
}

// withoutGuarded removes the variables that would override ha's settings from a parsed mysqld-auto.cnf,
// at any nesting level, and returns their names.
func withoutGuarded(m map[string]any) (names []string) {
	for name, v := range m {
		value, plain := v.(string)
		inner, object := v.(map[string]any)
		if object {
			if value, plain = inner["Value"].(string); !plain {
				names = append(names, withoutGuarded(inner)...)
				continue
			}
		}
		if plain && (slices.Contains(guarded, name) || strings.HasPrefix(name, "rpl_semi_sync")) && !strings.EqualFold(value, harmless[name]) {
			names = append(names, name)
			delete(m, name)
		}
	}
	slices.Sort(names)
	return names
}

// StartsReadOnly reports whether a server would start read-only without ha, because its my.cnf or the
// operator's own persisted variables set variable, the result of [ReadOnlyVariable].
func StartsReadOnly(ctx context.Context, c Config, variable string) (bool, error) {
	userOpts, err := configured(ctx, c)
	if err != nil {
		return false, err
	}
	closed := userOpts.Has(variable) && datadir.SameValue(userOpts.Value(variable), "ON")
	for _, name := range []string{datadir.PersistedFile + ".before-ha", datadir.PersistedFile} {
		text, err := os.ReadFile(filepath.Join(c.DataDir, name))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		var all datadir.PersistedVariables
		if err == nil {
			all, err = datadir.ParsePersisted(text)
		}
		if err != nil {
			return false, fmt.Errorf("%s: %w", name, err)
		}
		all.RemoveStartReadOnly()
		if value, ok := datadir.PersistedValue(all, variable); ok {
			closed = datadir.SameValue(value, "ON")
		}
		break
	}
	return closed, nil
}

// persistReadOnly sets super_read_only in mysqld-auto.cnf. A failure is only logged, because a full
// disk must not keep a server from starting.
func (s *Files) persistReadOnly(dataDir string) {
	if err := datadir.PersistReadOnly(dataDir); err != nil {
		s.log.Warn("super_read_only is not persisted: mysqld would be writable if it were started without the agent", "err", err)
	}
}
