package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/memtable"
)

const (
	// memoryHold limits how long writes to the primary's MEMORY tables are blocked by one attempt to
	// read them. memoryPause is the pause between attempts.
	memoryHold  = 500 * time.Millisecond
	memoryPause = 300 * time.Millisecond
)

// MemoryTables lists this server's MEMORY tables. It opens none, and mysqld need not run.
func (s *Files) MemoryTables() ([]memtable.Table, error) {
	found, err := memtable.Forms(s.cfg.DataDir)
	if err != nil {
		return nil, err
	}
	err = s.otherTables(func(_ string, t tableFile) error {
		m := memtable.Table{Schema: t.Object.Schema, Name: t.Object.Name}
		if t.Object.Engine == "MEMORY" && !slices.ContainsFunc(found, func(o memtable.Table) bool { return o.Quoted() == m.Quoted() }) {
			found = append(found, m)
		}
		return nil
	})
	return found, err
}

// MemoryRows reads a consistent snapshot of this primary's MEMORY tables for a replica. The second argument
// lists the replica's MEMORY tables; those that the primary lacks are marked Gone. Each attempt blocks writes
// to the tables for at most half a second. It retries until ctx ends.
func (s *Tables) MemoryRows(ctx context.Context, also []memtable.Table) (memtable.Refill, error) {
	for {
		r, err := s.memoryRows(ctx, also)
		if err == nil || errors.Is(err, memtable.ErrTooManyRows) || errors.Is(err, ErrUnsupported) || errors.Is(err, ErrNotRunning) {
			return r, err
		}
		if !wait.Sleep(ctx, memoryPause) {
			return r, fmt.Errorf("read MEMORY tables: %w", err)
		}
	}
}

func (s *Tables) memoryRows(ctx context.Context, also []memtable.Table) (memtable.Refill, error) {
	ctx, cancel := context.WithTimeout(ctx, memoryHold)
	defer cancel()
	r, err := s.Reader(ctx)
	if err != nil {
		return memtable.Refill{}, err
	}
	defer r.Close()
	return memtable.ReadRows(ctx, r, also)
}
