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
	// CleanEvery is how often the directories beside the data are looked at.
	CleanEvery = 10 * time.Second
	// sizeEvery is how often files are counted at least. Where the free room has changed
	// by sizeMoved since, that is done at once, but never for more than a hundredth of
	// the time: it takes a while where there are many.
	sizeEvery = 10 * time.Minute
	sizeMoved = 32 << 20 // bytes
	sizeShare = 100
)

// room is what is known of the disk: for reports.
type room struct {
	mu              sync.Mutex
	data, old, free int64
	reserve         int64         // the part of free that a copy leaves
	sizedAt         time.Duration // 0: not yet, or they have changed
	sizeTook        time.Duration
	sizeFree        int64  // what was free then
	blank           bool   // there were no schemas at the last look, and none came before
	why             string // old data are kept
	no              string // copy can be put in place
	dir             string // of the data, once mysqld was found or started
	uncloned        string // tables whose rows a copy of this server would lack
}

// forget has the files counted again.
func (r *room) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sizedAt = 0
}

func (r *room) kept(why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.why = why
}

func (r *room) place(no string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.no = no
}

func (r *room) fill(rep *raftfsm.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.blank && r.dir != "" { // it may have got some since: it is not to be filled then
		schemas, err := xtra.Schemas(r.dir)
		r.blank = err == nil && len(schemas) == 0
	}
	rep.NoCopy, rep.Blank, rep.DataSize, rep.OldData, rep.OldWhy, rep.DiskFree = r.no, r.blank, r.data, r.old, r.why, r.free
	rep.DiskReserve = r.reserve
	if r.uncloned != "" {
		rep.Engines = append(slices.Clip(rep.Engines), raftfsm.EngineReport{Engine: raftfsm.EngineClone, Leaves: r.uncloned})
	}
	if r.dir != "" && mysqlctl.UnloggedHistory(r.dir) {
		rep.Engines = append(slices.Clip(rep.Engines), raftfsm.EngineReport{Engine: raftfsm.EngineReplay, No: "some data may be in no binary log"})
	}
}

// FillSpace adds to a report what is known about the data directory and its disk.
func (rb *Rebuilder) FillSpace(r *raftfsm.Report) { rb.room.fill(r) }

// Blank reports whether the data directory has had no schemas so far.
func (rb *Rebuilder) Blank() bool {
	rb.room.mu.Lock()
	defer rb.room.mu.Unlock()
	return rb.room.blank
}

// InspectData checks whether the data directory has any schemas. Call it before mysqld is reported as
// running.
func (rb *Rebuilder) InspectData() {
	schemas, err := xtra.Schemas(rb.place.DataDir)
	rb.room.mu.Lock()
	defer rb.room.mu.Unlock()
	rb.room.blank, rb.room.dir = err == nil && len(schemas) == 0, rb.place.DataDir
}

// lookForRows sees what a copy of this server would lack.
func (rb *Rebuilder) lookForRows(ctx context.Context) {
	if !rb.sup.IsUp() {
		return
	}
	limited, cancel := context.WithTimeout(ctx, nodeutil.QueryTimeout)
	defer cancel()
	tables, err := rb.md.Uncloned(limited)
	if err != nil {
		rb.log.Debug("tables that CLONE does not copy are not known", "err", err)
		return
	}
	rb.room.mu.Lock()
	defer rb.room.mu.Unlock()
	rb.room.uncloned = someOf(tables)
}

// tablesNamed is how many tables a report names.
const tablesNamed = 5

// someOf names tables, and how many there are beside them.
func someOf(tables []string) string {
	if more := len(tables) - tablesNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(tables[:tablesNamed], ", "), more)
	}
	return strings.Join(tables, ", ")
}

// RunCleanup removes leftovers of rebuilds and old data that nobody needs, and measures the free space.
func (rb *Rebuilder) RunCleanup(ctx context.Context) error {
	said := ""
	for {
		if rb.sup.IsUp() && rb.dirs.TryLock() {
			err := rb.clean(ctx)
			rb.dirs.Unlock()
			if err != nil && err.Error() != said {
				said = err.Error()
				rb.log.Warn("what copies left behind is not removed", "err", err)
			}
		}
		rb.measure()
		rb.lookForRows(ctx)
		rb.room.place(rb.noCopy())
		if err := wait.Idle(ctx, CleanEvery); err != nil {
			return err
		}
	}
}

// clean is called while no copy is made and mysqld runs: its data are in place.
func (rb *Rebuilder) clean(ctx context.Context) error {
	// Commits wait for the same disk. A rebuild that begins removes the rest itself.
	more := func() bool {
		rb.measure()
		return !rb.Active() && nodeutil.Sleep(ctx, xtra.FreePause)
	}
	if done, err := rb.place.Sweep(more); !done || err != nil {
		return err
	}
	old, there := rb.place.Replaced()
	r := rb.cfg.LastReport()
	why := whyKept(old, there, &r)
	if there && why == "" {
		why = doubt(rb.place, old)
	}
	rb.room.kept(why)
	if !there || old.Keep || ctx.Err() != nil || r.Replica == nil || !r.Replica.IORunning || !rb.mayGo(old) {
		return nil
	}
	if done, err := rb.md.DropLogs(rb.place.Old(), more); err != nil || !done {
		return err
	}
	done, err := rb.place.DropOld(more)
	if err == nil && done {
		rb.room.forget()
		rb.log.Info("old data removed: the copy holds all of them", "dir", rb.place.Old())
	}
	return err
}

// whyKept says why old data stay, if that will not end by itself. What the present
// primary wrote comes yet.
func whyKept(old xtra.Replaced, there bool, r *raftfsm.Report) string {
	position, err := gtid.Parse(old.Position)
	switch {
	case !there:
		return ""
	case !old.Known || err != nil:
		return "what they hold could not be read"
	case r.Mysqld != raftfsm.MysqldRunning || r.Replica == nil || !r.Replica.IORunning:
		return ""
	}
	lacks := position.Minus(r.Position())
	if lacks = lacks.Minus(lacks.Only(r.Replica.SourceUUID)); lacks.IsEmpty() {
		return ""
	}
	return "they hold transactions that the copy lacks: " + lacks.String()
}

// holdsAll says that this server has executed all that replaced data held.
func (rb *Rebuilder) holdsAll(old xtra.Replaced) bool {
	position, err := gtid.Parse(old.Position)
	if err != nil || !old.Known {
		return false
	}
	r := rb.cfg.LastReport()
	return r.Mysqld == raftfsm.MysqldRunning && r.Executed.Contains(position)
}

// noCopy says why no copy could be put in the place of the data: before one is made.
func (rb *Rebuilder) noCopy() string {
	if err := rb.place.Check(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err.Error()
	}
	// As makeWay does when there is a copy.
	if old, there := rb.place.Replaced(); there && !rb.mayGo(old) {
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
	rb.room.mu.Lock()
	due := rb.room.due(now, free)
	rb.room.mu.Unlock()
	var data, old int64
	var took time.Duration
	if due {
		data, old = rb.place.DataSize(), rb.place.OldSize()
		took = rb.clock.Boottime() - now
	}
	rb.room.mu.Lock()
	defer rb.room.mu.Unlock()
	if err == nil {
		rb.room.sawFree(free)
		rb.room.reserve = space.Reserve
	}
	if due {
		rb.room.data, rb.room.old, rb.room.sizedAt, rb.room.sizeTook, rb.room.sizeFree = data, old, now, took, free
	}
}

// sawFree notes what is free, if the difference is noticeable. None at all is a byte in
// a report: 0 is not known there.
func (r *room) sawFree(free int64) {
	free = max(free, 1)
	if free-r.free > r.free/50 || r.free-free > r.free/50 {
		r.free = free
	}
}

// due says that files are to be counted now. What is free tells whether they may have
// changed a lot: a new member is filled by a copy if there is much to be copied.
func (r *room) due(now time.Duration, free int64) bool {
	since := now - r.sizedAt
	moved := max(free-r.sizeFree, r.sizeFree-free) >= sizeMoved
	return r.sizedAt == 0 || since > sizeEvery || moved && since > sizeShare*r.sizeTook
}
