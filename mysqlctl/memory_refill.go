package mysqlctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/coded"
	"ha/mysqlctl/compare"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// A server that starts finds its MEMORY tables empty. On a replica that is a difference
// from the primary: changes of rows that are not there cannot be applied. So it gets the
// primary's rows while it starts, where it may still write: before it listens, and without
// the binary log. They are newer than all else that it has, so its applier leaves these
// tables out until it is where the rows were read, and stops exactly there.
//
// What is to be left out, and until when, is in a file in the data directory: it has to be
// known to the next agent, too.

// Refill is what MEMORY tables hold, as [Server.MemoryRows] has read it on a primary.
type Refill struct {
	At     gtid.Set      `json:"at"` // what the primary had executed
	Tables []MemoryTable `json:"tables"`
	// Why there are no rows. The tables stay empty then, and are left out.
	Why string `json:"why,omitempty"`
}

// MemoryTable is a table, and the statements that make it anew. Without any it is only
// left out.
type MemoryTable struct {
	Schema     string   `json:"schema"`
	Name       string   `json:"name"`
	Rows       int64    `json:"rows"`
	Gone       bool     `json:"gone,omitempty"` // the primary has none of this name
	Statements []string `json:"statements,omitempty"`
}

func (t MemoryTable) quoted() string {
	return compare.QuoteName(t.Schema) + "." + compare.QuoteName(t.Name)
}

// refillFile is in the data directory.
const refillFile = "ha.refill"

// refillNote says which tables the applier leaves out. It is gone when there are none.
type refillNote struct {
	PID    int           `json:"pid"` // the mysqld that has the rows; 0: it was being started
	At     gtid.Set      `json:"at"`  // up to there
	Tables []MemoryTable `json:"tables"`
	Why    string        `json:"why,omitempty"` // they have no rows: until they are refilled
}

func (n refillNote) names() string {
	var names []string
	for _, t := range n.Tables {
		names = append(names, t.Schema+"."+t.Name)
	}
	return strings.Join(names, ", ")
}

// CodeNotRefilled is the problem that a restart has emptied tables, and that they are empty still.
const CodeNotRefilled = coded.CodeNotRefilled

// MemoryTables lists this server's MEMORY tables. It opens none, and mysqld need not run.
func (s *dataFiles) MemoryTables() ([]MemoryTable, error) {
	var found []MemoryTable
	err := s.otherTables(func(_ string, t tableFile) error {
		m := MemoryTable{Schema: t.Object.Schema, Name: t.Object.Name}
		if t.Object.Engine == "MEMORY" && !slices.ContainsFunc(found, func(o MemoryTable) bool { return o.quoted() == m.quoted() }) {
			found = append(found, m)
		}
		return nil
	})
	return found, err
}

// RefillNext has the next Start put these rows into the MEMORY tables; nil: it leaves them
// as mysqld finds them.
func (s *tableData) RefillNext(r *Refill) { s.refill.Store(r) }

// statementEnd ends a statement of an init file: a trigger has semicolons of its own. mysqld
// knows no other word for it there.
const statementEnd = "$$"

// refillStatements are the last in the init file, for the server's own may fill these tables, too.
func refillStatements(r *Refill) string {
	if r == nil || r.Why != "" || len(r.Tables) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("DELIMITER " + statementEnd + "\n")
	for _, statement := range []string{flavor.SessionSetup(true), "SET SESSION sql_log_bin = 0, max_heap_table_size = DEFAULT, foreign_key_checks = 0, sql_mode = " + flavor.Quote(refillMode)} {
		b.WriteString(statement + statementEnd + "\n")
	}
	for _, t := range r.Tables {
		b.WriteString("DROP TABLE IF EXISTS " + t.quoted() + statementEnd + "\n")
		for _, statement := range t.Statements {
			b.WriteString(statement + statementEnd + "\n")
		}
	}
	b.WriteString("DELIMITER ;\n")
	return b.String()
}

// refillMode takes rows as they are, also those that a stricter mode would refuse today.
const refillMode = "ANSI_QUOTES,NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES"

// noteRefill notes before a start what that puts into which tables.
func (s *dataFiles) noteRefill(r *Refill) error {
	if r == nil || len(r.Tables) == 0 {
		return s.forgetRefill()
	}
	n := refillNote{At: r.At, Why: r.Why}
	for _, t := range r.Tables {
		n.Tables = append(n.Tables, MemoryTable{Schema: t.Schema, Name: t.Name})
	}
	return s.writeRefill(n)
}

func (s *dataFiles) writeRefill(n refillNote) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	path := filepath.Join(s.cfg.DataDir, refillFile)
	return errors.Join(os.WriteFile(path+".new", text, 0o640), os.Rename(path+".new", path)) //nolint:gosec // for mysqld's user, and no secret
}

func (s *dataFiles) forgetRefill() error {
	if err := os.Remove(filepath.Join(s.cfg.DataDir, refillFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// checkRefill sees after the start whether the rows are there: mysqld goes on without the
// rest of its init file where a statement fails.
func (s *tableData) checkRefill(ctx context.Context, r *Refill) error {
	n, ok := s.files.refilled()
	if r == nil || !ok {
		return nil
	}
	n.PID, n.Why = s.proc.PID(), r.Why
	for _, t := range r.Tables {
		if t.Gone || n.Why != "" {
			continue
		}
		var rows int64
		err := s.conn.readOne(ctx, []any{&rows}, "SELECT COUNT(*) FROM "+t.quoted())
		if err == nil && rows != t.Rows {
			err = fmt.Errorf("%d of %d rows are there", rows, t.Rows)
		}
		if err != nil {
			n.Why = fmt.Sprintf("%s.%s: %v: see mysqld's error log", t.Schema, t.Name, err)
		}
	}
	if n.Why == "" {
		s.log.Info("MEMORY tables refilled from the primary", "tables", n.names(), "at", n.At)
	}
	return s.files.writeRefill(n)
}

// refilled returns the note, if there are tables to be left out.
func (s *dataFiles) refilled() (refillNote, bool) {
	var n refillNote
	text, err := os.ReadFile(filepath.Join(s.cfg.DataDir, refillFile))
	if err != nil || json.Unmarshal(text, &n) != nil || len(n.Tables) == 0 {
		return n, false
	}
	if n.Why == "" && n.PID != s.proc.PID() {
		n.Why = "mysqld was started without its agent"
	}
	return n, true
}

// Unfilled says why MEMORY tables that a restart has emptied are empty still; "": there
// are none.
func (s *dataFiles) Unfilled() string {
	n, ok := s.refilled()
	if !ok || !s.proc.Alive() {
		return ""
	}
	return n.Why
}

// SayEmptied has the replicas of this writable primary empty the tables that a restart has
// emptied here: the first to open one logs that. They are as they are from then on.
func (s *tableData) SayEmptied(ctx context.Context) error {
	n, ok := s.files.refilled()
	if !ok {
		return nil
	}
	for _, t := range n.Tables {
		if err := s.conn.commit(ctx, "SELECT 1 FROM "+t.quoted()+" LIMIT 0"); err != nil && !flavor.Is(err, flavor.NoSuchTable) {
			return fmt.Errorf("open %s: %w", t.quoted(), err)
		}
	}
	return s.files.forgetRefill()
}

// startApplier starts the applier. It leaves out the MEMORY tables that have no rows, or
// newer ones: then it stops where these were read, and is to be started once more.
func (s *replicaRole) startApplier(ctx context.Context) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	if err := s.removeLoadFile(ctx, fl); err != nil {
		return err
	}
	n, ok := s.files.refilled()
	if !ok {
		return s.conn.exec(ctx, fl.StartReplica(flavor.ApplierThread))
	}
	pos, err := s.Position(ctx)
	if err != nil {
		return err
	}
	if n.Why == "" && pos.Executed.Contains(n.At) {
		if err := s.conn.exec(ctx, fl.IgnoreTables(nil)); err != nil {
			return fmt.Errorf("apply MEMORY tables again: %w", err)
		}
		if err := s.files.forgetRefill(); err != nil {
			return err
		}
		return s.conn.exec(ctx, fl.StartReplica(flavor.ApplierThread))
	}
	var quoted []string
	for _, t := range n.Tables {
		quoted = append(quoted, t.quoted())
	}
	if err := s.conn.exec(ctx, fl.IgnoreTables(quoted)); err != nil {
		return fmt.Errorf("leave out MEMORY tables: %w", err)
	}
	if n.Why == "" {
		return s.conn.exec(ctx, fl.StartApplierUntil(n.At))
	}
	return s.conn.exec(ctx, fl.StartReplica(flavor.ApplierThread))
}

// passBound is how long passRefill waits.
const passBound = 2 * time.Second

// passRefill sees a replica that is near its primary past the place up to which it leaves
// out MEMORY tables, so that nobody finds its applier stopped there. One that takes longer
// is started again by whoever sees it stand.
func (s *replicaRole) passRefill(ctx context.Context) error {
	for end := time.Now().Add(passBound); time.Now().Before(end); {
		if n, ok := s.files.refilled(); !ok || n.Why != "" {
			return nil
		}
		a, err := s.applier(ctx)
		if err != nil || a.Error.Number != 0 {
			return err
		}
		if a.Running == 0 {
			return s.startApplier(ctx)
		}
		if !sleep(ctx, drainSlice/10) {
			return ctx.Err()
		}
	}
	return nil
}

// refillProblems is what status says of it.
func (s *dataFiles) refillProblems(r *ReplicaStatus) []Problem {
	n, ok := s.refilled()
	if r == nil || !ok || n.Why == "" {
		return nil
	}
	return []Problem{{CodeNotRefilled, "a restart emptied MEMORY tables, which have not got the primary's rows yet and are not replicated meanwhile: " +
		n.names() + " (" + n.Why + ")"}}
}

// fitting leaves out tables in schemas that this server does not have yet: they are made by
// what it has yet to apply, with all rows.
func (s *tableData) fitting(r *Refill) (*Refill, error) {
	if r == nil {
		return nil, nil
	}
	uuid, err := s.files.ServerUUIDOnDisk()
	if err != nil || uuid == "" { // a copy lacks the directories of schemas without InnoDB tables
		return r, err
	}
	own, err := s.files.MemoryTables()
	if err != nil {
		return nil, err
	}
	out := *r
	out.Tables = slices.DeleteFunc(slices.Clone(r.Tables), func(t MemoryTable) bool {
		if slices.ContainsFunc(own, func(o MemoryTable) bool { return o.Schema == t.Schema }) {
			return false
		}
		_, err := os.Stat(filepath.Join(s.cfg.DataDir, t.Schema)) // of another form if its name has special signs
		return err != nil
	})
	return &out, nil
}
