// This file deletes the leftovers of rebuilds and old data. It also reports the size of the data, the free space and
// what would prevent a rebuild.

package rebuild

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/xtra"
)

const (
	// CleanEvery is how often the agent looks for leftovers of rebuilds and measures the free disk space.
	CleanEvery = 10 * time.Second
	// sizeEvery is the longest interval between two measurements of the data directory's size. It is measured
	// earlier if the free space changes by sizeMoved. Measuring may use at most 1/sizeShare of the time.
	sizeEvery = 10 * time.Minute
	sizeMoved = 32 << 20 // bytes
	sizeShare = 100
)

// diskSpace holds what the node reports about the data directory and its disk.
type diskSpace struct {
	mu              sync.Mutex
	data, old, free int64
	reserve         int64         // free space that a rebuild must leave unused
	sizedAt         time.Duration // 0 if the data have not been measured, or have changed
	sizeTook        time.Duration
	sizeFree        int64  // free space when the data were last measured
	blank           bool   // no check so far has found a schema
	hasTables       bool   // some check has found a table of a user
	whyKept         string // why the data that a rebuild replaced are still kept
	noCopy          string // why this node cannot be rebuilt, or ""
	dir             string // the data directory, once mysqld was found or started
	uncloned        string // tables whose rows CLONE would not copy from this server
}

// forget makes the next check measure the size of the data again.
func (r *diskSpace) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sizedAt = 0
}

// set stores text in one of r's fields.
func (r *diskSpace) set(field *string, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*field = text
}

func (r *diskSpace) fill(rep *raftfsm.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.blank && r.dir != "" { // check again: a directory that now has schemas must not be overwritten as empty
		schemas, err := xtra.Schemas(r.dir)
		r.blank = err == nil && len(schemas) == 0
	}
	if !r.hasTables && r.dir != "" {
		r.hasTables = xtra.HasUserTables(r.dir)
	}
	rep.HasTables = r.hasTables
	rep.NoCopy = r.noCopy
	rep.Blank = r.blank
	rep.DataSize = r.data
	rep.OldData = r.old
	rep.OldWhy = r.whyKept
	rep.DiskFree = r.free
	rep.DiskReserve = r.reserve
	if r.uncloned != "" {
		rep.Engines = append(slices.Clip(rep.Engines), raftfsm.EngineReport{Engine: raftfsm.EngineClone, SkippedTables: r.uncloned})
	}
	if r.dir != "" && mysqlctl.UnloggedHistory(r.dir) {
		rep.Engines = append(slices.Clip(rep.Engines), raftfsm.EngineReport{Engine: raftfsm.EngineReplay, Unavailable: "some data may be in no binary log"})
	}
}

// FillSpace adds to a report what is known about the data directory and its disk.
func (rb *Rebuilder) FillSpace(r *raftfsm.Report) { rb.space.fill(r) }

// Blank reports whether every check so far has found the data directory without user schemas.
func (rb *Rebuilder) Blank() bool {
	rb.space.mu.Lock()
	defer rb.space.mu.Unlock()
	return rb.space.blank
}

// InspectData checks whether the data directory has any schemas. Call it before mysqld is reported as
// running.
func (rb *Rebuilder) InspectData() {
	schemas, err := xtra.Schemas(rb.place.DataDir)
	rb.space.mu.Lock()
	defer rb.space.mu.Unlock()
	rb.space.blank = err == nil && len(schemas) == 0
	rb.space.dir = rb.place.DataDir
}

// findUncloned finds the tables whose rows a clone of this server would lack. It reads only files.
func (rb *Rebuilder) findUncloned(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, nodeutil.QueryTimeout)
	defer cancel()
	tables, err := rb.md.Files.Uncloned(limited)
	if err != nil {
		rb.log.Debug("cannot list the tables that CLONE does not copy", "err", err)
		return
	}
	rb.space.set(&rb.space.uncloned, abbreviateTables(tables))
}

// tablesNamed is the maximum number of table names that abbreviateTables lists.
const tablesNamed = 5

// abbreviateTables lists the first few tables and counts the rest.
func abbreviateTables(tables []string) string {
	if more := len(tables) - tablesNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(tables[:tablesNamed], ", "), more)
	}
	return strings.Join(tables, ", ")
}

// RunCleanup periodically removes leftovers of rebuilds and replaced data that are no longer needed. It also
// measures the free disk space.
func (rb *Rebuilder) RunCleanup(ctx context.Context) error {
	lastErr := ""
	for {
		rb.findUncloned(ctx) // first, so that a server is not offered as a donor before that is known
		if rb.sup.IsUp() && rb.dirs.TryLock() {
			err := rb.clean(ctx)
			rb.dirs.Unlock()
			if err != nil && err.Error() != lastErr {
				lastErr = err.Error()
				rb.log.Warn("cannot remove leftovers of earlier rebuilds", "err", err)
			}
		}
		rb.measure()
		rb.space.set(&rb.space.noCopy, rb.noCopy())
		if err := wait.Idle(ctx, CleanEvery); err != nil {
			return err
		}
	}
}

// clean removes the files that earlier rebuilds left. It runs only while mysqld is up and no rebuild is active.
func (rb *Rebuilder) clean(ctx context.Context) error {
	// Pause between deletions, so that commits are not slowed. Stop if a rebuild begins, which deletes the rest.
	more := func() bool {
		rb.measure()
		return !rb.Active() && wait.Sleep(ctx, xtra.FreePause)
	}
	if done, err := rb.place.Sweep(more); !done || err != nil {
		return err
	}
	old, there := rb.place.Replaced()
	r := rb.cfg.LastReport()
	why := whyKept(old, there, &r)
	if there && why == "" {
		why = reasonToKeep(rb.place, old)
	}
	rb.space.set(&rb.space.whyKept, describeKept(rb.place, why))
	receives := r.Replica != nil && r.Replica.IORunning
	if !there || old.Keep || ctx.Err() != nil || !receives || !rb.mayRemove(old) {
		return nil
	}
	if done, err := rb.md.Files.DropLogs(rb.place.Old(), more); err != nil || !done {
		return err
	}
	done, err := rb.place.DropOld(more)
	if err == nil && done {
		rb.space.forget()
		rb.log.Info("old data removed: the rebuilt server has all their transactions", "dir", rb.place.Old())
	}
	return err
}

// describeKept names the directories of old data that need an operator, with the reason. why is the reason for those
// of the last rebuild, or "".
func describeKept(p xtra.Place, why string) string {
	var reasons, dirs []string
	if why != "" {
		reasons, dirs = []string{why}, []string{p.Old()}
	}
	if kept := p.Kept(); len(kept) > 0 {
		reasons, dirs = append(reasons, "the data from before an earlier rebuild may have rows that no server has"), append(dirs, kept...)
	}
	if len(dirs) == 0 {
		return ""
	}
	return strings.Join(reasons, "; ") + "; if you do not need the old data: rm -r " + strings.Join(dirs, " ")
}

// whyKept returns why the data that a rebuild replaced cannot be deleted, or "". It ignores missing
// transactions of the current primary, because replication will deliver them.
func whyKept(old xtra.Replaced, there bool, r *raftfsm.Report) string {
	position, err := gtid.Parse(old.Position)
	switch {
	case !there:
		return ""
	case !old.Known || err != nil:
		return "the GTID set of the old data could not be read"
	case r.Mysqld != raftfsm.MysqldRunning:
		return ""
	}
	lacks := position.Beyond(r.Position())
	switch {
	case r.Replica != nil && r.Replica.SourceUUID != "" && r.SuperReadOnly:
		lacks = lacks.Minus(lacks.Only(r.Replica.SourceUUID))
	case r.SuperReadOnly: // the rebuilt server has not reached its source yet
		return ""
	}
	if lacks.IsEmpty() {
		return ""
	}
	return "the old data hold transactions that the rebuilt server lacks: " + lacks.String()
}

// holdsAll reports whether this server has executed every transaction of the replaced data.
func (rb *Rebuilder) holdsAll(old xtra.Replaced) bool {
	position, err := gtid.Parse(old.Position)
	if err != nil || !old.Known {
		return false
	}
	r := rb.cfg.LastReport()
	return r.Mysqld == raftfsm.MysqldRunning && r.Executed.Contains(position)
}

// noCopy returns why this node cannot be rebuilt, or "", so that a rebuild is refused before any data is copied.
func (rb *Rebuilder) noCopy() string {
	if err := rb.place.Check(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err.Error()
	}
	// A swap must set aside the data that the previous rebuild replaced, so check now that this is possible.
	if old, there := rb.place.Replaced(); there && !rb.mayRemove(old) {
		if err := rb.place.MayKeep(); err != nil {
			return err.Error()
		}
	}
	if rb.cfg.NoCopy != nil {
		return rb.cfg.NoCopy()
	}
	return ""
}

func (rb *Rebuilder) measure() {
	now := rb.clock.Boottime()
	space, err := rb.place.Space()
	free := space.Free
	rb.space.mu.Lock()
	due := rb.space.due(now, free)
	rb.space.mu.Unlock()
	var data, old int64
	var took time.Duration
	if due {
		data, old = rb.place.DataSize(), rb.place.OldSize()
		took = rb.clock.Boottime() - now
	}
	rb.space.mu.Lock()
	defer rb.space.mu.Unlock()
	if err == nil {
		rb.space.recordFree(free)
		rb.space.reserve = space.Reserve
	}
	if due {
		rb.space.data = data
		rb.space.old = old
		rb.space.sizedAt = now
		rb.space.sizeTook = took
		rb.space.sizeFree = free
	}
}

// recordFree records the free space if it has changed noticeably. A full disk is reported as one byte,
// because 0 means unknown.
func (r *diskSpace) recordFree(free int64) {
	free = max(free, 1)
	if free-r.free > r.free/50 || r.free-free > r.free/50 {
		r.free = free
	}
}

// due reports whether to measure the size of the data now. A large change in free space triggers a
// measurement, because the size decides whether a new member is cloned.
func (r *diskSpace) due(now time.Duration, free int64) bool {
	since := now - r.sizedAt
	moved := max(free-r.sizeFree, r.sizeFree-free) >= sizeMoved
	worthMeasuring := moved && since > sizeShare*r.sizeTook
	return r.sizedAt == 0 || since > sizeEvery || worthMeasuring
}
