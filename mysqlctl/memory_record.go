// This file maintains ha.refill, the record of the MEMORY tables that the applier must ignore.

package mysqlctl

import (
	"path/filepath"
	"strings"
	"sync/atomic"

	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
)

// refillRecord is the content of statefile.Refill. The file is removed when the applier has no MEMORY tables to ignore.
type refillRecord struct {
	PID    int              `json:"pid"` // the mysqld process that loaded the rows; 0 while that process is starting
	At     gtid.Set         `json:"at"`  // ignore the tables up to this position
	Tables []memtable.Table `json:"tables"`
	Why    string           `json:"why,omitempty"` // why the tables are empty; the applier ignores them until they are reloaded from the primary
}

func (n refillRecord) names() string {
	var names []string
	for _, t := range n.Tables {
		names = append(names, t.Schema+"."+t.Name)
	}
	return strings.Join(names, ", ")
}

func (n refillRecord) quoted() []string { return memtable.QuotedNames(n.Tables) }

// refillState reads and writes statefile.Refill.
type refillState struct {
	cfg   Config
	proc  *Process
	files *Files

	// passed is the record whose position the applier was seen to have passed. It is not stored, because the
	// first Status of a restarted agent sees that again.
	passed atomic.Pointer[refillRecord]
}

// recordRefill records which MEMORY tables the next start will load with the primary's rows.
func (s *refillState) recordRefill(r *memtable.Refill) error {
	s.passed.Store(nil)
	if r == nil || len(r.Tables) == 0 {
		return s.forgetRefill()
	}
	n := refillRecord{At: r.At, Why: r.Why}
	for _, t := range r.Tables {
		n.Tables = append(n.Tables, memtable.Table{Schema: t.Schema, Name: t.Name})
	}
	return s.writeRefill(n)
}

func (s *refillState) writeRefill(n refillRecord) error {
	return statefile.Refill.In(s.cfg.DataDir).WriteJSON(n)
}

func (s *refillState) forgetRefill() error {
	return removeIfExists(filepath.Join(s.cfg.DataDir, statefile.Refill.Name))
}

// refilled reads statefile.Refill, and reports whether it lists MEMORY tables that the applier must ignore.
func (s *refillState) refilled() (refillRecord, bool) {
	n, _, err := statefile.ReadJSON[refillRecord](statefile.Refill.In(s.cfg.DataDir))
	if err != nil && !s.cfg.InspectOnly {
		n = s.replaceDamaged(err)
	}
	if len(n.Tables) == 0 {
		return n, false
	}
	if n.Why == "" && n.PID != s.proc.PID() {
		n.Why = "mysqld was started without its agent"
	}
	if p := s.passed.Load(); n.Why == "" && p != nil && p.PID == n.PID && p.At.Equal(n.At) {
		n.Why = passedRefill
	}
	return n, true
}

// replaceDamaged assumes that all MEMORY tables are empty, because no comparison would show that. If it cannot record
// that, the next poll tries again.
func (s *refillState) replaceDamaged(cause error) refillRecord {
	tables, err := s.files.MemoryTables()
	if err != nil || len(tables) == 0 {
		_ = datadir.DropDamaged(s.cfg.DataDir, statefile.Refill, cause)
		return refillRecord{}
	}
	n := refillRecord{Tables: tables, Why: cause.Error()}
	_ = s.writeRefill(n)
	return n
}

const passedRefill = "the server has transactions that are newer than the tables' rows"

// observeApplier reports whether the applier must ignore MEMORY tables. If it has gone past their position, they
// count as empty from now on, so that they are read again.
func (s *refillState) observeApplier(policy relayPolicy, executed gtid.Set) (ignoring bool) {
	n, ok := s.refilled()
	if ok && n.Why == "" && policy.missedRefill(n, executed) {
		s.passed.Store(&n)
	}
	return ok
}

// UnfilledReason returns why MEMORY tables are still empty after a restart, or "" if none are.
func (s *Tables) UnfilledReason() string {
	n, ok := s.refills.refilled()
	if !ok || !s.proc.Alive() {
		return ""
	}
	return n.Why
}

// refillProblems returns a problem if a replica's MEMORY tables are still empty after a restart.
func (s *refillState) refillProblems(r *ReplicaStatus) []Problem {
	n, ok := s.refilled()
	if r == nil || !ok || n.Why == "" {
		return nil
	}
	return []Problem{{coded.CodeNotRefilled, "a restart emptied MEMORY tables, which are not replicated until they are refilled from the primary: " +
		n.names() + " (" + n.Why + ")"}}
}
