// Package conflict suspects a replica's data after an applier error that may come from differing rows.
//
// The server's status shows such an error only while it lasts. The error log also shows one that someone has repaired or
// skipped between two polls, or while the agent was down. It is searched from the time at which an agent first sees the
// data on a replica, so the errors of the data that a rebuild has replaced do not count.
package conflict

import (
	"fmt"
	"log/slog"
	"time"

	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/process"
	"ha/raftfsm"
)

// Config says which server is watched.
type Config struct {
	DataDir  string // mysqld's
	ErrorLog string // empty if the server has none
	Log      *slog.Logger
}

// Watcher marks the data directory (datadir.Suspect). It is not safe for concurrent use.
type Watcher struct {
	cfg       Config
	stored    record            // the content of statefile.ErrorsSeen
	searched  process.LogCursor // at or after stored.Searched
	mustStore bool              // a conflict lies between them, which would count again after a restart
	failing   bool              // the last attempt to write to the data directory has failed
}

// record is the content of statefile.ErrorsSeen.
type record struct {
	Searched process.LogCursor `json:"searched"`
}

// New returns a watcher that has read nothing yet.
func New(cfg Config) *Watcher { return &Watcher{cfg: cfg} }

// CatchUp searches what was logged while no agent ran. It needs no running server.
func (w *Watcher) CatchUp() { w.warnOnce(w.searchLog(false)) }

// Observe takes the status of each poll.
func (w *Watcher) Observe(st *mysqlctl.Status) {
	var err error
	isReplica := st.Replica != nil
	if isReplica && st.Replica.SQLError.Text != "" && mayShowDifference(st.Replica.SQLError) {
		now := time.Now().UTC().Format(time.RFC3339)
		err = w.suspect(fmt.Sprintf("its replication had stopped with error %d at %s", st.Replica.SQLError.Number, now))
	}
	if err == nil {
		err = w.searchLog(isReplica)
	}
	w.warnOnce(err)
}

func mayShowDifference(e flavor.ReplicaError) bool {
	report := raftfsm.ReplicaReport{SQLClass: raftfsm.ErrorClass(flavor.ApplyCause(e)), Damaged: e.Damaged()}
	return report.MayShowDifference() && !e.UnrelatedToRows()
}

func isConflict(logged process.ApplierError) bool {
	return mayShowDifference(flavor.ReplicaError(logged))
}

// searchLog looks for a conflict in the new lines of the error log. If the data have no record of a search, mayBegin
// says whether to create one. The data are marked before the record passes a conflict, so that no crash can lose it.
func (w *Watcher) searchLog(mayBegin bool) error {
	if w.cfg.ErrorLog == "" {
		return nil
	}
	stored, found, err := statefile.ReadJSON[record](statefile.ErrorsSeen.In(w.cfg.DataDir))
	switch {
	case err != nil:
		if err := w.suspect("its replication errors are unknown (" + err.Error() + ")"); err != nil {
			return err
		}
		return w.beginAtEnd()
	case !found && mayBegin && datadir.HasData(w.cfg.DataDir): // a file would keep an emptied directory from being filled
		return w.beginAtEnd()
	case !found:
		return nil
	case stored != w.stored:
		w.stored = stored
		w.searched = stored.Searched
	}

	conflict, next := process.LastApplierError(w.cfg.ErrorLog, w.searched, isConflict)
	if conflict != nil {
		if err := w.suspect(describe(*conflict)); err != nil {
			return err
		}
	}
	w.searched = next
	w.mustStore = w.mustStore || conflict != nil
	if w.mustStore || next.Far(stored.Searched) {
		return w.store()
	}
	return nil
}

func describe(e process.ApplierError) string {
	if e.Number == 0 {
		return "its replication had stopped with an error, as mysqld's error log shows"
	}
	return fmt.Sprintf("its replication had stopped with error %d, as mysqld's error log shows", e.Number)
}

func (w *Watcher) beginAtEnd() error {
	_, w.searched = process.LastApplierError(w.cfg.ErrorLog, process.LogCursor{}, isConflict)
	return w.store()
}

func (w *Watcher) store() error {
	next := record{Searched: w.searched}
	if err := statefile.ErrorsSeen.In(w.cfg.DataDir).WriteJSON(next); err != nil {
		return err
	}
	w.stored = next
	w.mustStore = false
	return nil
}

func (w *Watcher) suspect(why string) error { return datadir.Suspect(w.cfg.DataDir, why, time.Now()) }

func (w *Watcher) warnOnce(err error) {
	if err != nil && !w.failing {
		w.cfg.Log.Warn("cannot record replication errors: run `ha verify --data` after you have repaired one", "err", err)
	}
	w.failing = err != nil
}
