// This file covers the interruptions of replication that cutoffWatch could not examine. It judges by the tables' files.

package mysqlctl

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
)

// stalledChange is how long a change can have waited for its rest, without writing, when it is cut off.
const stalledChange = 2 * time.Minute

// unseenWatch notices that replication was interrupted between two polls, while the agent was down, or at a place in the
// relay log that cannot be read. Nobody knows which change was under way then, so the data are compared if any
// nontransactional table has been written to.
type unseenWatch struct {
	files *Files
	conn  *Connections

	// cutoffWatch sets these.
	rotated atomic.Bool // MySQL's receiver has begun a new file, as it does with each connection
	unread  atomic.Bool // the end of the previous file could not be read
	blind   atomic.Bool // ha has ended the current run at a place that it could not examine

	// examined means that the current run has ended, and that its end was examined.
	examined atomic.Bool
	writing  sync.Mutex // held while the file is changed

	mu      sync.Mutex
	checked time.Time  // when this process last knew the run; zero before that
	pending *unseenCut // nil unless an interruption awaits its judgement
}

// replicationRun is the content of [statefile.Run].
type replicationRun struct {
	ID    string    `json:"id"` // from [flavor.Applier.ReplicationRun]
	Since time.Time `json:"since"`
	// Examined is as in unseenWatch. The next run may begin much later, under another agent.
	Examined bool `json:"examined,omitempty"`
}

// unseenCut is an interruption that was not examined.
type unseenCut struct {
	next  replicationRun
	since time.Time // a cut change has written to its table after this time
	after gtid.Set  // and has done so once these transactions are executed
}

func (w *unseenWatch) file() statefile.Path { return statefile.Run.In(w.files.cfg.DataDir) }

// check marks the data as unverified if an unexamined interruption may have cut a change.
func (w *unseenWatch) check(ctx context.Context) error {
	if w.files.cfg.InspectOnly {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pending == nil {
		if err := w.compareRuns(ctx); err != nil {
			return fmt.Errorf("check for an interruption of replication: %w", err)
		}
	}
	if w.pending == nil {
		return nil
	}
	return w.judge(ctx)
}

// noteStart records a run that ha has just begun, so that the next agent can notice its end.
func (w *unseenWatch) noteStart(ctx context.Context) {
	w.rotated.Store(true)
	_ = w.check(ctx) // the next check repeats it
}

// compareRuns records a new run, or sets w.pending if the end of the previous one is unknown.
func (w *unseenWatch) compareRuns(ctx context.Context) error {
	fl, now := w.conn.flavor(), time.Now()
	followsRelayLog := fl.Has(flavor.KeepsRelayLog) && !w.checked.IsZero()
	// A new run shows only once its receiver has connected, which may be after the last look.
	awaitsRun := w.examined.Load() || w.blind.Load()
	if followsRelayLog && !w.rotated.Swap(false) && !awaitsRun {
		w.checked = now
		return nil
	}
	id, err := fl.ReplicationRun(ctx, w.conn.read)
	if err != nil {
		w.rotated.Store(true)
		return err
	}
	last, found, damage := statefile.ReadJSON[replicationRun](w.file())
	next := replicationRun{ID: id, Since: now}
	checked, unread := w.checked, w.unread.Swap(false)
	if id == "" && checked.IsZero() && !fl.Has(flavor.KeepsRelayLog) { // the applier has stopped, nobody knows when
		return nil
	}
	w.checked = now
	if id == "" || damage == nil && id == last.ID {
		return nil
	}
	examined := w.examined.Swap(false) || last.Examined || followsRelayLog && !unread
	if blind := w.blind.Swap(false); !blind && (!found || damage == nil && examined) {
		w.record(next)
		return nil
	}

	w.pending = &unseenCut{next: next, since: last.Since}
	if damage == nil && !checked.IsZero() {
		w.pending.since = checked.Add(-stalledChange)
	}
	if !fl.Has(flavor.KeepsRelayLog) { // it was the applier that stopped, so the part is in the table by now
		return nil
	}
	a, err := fl.ApplierStatus(ctx, w.conn.read)
	w.pending.after = a.Received
	if err != nil {
		w.pending, w.checked = nil, time.Time{}
	}
	return err
}

func (w *unseenWatch) judge(ctx context.Context) error {
	a, err := w.conn.flavor().ApplierStatus(ctx, w.conn.read)
	if err != nil {
		return err
	}
	if !a.Executed.Contains(w.pending.after) && !a.Drained() {
		return nil
	}
	tables := w.files.tablesWrittenAfter(w.pending.since, ".MYD", ".CSV")
	// These engines buffer their rows, so their files do not show the last write.
	tables = append(tables, w.files.tablesWrittenAfter(time.Time{}, ".MAD", ".ARZ")...)
	if err := w.files.markCut(tables, "when replication was interrupted"); err != nil {
		return err
	}
	w.record(w.pending.next)
	w.pending = nil
	return nil
}

// storeExamined tells the next agent that the end of the current run was examined.
func (w *unseenWatch) storeExamined() {
	w.writing.Lock()
	defer w.writing.Unlock()
	run, found, err := statefile.ReadJSON[replicationRun](w.file())
	if found && err == nil && !run.Examined {
		run.Examined = true
		_ = w.file().WriteJSON(run) // otherwise the next agent compares the data without need
	}
}

// record stores the current run. If that fails, the next agent finds an interruption that is not there, which is safe.
func (w *unseenWatch) record(run replicationRun) {
	w.writing.Lock()
	defer w.writing.Unlock()
	run.Examined = w.examined.Load() // it may have ended already
	if err := w.file().WriteJSON(run); err != nil {
		w.examined.Store(true)
		w.files.log.Debug("cannot record that replication has restarted", "err", err)
	}
}

// beforeStart forgets the run of a stopped server. If that has crashed, a table that was written to after the binary log
// holds a part of a change, whatever is left of the relay log.
func (w *unseenWatch) beforeStart(crashedReplica bool) error {
	if w.files.cfg.InspectOnly {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var tables []string
	if crashedReplica {
		tables = w.files.tablesWrittenAfter(w.files.lastLogged(), ".MYD", ".CSV")
	}
	if w.pending != nil {
		tables = append(tables, w.files.tablesWrittenAfter(w.pending.since, ".MYD", ".CSV")...)
	}
	if err := w.files.markCut(tables, "when mysqld stopped"); err != nil {
		return err
	}
	w.pending, w.checked = nil, time.Time{}
	w.blind.Store(false)
	_ = os.Remove(w.file().String()) // if it stays, the data may be compared without need
	return nil
}

// markCut marks the data as unverified, unless there are no tables.
func (s *Files) markCut(tables []string, when string) error {
	const named = 3
	if len(tables) == 0 {
		return nil
	}
	list := strings.Join(tables[:min(named, len(tables))], ", ")
	if len(tables) > named {
		list += " or others"
	}
	err := s.markMisapplied(datadir.PartlyApplied, fmt.Sprintf("%s: %s, %s", partlyApplied, list, when))
	if s.isUnverified() { // a full disk may have had no room for the reason
		return nil
	}
	return err
}

// lastLogged returns when the binary log was last written to, or the zero time if that is unknown.
func (s *Files) lastLogged() time.Time {
	names, _ := s.binlogFiles()
	if len(names) == 0 {
		return time.Time{}
	}
	info, err := os.Stat(names[len(names)-1])
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// tablesWrittenAfter returns the application's tables whose data file has one of the extensions, and changed after a time.
func (s *Files) tablesWrittenAfter(since time.Time, extensions ...string) (tables []string) {
	paths, _ := filepath.Glob(filepath.Join(fsutil.GlobQuoted(s.cfg.DataDir), "*", "*.[A-Z][A-Z][A-Z]"))
	for _, path := range paths {
		schema, table, ok := tableOfFile(path)
		if !ok || !slices.Contains(extensions, filepath.Ext(path)) {
			continue
		}
		if info, err := os.Stat(path); err != nil || info.ModTime().After(since) {
			tables = append(tables, schema+"."+table)
		}
	}
	return slices.Compact(tables)
}

// tableOfFile names the table that a data file belongs to. ok is false for the server's own and for temporary tables.
func tableOfFile(path string) (schema, table string, ok bool) {
	name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	name, _, _ = strings.Cut(name, "#") // a partition's name follows
	schema = memtable.DecodeFileName(filepath.Base(filepath.Dir(path)))
	return schema, memtable.DecodeFileName(name), schema != "mysql" && schema != "sys" && name != ""
}
