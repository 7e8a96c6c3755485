// This file marks a MariaDB replica as unverified after its position or its skip counter was set by hand.

package mysqlctl

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"ha/internal/platform"
	"ha/internal/statefile"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/process"
)

// On MariaDB, an operator can make a replica pass over transactions, which then count as executed. Its GTIDs do not
// show that, and a gap in its binary log proves nothing, because a transaction that changes no row leaves one too.
// But each way to skip leaves a trace on disk, which outlasts the agent and mysqld. This file compares those traces
// with the ones that ha has recorded, and marks the data as unverified if there is a new one.

// skipsFile is the file in the data directory that holds the recorded skipTraces.
var skipsFile = statefile.Skips.Name

// skippedByHand begins the reason for which the data are unverified after a skip. What was done follows.
const skippedByHand = "it may have skipped transactions, because someone has "

// skipTraces is what changes when a replica is made to skip transactions.
type skipTraces struct {
	ServerUUID string `json:"server_uuid"`
	// Rows and Definition identify the two files of the table that holds the position. Setting the position
	// truncates the table, which replaces only the first. OPTIMIZE TABLE and a copy of the data replace both.
	Rows       string `json:"rows"`
	Definition string `json:"definition"`
	// Logged is the last line of the error log about a skip counter that was used up, or about a receiver that started
	// at a file position. ha starts the receiver only by GTID.
	Logged string `json:"logged,omitempty"`
	// Searched is where a restarted agent resumes its search of the error log. It is not updated for every line.
	Searched process.LogCursor `json:"searched,omitzero"`
}

// since describes how the replica has skipped transactions after the earlier traces were read, or returns "".
func (t skipTraces) since(earlier skipTraces) string {
	switch {
	case t.Rows != earlier.Rows && t.Definition == earlier.Definition:
		return skippedByHand + "set gtid_slave_pos"
	case t.Logged == earlier.Logged:
		return ""
	case strings.Contains(t.Logged, "SKIP_COUNTER"):
		return skippedByHand + "set sql_slave_skip_counter"
	}
	return skippedByHand + "started replication at a file position (MASTER_LOG_POS) instead of a GTID"
}

// skipWatch notices that a replica was made to skip transactions. It watches a server from the time at which ha
// first starts its replication, so it ignores how a copy, a restore or a takeover has set the position.
type skipWatch struct {
	files *Files

	mu      sync.Mutex
	setting int               // how many of ha's own statements are setting the position
	logRead process.LogCursor // how far the error log was searched
	logged  string            // the last skipTraces.Logged that was found there
}

// check marks the data as unverified if there is a new trace. A primary's traces are only recorded, because a dump
// may set the position there, and nothing is skipped by that. It runs no SQL.
func (w *skipWatch) check(fl flavor.Flavor, uuid string, primary bool) {
	if fl.PositionTable() == "" || w.files.cfg.InspectOnly {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if last, ok := w.recorded(uuid); ok && w.setting == 0 {
		if err := w.compare(fl, last, primary); err != nil {
			w.files.log.Error("this replica may have skipped transactions unnoticed", "err", err)
		}
	}
}

// resume runs the statements with which ha prepares the start of replication. setsPosition says that they leave a
// trace, which is then recorded as ha's own.
func (w *skipWatch) resume(fl flavor.Flavor, uuid string, setsPosition bool, run func() error) error {
	if fl.PositionTable() == "" {
		return run()
	}
	w.check(fl, uuid, false)
	last, watched := w.recorded(uuid)
	if watched && !setsPosition {
		return run()
	}
	w.mu.Lock()
	w.setting++
	w.mu.Unlock()
	err := run()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.setting--
	last.ServerUUID = uuid
	now, _ := w.read(fl, last, !watched)
	now.Searched = w.logRead
	if err := w.record(now); err != nil { // a full disk must not keep a replica from replicating
		w.files.log.Warn("cannot record that ha has set this replica's position", "err", err)
	}
	return err
}

// compare records new traces only after it has marked the data, so that no error or crash can lose them.
func (w *skipWatch) compare(fl flavor.Flavor, last skipTraces, primary bool) error {
	now, settled := w.read(fl, last, primary)
	if now != last || !primary && w.logRead.Far(last.Searched) {
		now.Searched = w.logRead
	}
	if now == last || !settled {
		return nil
	}
	if why := now.since(last); why != "" && !primary {
		w.files.log.Warn("this server's data must be compared with the primary's", "why", why)
		if _, err := datadir.MarkUnverified(w.files.cfg.DataDir, datadir.Skipped, why); err != nil {
			return err
		}
	}
	return w.record(now)
}

// read returns the current traces, and takes those that it cannot find from last. settled is false while the table
// may be being rebuilt, which replaces its rows just before its definition. So the order of the reads matters.
// tailOnly limits the search of the error log, for a server that cannot have skipped anything since the last one.
func (w *skipWatch) read(fl flavor.Flavor, last skipTraces, tailOnly bool) (now skipTraces, settled bool) {
	var line string
	line, w.logRead = process.LastSkip(w.files.cfg.LogFile, cmp.Or(w.logRead, last.Searched), tailOnly)
	w.logged = cmp.Or(line, w.logged)
	now, settled = last, true
	now.Logged = cmp.Or(w.logged, last.Logged)

	table := w.path(fl.PositionTable())
	rows, rowsErr := platform.FileID(table + ".ibd")
	if rowsErr == nil && rows != last.Rows {
		settled = !rebuildsTable(filepath.Dir(table))
	}
	if definition, err := platform.FileID(table + ".frm"); err == nil && rowsErr == nil {
		now.Rows, now.Definition = rows, definition
	}
	return now, settled
}

func (w *skipWatch) path(name string) string { return filepath.Join(w.files.cfg.DataDir, name) }

// recorded returns the recorded traces. ok is false if there are none for this server.
func (w *skipWatch) recorded(uuid string) (t skipTraces, ok bool) {
	dir := w.files.cfg.DataDir
	t, found, err := statefile.ReadJSON[skipTraces](statefile.Skips.In(dir))
	if err != nil && !w.files.cfg.InspectOnly {
		if datadir.Distrust(dir, err.Error()) != nil {
			return skipTraces{}, false
		}
		t = skipTraces{ServerUUID: uuid} // the comparison covers the past
		return t, w.record(t) == nil
	}
	if !found || t.ServerUUID != uuid {
		return skipTraces{}, false
	}
	return t, true
}

func (w *skipWatch) record(t skipTraces) error {
	if err := statefile.Skips.In(w.files.cfg.DataDir).WriteJSON(t); err != nil {
		return fmt.Errorf("write %s: %w", skipsFile, err)
	}
	return nil
}

// rebuildsTable reports whether a schema's directory has the temporary definition of a running ALTER TABLE.
func rebuildsTable(dir string) bool {
	entries, _ := os.ReadDir(dir)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return strings.HasPrefix(e.Name(), "#sql-alter") && strings.HasSuffix(e.Name(), ".frm")
	})
}
