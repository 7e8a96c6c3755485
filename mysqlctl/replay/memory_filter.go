// This file takes a replay past changes to the rows of MEMORY tables, which a backup does not have.

package replay

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/binlog/summary"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
)

// memoryFilter makes the applier ignore a MEMORY table once a change to it has failed. Errors in other tables still end
// the replay, which they would not in the IDEMPOTENT mode. The filter is removed before the next statement that names
// the table, because DDL must be applied, and can give the name to a durable table.
type memoryFilter struct {
	*Replayer
	serial  bool
	ignored []memtable.Table
	end     flavor.RelayedTransaction // where the applier stops for the filter to be removed
}

// start begins the replay. With MEMORY tables it is serial, so that an error interrupts no other transaction.
func (f *memoryFilter) start(ctx context.Context) error {
	tables, err := f.applier.Querier().Text(ctx, memtable.SelectAll)
	if err != nil {
		return err
	}
	fl := f.applier.Flavor()
	start := []string{fl.StartReplica(flavor.ApplierThread)}
	f.serial = len(tables) > 0
	if f.serial {
		start = fl.StartSerialReplay(f.end)
	}
	return f.run(ctx, append(fl.Replay(relayName(1)), start...))
}

// resume restarts an applier that has stopped because of a MEMORY table. Otherwise it returns mysqlctl.ErrApplier.
func (f *memoryFilter) resume(ctx context.Context) error {
	if err := f.applier.Stop(ctx); err != nil { // it may still be stopping
		return err
	}
	st, err := f.server.Monitor.Status(ctx)
	if err != nil {
		return err
	}
	if r := st.Replica; r != nil && r.SQLError.Number != 0 {
		r.SQLError = f.server.Replica.WorkerError(ctx, r.SQLError)
	}
	fl := f.applier.Flavor()
	failed, err := f.failedTable(ctx, st.Replica)
	switch {
	case err != nil:
		return err
	case failed != nil:
		f.ignored = append(f.ignored, *failed)
		f.end, err = f.nextStatement(ctx, st.Executed)
		if err != nil {
			return err
		}
	case f.end.GTID != "" && st.Replica != nil && st.Replica.SQLError.Number == 0:
		f.ignored, f.end = nil, flavor.RelayedTransaction{}
	default:
		return fmt.Errorf("%w: %s", mysqlctl.ErrApplier, applierStopReason(st.Replica))
	}
	if fl.Has(flavor.KeepsRelayLog) {
		if err := f.rewind(ctx); err != nil {
			return fmt.Errorf("rewind the relay log: %w", err)
		}
	}
	filter := fl.IgnoreTables(memtable.QuotedNames(f.ignored))
	return f.run(ctx, append([]string{filter}, fl.StartSerialReplay(f.end)...))
}

// rewind sets the applier up again at the oldest remaining log. MySQL cannot recover the position of a failed worker in
// logs that came from no source, but it skips the transactions that it has executed.
func (f *memoryFilter) rewind(ctx context.Context) error {
	const kept = ".kept"
	fl, logs := f.applier.Flavor(), f.logs()
	if len(logs) == 0 {
		return os.ErrNotExist
	}
	for _, log := range logs {
		if err := os.Link(log, log+kept); err != nil {
			return err
		}
	}
	if err := f.applier.ExecUninterrupted(ctx, fl.ResetReplica()); err != nil { // deletes the logs
		return err
	}
	var index strings.Builder
	for _, log := range logs {
		if err := os.Rename(log+kept, log); err != nil {
			return err
		}
		index.WriteString("./" + filepath.Base(log) + "\n")
	}
	if err := f.writeIndex(index.String()); err != nil {
		return err
	}
	return f.run(ctx, fl.Replay(filepath.Base(logs[0])))
}

func (f *memoryFilter) run(ctx context.Context, statements []string) error {
	for _, statement := range statements {
		if err := f.applier.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// failedTable returns the MEMORY table that the applier's error names, unless it is ignored already.
func (f *memoryFilter) failedTable(ctx context.Context, r *mysqlctl.ReplicaStatus) (*memtable.Table, error) {
	if r == nil || !f.serial {
		return nil, nil
	}
	rows, err := f.applier.Querier().Text(ctx, memtable.SelectAll)
	for _, v := range rows {
		t := memtable.Table{Schema: v[0], Name: v[1]}
		known := slices.ContainsFunc(f.ignored, func(other memtable.Table) bool { return other.Quoted() == t.Quoted() })
		if !known && strings.Contains(r.SQLError.Text, " event on table "+t.Schema+"."+t.Name+";") {
			return &t, nil
		}
	}
	return nil, err
}

// endsFilter reports whether c is a statement about an ignored table or its schema.
func (f *memoryFilter) endsFilter(c summary.Change) bool {
	return (!c.IsDML() || c.Uncounted) && slices.ContainsFunc(f.ignored, func(t memtable.Table) bool {
		return strings.EqualFold(c.Schema, t.Schema) && (c.Table == "" || strings.EqualFold(c.Table, t.Name))
	})
}

// nextStatement returns the first transaction still to be applied that ends the filter, or the zero value.
func (f *memoryFilter) nextStatement(ctx context.Context, executed gtid.Set) (at flavor.RelayedTransaction, err error) {
	for _, log := range f.logs() {
		var found summary.Transaction
		preceding := 0
		err := ScanLog(ctx, log, func(t summary.Transaction) bool {
			if slices.ContainsFunc(t.Changes, f.endsFilter) {
				if id, err := gtid.Parse(t.GTID); err != nil || !executed.Contains(id) {
					found = t
					return false
				}
			}
			preceding++
			return true
		})
		switch {
		case err != nil:
			return at, fmt.Errorf("read %s: %w", filepath.Base(log), err)
		case found.GTID == "":
			continue
		}
		at.GTID, at.File = found.GTID, filepath.Base(log)
		_, err = binlog.ReadTransactions(log, func(_ binlog.TxHeader, off, _ int64) error {
			if preceding == 0 {
				at.Offset = off
			}
			preceding--
			return ctx.Err()
		})
		return at, err
	}
	return at, nil
}
