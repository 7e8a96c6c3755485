package mysqlctl

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/memtable"
)

// A restart empties MEMORY tables, so a replica could no longer apply changes to their rows. The replica
// therefore refills them: it loads the primary's rows from the init file, before it listens and without
// logging them. Those rows are newer than its other data, so the applier ignores these tables until it
// reaches the position at which the rows were read, and stops exactly there.
//
// The ignored tables and that position are stored in the data directory, to survive an agent restart.

// RefillNext sets the rows that the next Start loads into the MEMORY tables; nil loads none.
func (s *Tables) RefillNext(r *memtable.Refill) { s.refill.Store(r) }

// refillScript returns the part of the init file that loads the primary's rows into the MEMORY tables. It
// comes last, because the user's init_file may fill these tables too.
func (s *Files) refillScript(fl flavor.Flavor, r *memtable.Refill) string {
	var statements []string
	if own, err := memtable.Forms(s.cfg.DataDir); err != nil || len(own) > 0 {
		statements = fl.OpenMemoryTables()
	}
	if r != nil && r.Why == "" {
		for _, t := range r.Tables {
			statements = append(append(statements, "DROP TABLE IF EXISTS "+t.Quoted()), t.Statements...)
		}
	}
	if len(statements) == 0 {
		return ""
	}
	setup := []string{flavor.SessionSetup(true),
		"SET SESSION sql_log_bin = 0, max_heap_table_size = DEFAULT, foreign_key_checks = 0, sql_mode = " + flavor.Quote(memtable.SQLMode)}
	return fl.InitScript(append(setup, statements...))
}

// checkRefill verifies the row counts of the MEMORY tables that the init file loaded. If a statement
// fails, mysqld skips the rest of the init file and starts anyway.
func (s *Tables) checkRefill(ctx context.Context, r *memtable.Refill) error {
	n, ok := s.refills.refilled()
	if r == nil || !ok {
		return nil
	}
	n.PID, n.Why = s.proc.PID(), r.Why
	for _, t := range r.Tables {
		if t.Gone || n.Why != "" {
			continue
		}
		var rows int64
		err := s.conn.readOne(ctx, []any{&rows}, "SELECT COUNT(*) FROM "+t.Quoted())
		if err == nil && rows != t.Rows {
			err = fmt.Errorf("only %d of the MEMORY table's %d rows were loaded", rows, t.Rows)
		}
		if err != nil {
			n.Why = fmt.Sprintf("%s.%s: %v: see mysqld's error log", t.Schema, t.Name, err)
		}
	}
	if n.Why == "" {
		s.log.Info("MEMORY tables refilled from the primary", "tables", n.names(), "at", n.At)
	} else if slices.ContainsFunc(n.Tables, func(t memtable.Table) bool { return strings.Contains(t.Quoted(), "@") }) { // see memtable.DecodeFileName
		rows, err := s.conn.textRows(ctx, memtable.SelectAll)
		if err != nil {
			return err
		}
		for _, v := range rows {
			if t := (memtable.Table{Schema: v[0], Name: v[1]}); !slices.Contains(n.quoted(), t.Quoted()) {
				n.Tables = append(n.Tables, t)
			}
		}
	}
	return s.refills.writeRefill(n)
}

// LogEmptiedTables logs, for each MEMORY table that a restart emptied on this primary, a statement that empties the
// table on the replicas too. Call it before the server accepts writes, while commits need no acknowledgement, and
// again afterwards: a server with the feature SuperReadOnly does nothing until it is writable.
func (s *Tables) LogEmptiedTables(ctx context.Context) error {
	fl := s.conn.flavor()
	n, ok := s.refills.refilled()
	if !ok || n.Why == "" {
		return nil
	}
	var closed bool
	if err := s.conn.readOne(ctx, []any{&closed}, flavor.ReadOnlyQuery); err != nil || closed && fl.Has(flavor.SuperReadOnly) {
		return err
	}
	for ; ; n.Tables = n.Tables[1:] {
		// Record the progress, because clients may write to a finished table before the next attempt.
		if err := s.refills.writeRefill(n); err != nil {
			return err
		}
		if err := s.logEmptied(ctx, n.Tables[0]); err != nil && !flavor.Is(err, flavor.NoSuchTable) {
			return fmt.Errorf("log that %s is empty: %w", n.Tables[0].Quoted(), err)
		}
		if len(n.Tables) == 1 {
			break
		}
	}
	return relayPolicyOf(fl).endRefill(s.refills, n)
}

// logEmptied spares a table that a refill has given the former primary's durable engine.
func (s *Tables) logEmptied(ctx context.Context, t memtable.Table) error {
	const selectDurable = `SELECT COUNT(*) > 0 FROM information_schema.TABLES
 WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND ENGINE <> 'MEMORY'`
	var durable bool
	if err := s.conn.readOne(ctx, []any{&durable}, selectDurable, t.Schema, t.Name); err != nil || durable {
		return err
	}
	return s.conn.commit(ctx, s.conn.flavor().LogEmptied(t.Quoted()))
}

// startApplier starts the applier, and makes it ignore MEMORY tables that a restart left empty. Tables that were
// reloaded from the primary are ignored until the applier reaches the position at which their rows were read.
func (s *Replica) startApplier(ctx context.Context) error {
	fl := s.conn.flavor()
	if err := s.removeLoadFile(ctx, fl); err != nil {
		return err
	}
	n, ok := s.refills.refilled()
	if !ok {
		return s.startThread(ctx, flavor.ApplierThread)
	}
	return relayPolicyOf(fl).startIgnoring(ctx, s, n)
}

// passRefillTimeout is how long to wait for the applier to catch up with the reloaded MEMORY tables.
const passRefillTimeout = 2 * time.Second

// applicableRefill returns r without the MEMORY tables whose schema this server does not have yet.
// Replication will create those tables with all their rows.
func (s *Tables) applicableRefill(r *memtable.Refill) (*memtable.Refill, error) {
	if r == nil {
		return nil, nil
	}
	uuid, err := s.files.ServerUUIDOnDisk()
	if err != nil || uuid == "" { // a fresh clone lacks the directories of schemas without InnoDB tables, so keep every table
		return r, err
	}
	own, err := s.files.MemoryTables()
	if err != nil {
		return nil, err
	}
	out := *r
	out.Tables = slices.DeleteFunc(slices.Clone(r.Tables), func(t memtable.Table) bool {
		if slices.ContainsFunc(own, func(o memtable.Table) bool { return o.Schema == t.Schema }) {
			return false
		}
		_, err := os.Stat(filepath.Join(s.cfg.DataDir, t.Schema)) // the directory name differs if the schema name has special characters
		return err != nil
	})
	return &out, nil
}
