// This file finds the statements that carry rows of MEMORY tables, which a backup does not have, into durable tables.

package replay

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"ha/mysqlctl/binlog/summary"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
)

// MemoryLoss is a transaction that makes a durable table depend on rows that a MEMORY table may have had at the backup.
type MemoryLoss struct {
	GTID   string `json:"gtid"`
	Memory string `json:"memory_table"`
	Table  string `json:"table"`
}

// String explains the loss.
func (l MemoryLoss) String() string {
	if l.Table == l.Memory {
		return fmt.Sprintf("%s converts the MEMORY table %s, whose rows are not in the backup", l.GTID, l.Memory)
	}
	return fmt.Sprintf("%s changes %s by reading the MEMORY table %s, whose rows are not in the backup", l.GTID, l.Table, l.Memory)
}

// MemoryLosses returns the first loss of each table in a replay from the backup's set have to want. Call it before Apply.
func (s *Replayer) MemoryLosses(ctx context.Context, have, want gtid.Set) ([]MemoryLoss, error) {
	rows, err := s.applier.Querier().Text(ctx, memtable.SelectAll)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	folding, err := s.applier.Querier().Text(ctx, "SELECT @@lower_case_table_names")
	if err != nil {
		return nil, err
	}
	m := memoryTracker{incomplete: map[string]bool{}, foldsCase: folding[0][0] != "0"}
	for _, v := range rows {
		m.incomplete[m.name(summary.Change{Schema: v[0], Table: v[1]})] = true
	}
	seen := have
	for _, log := range s.logs() {
		if seen.Contains(want) { // the server's own relay logs follow, which may be encrypted
			break
		}
		err := ScanLog(ctx, log, func(t summary.Transaction) bool {
			if id, err := gtid.Parse(t.GTID); err != nil || !seen.Contains(id) {
				seen = seen.Union(id)
				for _, f := range t.Flows {
					m.follow(t.GTID, f)
				}
			}
			return true
		})
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", filepath.Base(log), err)
		}
	}
	return m.losses, nil
}

// memoryTracker follows the MEMORY tables through a log.
type memoryTracker struct {
	incomplete map[string]bool // for each MEMORY table, whether it may lack rows
	foldsCase  bool
	losses     []MemoryLoss
}

func (m *memoryTracker) name(c summary.Change) string {
	if m.foldsCase {
		return strings.ToLower(c.Schema + "." + c.Table)
	}
	return c.Schema + "." + c.Table
}

// follow takes the next statement, which belongs to the transaction id.
func (m *memoryTracker) follow(id string, f summary.Flow) {
	source := slices.IndexFunc(f.Reads, func(c summary.Change) bool { return m.incomplete[m.name(c)] })
	for i, c := range f.Changes {
		name := m.name(c)
		incomplete, inMemory := m.incomplete[name]
		switch {
		case c.NewName:
			m.rename(m.name(f.Changes[i-1]), name)
		case c.Kind == summary.Drop && c.Table == "":
			maps.DeleteFunc(m.incomplete, func(table string, _ bool) bool { return strings.HasPrefix(table, name) })
		case c.Kind == summary.Drop && f.Changes[0].Kind != summary.Alter: // not a partition
			delete(m.incomplete, name)
		case f.Empties && inMemory:
			m.incomplete[name] = false
		case f.Engine == "MEMORY", f.Engine == "HEAP":
			m.incomplete[name] = incomplete || source >= 0
		case f.Engine != "" && c.Kind == summary.Alter:
			delete(m.incomplete, name)
			if incomplete {
				m.lose(MemoryLoss{id, name, name})
			}
		case source >= 0 && inMemory:
			m.incomplete[name] = true
		case source >= 0:
			m.lose(MemoryLoss{id, m.name(f.Reads[source]), name})
		}
	}
}

func (m *memoryTracker) rename(from, to string) {
	if incomplete, inMemory := m.incomplete[from]; inMemory {
		delete(m.incomplete, from)
		m.incomplete[to] = incomplete
	}
}

func (m *memoryTracker) lose(l MemoryLoss) {
	if !slices.ContainsFunc(m.losses, func(known MemoryLoss) bool { return known.Table == l.Table }) {
		m.losses = append(m.losses, l)
	}
}
