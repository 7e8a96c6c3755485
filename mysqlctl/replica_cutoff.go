// This file marks a replica as unverified if its applier is cut off inside a change that it cannot roll back.

package mysqlctl

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
)

// partlyApplied begins the reason for which the data are unverified after such a cut.
const partlyApplied = "it may have applied only a part of a change to a nontransactional table"

// PartlyApplied returns the reason for which the data in dir are unverified, if that is a partly applied change, or "".
func PartlyApplied(dir string) string {
	mark, _ := datadir.ReadUnverified(dir)
	return strings.Join(mark.Texts(datadir.PartlyApplied), "; ")
}

// cutoffWatch notices partly applied changes. An applier executes a transaction while it arrives, and the rows that it has
// written to a MyISAM, Aria or MEMORY table stay if it cannot finish. When the transaction arrives again, MariaDB applies
// that part twice, and MySQL skips the rest. The GTIDs show neither.
type cutoffWatch struct {
	files   *Files
	relay   *relayFiles
	refills *refillState
	conn    *Connections
	unseen  *unseenWatch

	mu       sync.Mutex
	examined fs.FileInfo // the last file of the relay log, when its end was last examined
	current  *os.File    // the file that the receiver writes; it stays readable when the applier has purged it
	pending  []cutoff
	applying bool // MariaDB's applier was running when it was last seen
	parallel bool // and had worker threads
	sealed   bool // ha is stopping it, and had stopped the receiver before
}

// cutoff is an interrupted change that has not been judged for good. It stays pending until the applier has executed the
// transactions before it, which may create its table or change the engine.
type cutoff struct {
	binlog.Change
	after gtid.Set
}

// receiverStopped examines the end of the relay log.
func (w *cutoffWatch) receiverStopped(ctx context.Context, received, executed gtid.Set) error {
	if relayPolicyOf(w.conn.flavor()).fetchesAgain(w.files.cfg.Delay) { // the applier never gets to that end
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.noticeStop(ctx); err != nil {
		return err
	}
	changes, err := w.read(func(names []string) ([]binlog.Change, error) {
		last, err := os.Stat(names[len(names)-1])
		if err != nil || binlog.Unchanged(w.examined, last) {
			return nil, err
		}
		changes, err := binlog.PartlyReceived(binlog.RelayFiles(names))
		if err == nil {
			w.examined = last
		}
		return changes, err
	})
	if err != nil && executed.Contains(received) { // the log is encrypted or damaged, so ask what the applier is doing
		if changes, err = w.inProgress(ctx); err != nil {
			return err
		}
	}
	endIsKnown := err == nil
	w.add(changes, received)
	if err := w.judge(ctx, executed); err != nil {
		return err
	}
	switch {
	case !w.conn.flavor().Has(flavor.KeepsRelayLog):
	case endIsKnown:
		w.endExamined()
	default:
		w.unseen.blind.Store(true)
	}
	return nil
}

// endExamined notes that the end of a run of replication was examined. A pending change would be lost with this agent, so
// the next one is told only if there is none. The caller holds w.mu.
func (w *cutoffWatch) endExamined() {
	w.unseen.examined.Store(true)
	if len(w.pending) == 0 {
		w.unseen.storeExamined()
	}
}

// lookAtApplier must precede and follow each start of a replication thread by ha, and follow each stop of the applier.
func (w *cutoffWatch) lookAtApplier(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.noticeStop(ctx)
}

// stopping notes the state of a running applier that ha is about to stop.
func (w *cutoffWatch) stopping(a flavor.ApplierStatus) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.applying = true
	w.parallel = a.Parallel
	w.sealed = a.Receivers == 0
}

// noticeStop examines the next transaction once MariaDB's parallel applier has stopped, whoever has stopped it. Such an
// applier abandons the transaction that it is handing to a worker, without an error. The caller holds w.mu.
func (w *cutoffWatch) noticeStop(ctx context.Context) error {
	fl := w.conn.flavor()
	if fl.Has(flavor.KeepsRelayLog) || w.files.cfg.InspectOnly {
		return nil
	}
	a, err := fl.ApplierStatus(ctx, w.conn.read)
	if err != nil {
		return err
	}
	ended := w.applying && a.Running == 0
	stopped := ended && w.parallel
	hasBacklog := a.Partial || !a.Drained()
	failed := a.Error.Number != 0 && a.Error.Class() != flavor.ApplierInterrupted && !w.sealed // the status reports that
	if stopped && hasBacklog && !failed {
		// With nothing arriving, a short change is handed over long before its worker begins it.
		whole := func(c binlog.Change) bool { return w.sealed && c.Short }
		w.add(slices.DeleteFunc(w.next(a.Executed), whole), a.Executed)
	}
	w.sealed = w.sealed && a.Running > 0 && a.Receivers == 0
	w.applying, w.parallel = a.Running > 0, a.Parallel
	err = w.judge(ctx, a.Executed)
	if ended {
		w.endExamined()
	}
	return err
}

// polled notices what has happened to the replication threads without ha.
func (w *cutoffWatch) polled(ctx context.Context, st *Status) {
	if !w.mu.TryLock() {
		return
	}
	defer w.mu.Unlock()
	var err error
	applying := st.Replica != nil && st.Replica.SQLState == "Yes"
	if w.conn.flavor().Has(flavor.KeepsRelayLog) {
		err = w.noticeReconnect(ctx, st)
	} else if applying != w.applying {
		err = w.noticeStop(ctx)
	}
	if err != nil {
		w.files.log.Debug("cannot tell yet whether a change was partly applied", "err", err)
	}
}

// noticeReconnect notices that MySQL's receiver has reconnected in the middle of a transaction. It begins a new file then.
// MariaDB's receiver continues the transaction where it was cut off. The caller holds w.mu.
func (w *cutoffWatch) noticeReconnect(ctx context.Context, st *Status) error {
	var names []string
	if st.Replica != nil {
		var err error
		if names, err = w.relay.list(); err != nil || len(names) == 0 { // mysqld is rewriting the index
			return nil
		}
	}
	if closed := w.current; closed != nil && (len(names) == 0 || !isFile(closed, names[len(names)-1])) {
		files := []binlog.RelayFile{func(read func(*os.File) error) error { return read(closed) }}
		if i := slices.Index(names, closed.Name()); i >= 0 && i < len(names)-1 {
			files = append(files, binlog.RelayFiles(names[i+1:len(names)-1])...)
		}
		for i := range files {
			changes, err := binlog.PartlyReceived(files[i : i+1])
			if err != nil && !errors.Is(err, fs.ErrNotExist) { // it is encrypted or damaged
				w.unseen.unread.Store(true)
			}
			w.add(changes, st.Received)
		}
		w.unseen.rotated.Store(true)
		_ = closed.Close()
		w.current = nil
	}
	if w.current == nil && len(names) > 0 {
		w.current, _ = os.Open(names[len(names)-1]) // the next poll tries again
	}
	return w.judge(ctx, st.Executed)
}

// forget closes the file of a server that has stopped. Its data directory may be replaced before the next start.
// It reports whether the server has stopped with a parallel applier running.
func (w *cutoffWatch) forget() (abandoned bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.current != nil {
		_ = w.current.Close()
	}
	abandoned = w.applying && w.parallel
	w.current = nil
	w.pending = nil
	w.applying = false
	return abandoned
}

func isFile(f *os.File, name string) bool {
	open, _ := f.Stat()
	named, _ := os.Stat(name)
	return os.SameFile(open, named)
}

// interrupted judges changes that a stopped applier may have begun.
func (w *cutoffWatch) interrupted(ctx context.Context, changes []binlog.Change, executed gtid.Set) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.add(changes, executed)
	return w.judge(ctx, executed)
}

// next returns the changes that the applier may be executing, as far as the relay log is readable.
func (w *cutoffWatch) next(executed gtid.Set) []binlog.Change {
	if w.files.cfg.Delay > 0 { // it nearly always waits before its next transaction
		return nil
	}
	concurrent := 1 // MariaDB begins a nontransactional change when all earlier ones are committed
	if w.conn.flavor().Has(flavor.KeepsRelayLog) {
		concurrent = 16
	}
	changes, _ := w.read(func(names []string) ([]binlog.Change, error) {
		return binlog.NextChanges(binlog.RelayFiles(names), executed, concurrent)
	})
	return changes
}

// read scans the relay log, if there is one. It scans again if the applier has purged a file meanwhile.
func (w *cutoffWatch) read(scan func(names []string) ([]binlog.Change, error)) ([]binlog.Change, error) {
	names, err := w.relay.list()
	for err == nil && len(names) > 0 {
		changes, unread := scan(names)
		if !errors.Is(unread, fs.ErrNotExist) {
			return changes, unread
		}
		before := names
		if names, err = w.relay.list(); slices.Equal(names, before) {
			return changes, unread
		}
	}
	return nil, err
}

// inProgress returns the tables that are in use as one change, if the applier is inside a transaction.
func (w *cutoffWatch) inProgress(ctx context.Context) ([]binlog.Change, error) {
	applying, err := w.conn.flavor().Applying(ctx, w.conn.read)
	if err != nil || !applying {
		return nil, err
	}
	rows, err := flavor.Querier(w.conn.read).Text(ctx, "SHOW OPEN TABLES WHERE In_use > 0")
	change := binlog.Change{GTID: "its last transaction"}
	for _, row := range rows {
		if row[0] != "mysql" { // the general log and the slow log are CSV tables
			change.Tables = append(change.Tables, [2]string{row[0], row[1]})
		}
	}
	return []binlog.Change{change}, err
}

// busy reports whether the applier may be writing to a nontransactional table now.
func (w *cutoffWatch) busy(ctx context.Context) (bool, error) {
	changes, err := w.inProgress(ctx)
	if err != nil || len(changes) == 0 {
		return false, err
	}
	tables, _, err := w.nontransactional(ctx, changes[0])
	return len(tables) > 0, err
}

func (w *cutoffWatch) add(changes []binlog.Change, after gtid.Set) {
	for _, change := range changes {
		w.pending = append(w.pending, cutoff{change, after})
	}
}

// judge marks the data if a pending change cannot be rolled back. The caller holds w.mu.
func (w *cutoffWatch) judge(ctx context.Context, executed gtid.Set) error {
	var undecided []cutoff
	for _, c := range w.pending {
		tables, inMemory, err := w.nontransactional(ctx, c.Change)
		switch {
		case err != nil:
		case len(tables) > 0:
			why := fmt.Sprintf("%s: %s in %s", partlyApplied, strings.Join(tables, ", "), c.GTID)
			err = errors.Join(w.files.markMisapplied(datadir.PartlyApplied, why), w.reload(inMemory))
			if err != nil && w.files.isUnverified() { // a full disk must not keep the server from being sealed
				undecided, err = append(undecided, c), nil
			}
		case !c.Nontransactional && !executed.Contains(c.after):
			undecided = append(undecided, c)
		}
		if err != nil {
			return fmt.Errorf("check for a partly applied change: %w", err)
		}
	}
	w.pending = undecided
	return nil
}

// nontransactional describes the tables of a change in which a part of it does harm.
func (w *cutoffWatch) nontransactional(ctx context.Context, c binlog.Change) (tables []string, inMemory []memtable.Table, err error) {
	const query = `SELECT IF(t.TABLE_TYPE = 'SEQUENCE', 'SEQUENCE', t.ENGINE), e.TRANSACTIONS FROM information_schema.TABLES t
 JOIN information_schema.ENGINES e ON e.ENGINE = t.ENGINE WHERE t.TABLE_SCHEMA = ? AND t.TABLE_NAME = ?`
	if c.Nontransactional && len(c.Tables) == 0 {
		return []string{"a statement"}, nil, nil
	}
	for _, table := range c.Tables {
		var engine, transactions string
		err := w.conn.readOne(ctx, []any{&engine, &transactions}, query, table[0], table[1])
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			return nil, nil, err
		}
		name := table[0] + "." + table[1]
		switch {
		case engine == "SEQUENCE", engine == "BLACKHOLE", engine == "PERFORMANCE_SCHEMA": // a repetition changes nothing
		case transactions == "NO":
			tables = append(tables, name+" ("+engine+")")
		case c.Nontransactional: // the applier has yet to create or alter the table
			tables = append(tables, name)
		}
		if engine == "MEMORY" {
			inMemory = append(inMemory, memtable.Table{Schema: table[0], Name: table[1]})
		}
	}
	return tables, inMemory, nil
}

// reload has MEMORY tables read from the primary again, because a comparison leaves them out.
func (w *cutoffWatch) reload(tables []memtable.Table) error {
	record, _ := w.refills.refilled()
	tables = slices.DeleteFunc(tables, func(t memtable.Table) bool { return slices.Contains(record.quoted(), t.Quoted()) })
	if len(tables) == 0 {
		return nil
	}
	record.Tables = append(record.Tables, tables...)
	record.Why = partlyApplied
	return w.refills.writeRefill(record)
}

// beforeStart returns the check to run once the server has started. A crash or a shutdown may have interrupted its applier.
func (w *cutoffWatch) beforeStart(fl flavor.Flavor, settings ownSettings) (check func(context.Context) error) {
	abandoned := w.forget()
	relayLogs, _ := w.files.logFiles(w.files.indexOf(settings.Relay, settings.ID))
	crashed := len(relayLogs) > 0 && w.crashed()
	if err := w.unseen.beforeStart(crashed); err != nil || len(relayLogs) == 0 || w.files.cfg.InspectOnly {
		return func(context.Context) error { return err }
	}
	interrupted := abandoned || crashed
	if !interrupted && fl.Has(flavor.KeepsRelayLog) {
		return func(context.Context) error { return nil }
	}
	var partial []binlog.Change
	if fl.Has(flavor.KeepsRelayLog) { // the start removes a partly received transaction
		partial, _ = binlog.PartlyReceived(binlog.RelayFiles(relayLogs))
	}
	return func(ctx context.Context) error {
		a, err := w.conn.flavor().ApplierStatus(ctx, w.conn.read)
		if err != nil || a.Channels == 0 {
			return err
		}
		changes := append(partial, w.next(a.Executed)...)
		if !interrupted { // no agent may have seen the shutdown, at which a parallel applier abandons a long change
			changes = slices.DeleteFunc(changes, func(c binlog.Change) bool { return c.Short || !a.Parallel })
		}
		if len(changes) == 0 {
			return nil
		}
		emptied, _ := w.files.MemoryTables() // by the restart; without the list, they are doubted too
		changes = slices.DeleteFunc(changes, func(c binlog.Change) bool {
			return len(c.Tables) == 1 && oneOf(emptied)(c.Tables[0][0], c.Tables[0][1])
		})
		return w.interrupted(ctx, changes, a.Executed)
	}
}

// crashed reports whether a stopped server may not have shut down cleanly.
func (w *cutoffWatch) crashed() bool {
	names, _ := w.files.binlogFiles()
	if len(names) == 0 { // a copy has none
		return false
	}
	open, err := binlog.LeftOpen(names[len(names)-1])
	return open || err != nil
}
