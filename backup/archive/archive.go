// Package archive stores the cluster's binary logs in a directory and a bucket, for `ha restore --binlogs`.
// The files have no gaps across restarts and failovers, and hold only transactions that the
// cluster can no longer lose.
//
// Start at archive.go, which receives the logs. ship.go stores them, and fill.go fills a gap from another server.
// agent/binlogs runs the archive in an agent, and tells it which server and which transactions it may trust. Package
// backup replays the logs.
package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/internal/contain"
	"ha/internal/crypt"
	"ha/internal/history"
	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
	"ha/raftfsm"
	"ha/xtra"
)

const (
	fileSize     = 64 << 20    // size at which a log file is rotated and compressed
	syncEvery    = time.Second // interval between syncs
	minPause     = time.Second // shortest pause before a failed binary log stream is restarted
	maxPause     = 5 * time.Second
	queryTimeout = 5 * time.Second
	// maxHold limits how long the archive waits until the cluster can no longer lose a transaction.
	// The binary log stream is then restarted, because the server's history may have changed.
	maxHold = 30 * time.Second
)

// Source is the local MySQL server, whose binary log is archived.
type Source interface {
	History(ctx context.Context) (executed, purged gtid.Set, err error)
	Dump(ctx context.Context, have gtid.Set, each func(binlog.Event) error) error
}

// Config configures an Archive.
type Config struct {
	Dir    string
	Source Source
	// Line ends with the history that the logs belong to. An Archive serves one history.
	Line history.Line
	// Start, if set, returns the transactions after which an empty archive begins. The default is purged, which
	// precedes the server's oldest log.
	Start func(ctx context.Context, purged gtid.Set) (gtid.Set, error)
	// Temporary makes Dir keep the logs only until the bucket has them. No operator looks after such a directory,
	// so the archive also goes on after a gap that no member can fill.
	Temporary bool
	// Fill, if set, streams from another server the transactions in upTo that are not in have.
	Fill func(ctx context.Context, have, upTo gtid.Set, each func(binlog.Event) error) error
	// Safe returns the transactions that no failover can lose any more. settled is false during a change of
	// primary, when the set may be incomplete. The channel changed is closed when either result may have changed.
	Safe func() (set gtid.Set, settled bool, changed <-chan struct{})
	// Primary, if set, returns the primary's latest report, or nil if no primary holds a valid lease.
	Primary func(context.Context) *raftfsm.Report
	// Unlogged, if set, returns when data was last written without the binary log (sql_log_bin=0).
	// It returns the current time while such a load is running, and zero if there never was one.
	Unlogged func() time.Time
	// Spool is a directory on this host for temporary files. Recipients and Bucket need it.
	Spool string
	// Recipients are the public keys that the logs are encrypted to, if any.
	Recipients crypt.Recipients
	// Bucket, if set, returns the copy in the object store of the archive with the given ID.
	Bucket func(id string) *Stored
	// BucketReady, if set, fails while the bucket must not be used.
	BucketReady func() error
	// Interval is how often new logs are stored in the bucket and, with encryption, in Dir.
	Interval time.Duration
	Size     int64 // size at which a log file is rotated; default 64 MB
	Log      *slog.Logger
}

// Status is the state of an archive.
type Status struct {
	UpTo time.Time // commit time of the last archived transaction; zero if unknown
	Has  gtid.Set  // transactions that are archived, or were committed before the archive began
	// Code and Problem explain why archiving has stopped. They are empty while it works.
	Code, Problem string
	// Lost has archived transactions that the primary was seen to lack. It may use their GTIDs again.
	Lost gtid.Set

	id       string          // the archive's ID; empty until the archive is opened with a spool
	begin    gtid.Set        // see Reach.Begin
	unlogged time.Time       // the last time that was recorded in statefile.ArchiveUnlogged
	end      logstore.Extent // the position up to which the log files are durable
}

// Archive writes binary logs to one directory. Create it with New and call Run once.
type Archive struct {
	cfg   Config
	store *logstore.Store // nil until the directory is opened
	safe  gtid.Set
	meter xtra.Meter
	// begun is the last transaction that began, and current is its size so far.
	begun   binlog.TxHeader
	current int64
	// unsized is true if that transaction did not declare its length, so that no space was reserved for it.
	unsized bool

	shipper shipper
	// gapSince is when the archive found a gap that it has not filled or passed since.
	gapSince time.Time

	mu     sync.Mutex
	status Status
}

// New returns an Archive without accessing the disk.
func New(cfg Config) *Archive {
	cfg.Size = cmp.Or(cfg.Size, fileSize)
	if cfg.BucketReady == nil {
		cfg.BucketReady = func() error { return nil }
	}
	return &Archive{cfg: cfg, meter: xtra.Meter{Dir: cfg.Dir}}
}

// Status returns the current state. It is safe for concurrent use.
func (a *Archive) Status() Status {
	a.mu.Lock()
	st := a.status
	a.mu.Unlock()
	a.shipper.mu.Lock()
	defer a.shipper.mu.Unlock()
	if st.Code == "" && a.shipper.dirErr != "" {
		st.Code, st.Problem = coded.CodeArchiveFailed, a.shipper.dirErr
	}
	return st
}

// Location returns the archive's directory, and its ID once it is opened.
func (a *Archive) Location() (dir, id string) { return a.cfg.Dir, a.Status().id }

// ErrNotYet means that an archive has to wait for the server or the cluster, which is no problem of its own.
var ErrNotYet = errors.New("no binary logs have been stored yet")

// textOf returns an error's message with its hint.
func textOf(err error) string {
	if own, ok := errors.AsType[*coded.Error](err); ok && own.Hint != "" {
		return err.Error() + "; " + own.Hint
	}
	return err.Error()
}

func failed(err error) error {
	if err == nil || errors.Is(err, ErrNotYet) {
		return err
	}
	return coded.Coded(coded.CodeArchiveFailed, "%w", err)
}

// Run archives binary logs until ctx is done, and retries after errors. Errors of the archive appear
// in Status. Errors of the MySQL server do not, because the agent reports those separately.
func (a *Archive) Run(ctx context.Context) {
	var wg sync.WaitGroup
	if a.cfg.Spool != "" {
		_ = os.RemoveAll(a.work()) // left by a killed agent
		defer a.shipLast(ctx)
		wg.Go(contain.Func(ctx, func() { a.ship(ctx) }))
	}
	defer wg.Wait()
	if a.cfg.Primary != nil {
		wg.Go(contain.Func(ctx, func() { a.recordComplete(ctx) }))
	}
	if a.cfg.Unlogged != nil {
		wg.Go(contain.Func(ctx, func() { a.recordUnlogged(ctx) }))
	}
	for pause := minPause; ctx.Err() == nil; pause = min(2*pause, maxPause) {
		began := time.Now()
		err := a.archive(ctx)
		a.report(ctx, err)
		if time.Since(began) > maxPause {
			pause = minPause
		}
		wait.Sleep(ctx, pause)
	}
}

func (a *Archive) report(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	code := coded.CodeOf(err)
	a.mu.Lock()
	defer a.mu.Unlock()
	if code == "" {
		a.status.Code, a.status.Problem = "", ""
		a.cfg.Log.Debug("archive interrupted", "err", err)
		return
	}
	if err.Error() != a.status.Problem {
		a.cfg.Log.Warn("archiving stopped", "code", code, "err", err)
	}
	a.status.Code, a.status.Problem = code, err.Error()
}

// archive opens the directory and appends to it until an error occurs.
func (a *Archive) archive(ctx context.Context) (err error) {
	release, err := lock(a.cfg.Dir)
	if err != nil {
		return failed(err)
	}
	defer release()
	if err := Dir(a.cfg.Dir).label(ctx, a.cfg.Line); err != nil {
		return failed(err)
	}
	id, err := a.open(ctx)
	if err != nil {
		return failed(err)
	}
	defer func() { err = errors.Join(err, failed(a.store.Close())) }()
	have, err := a.checkContinuity(ctx)
	a.mu.Lock()
	a.status.UpTo, a.status.Has = a.store.LastCommit(), have
	a.status.id, a.status.end = id, a.store.End()
	a.mu.Unlock()
	if coded.CodeOf(err) == coded.CodeArchiveGap && a.cfg.Fill != nil {
		filled, stopped := a.fill(ctx, have)
		if !filled && stopped == nil {
			filled, stopped = a.skipGap(ctx)
		}
		if !filled || stopped != nil {
			return cmp.Or(stopped, err)
		}
		have, err = a.checkContinuity(ctx)
	}
	if err != nil {
		return err
	}
	return a.cfg.Source.Dump(ctx, have, func(s binlog.Event) error { return a.event(ctx, s) })
}

// lock keeps other agents from using the archive. It does not create a missing directory, because
// that would start a second archive if the archive's disk is merely not mounted.
func lock(dir string) (release func(), err error) {
	release, err = xtra.LockDir(dir)
	if errors.Is(err, xtra.ErrLocked) {
		return nil, fmt.Errorf("another agent is using the archive %s: %w", dir, err)
	}
	return release, err
}

// checkContinuity checks that the server's history continues where the archive ends, and returns
// the archive's GTID set.
func (a *Archive) checkContinuity(ctx context.Context) (gtid.Set, error) {
	limited, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	executed, purged, err := a.cfg.Source.History(limited)
	if err != nil {
		return gtid.Set{}, err
	}
	if a.store.End().Number == 0 && a.store.Before.IsEmpty() {
		a.store.Before = purged
		if a.cfg.Start != nil {
			a.store.Before, err = a.cfg.Start(ctx, purged)
			if err != nil {
				return gtid.Set{}, failed(err)
			}
		}
		a.beginsAt(a.store.Before)
	}
	have, err := a.store.Set()
	if err != nil {
		return have, failed(err)
	}
	lacks := have.Beyond(executed)
	if lost := a.lost(ctx, have, executed); !lost.IsEmpty() {
		return have, coded.Coded(coded.CodeArchiveDiverged, "the archive %s holds the transactions %s, which the cluster does not have", a.cfg.Dir, lost)
	}
	if gap := purged.Beyond(have); !gap.IsEmpty() {
		return have, coded.Coded(coded.CodeArchiveGap,
			"the transactions %s are not in the archive %s, and are no longer in the server's binary logs", gap, a.cfg.Dir)
	}
	if lacks.IsEmpty() {
		return have, nil
	}
	return have, fmt.Errorf("the server has not yet applied the transactions %s, which are already archived", lacks)
}

// lost returns the archived transactions that the cluster does not have. executed is the server's GTID set.
func (a *Archive) lost(ctx context.Context, have, executed gtid.Set) gtid.Set {
	safe, settled, _ := a.cfg.Safe()
	if known := a.Status().Lost.Intersect(have); !known.IsEmpty() || !settled {
		return known
	}
	lost := have.Beyond(executed.Union(safe))
	if lost.IsEmpty() || a.cfg.Primary == nil {
		return lost
	}
	if r := a.cfg.Primary(ctx); r != nil { // this node's copy of the state may be old
		lost = have.Beyond(executed.Union(safe).Union(r.Executed))
		a.mu.Lock()
		defer a.mu.Unlock()
		a.status.Lost = lost
	}
	return lost
}

// event archives one event from the server.
func (a *Archive) event(ctx context.Context, s binlog.Event) error {
	switch {
	case s.Format:
		a.store.SetFormat(s.Raw)
		return nil
	case s.Idle:
		return failed(a.sync())
	case s.Begins == nil:
		need := len(s.Raw)
		if s.Ends && a.unsized { // the disk does not show the events that are still buffered
			need += int(a.current)
		}
		if err := a.meter.Take(need); err != nil {
			return a.diskFull(a.meter.Dir, err)
		}
		if s.Recomputed {
			if err := Dir(a.cfg.Dir).addRecomputed(ctx, &a.begun); err != nil {
				return failed(err)
			}
		}
		if err := a.store.Append(s.Raw); err != nil {
			return failed(err)
		}
		a.current += int64(len(s.Raw))
	default:
		if err := a.awaitSafe(ctx, s.Begins); err != nil {
			return err
		}
		if err := a.reserve(s.Begins.Length); err != nil {
			return a.diskFull(a.meter.Dir, err)
		}
		if err := a.store.Begin(s.Begins, s.Raw); err != nil {
			return failed(err)
		}
		a.begun = *s.Begins
		a.current = int64(len(s.Raw))
		a.unsized = s.Begins.Length == 0
		a.gapSince = time.Time{}
	}
	if time.Since(a.store.SyncedAt()) > syncEvery {
		return failed(a.sync())
	}
	return nil
}

// reserve checks that the disk has space for a transaction before it is written, if its length is
// known. If the previous transaction filled a whole file, there must also be space to compress that file.
func (a *Archive) reserve(length int64) error {
	if a.current >= a.cfg.Size {
		if err := xtra.CheckSpace(a.meter.Dir, a.current); err != nil {
			return err
		}
	}
	return a.meter.Take(int(length))
}

// diskFull rewrites an out-of-space error without byte counts, so that its text stays constant and is logged only once.
func (a *Archive) diskFull(dir string, err error) error {
	if errors.Is(err, xtra.ErrNoSpace) {
		err = fmt.Errorf("%w in %s: archiving is paused so as not to fill the disk, and resumes when space is freed", xtra.ErrNoSpace, dir)
	}
	return failed(err)
}

// awaitSafe waits until the cluster can no longer lose the transaction. The server's binary log dump thread blocks meanwhile.
func (a *Archive) awaitSafe(ctx context.Context, b *binlog.TxHeader) error {
	if a.safe.Has(b.UUID, b.Tag, b.Number) {
		return nil
	}
	timeout := time.After(maxHold)
	for {
		safe, _, changed := a.cfg.Safe()
		a.safe = safe
		if safe.Has(b.UUID, b.Tag, b.Number) {
			return nil
		}
		if err := a.sync(); err != nil {
			return failed(err)
		}
		select {
		case <-changed:
		case <-timeout:
			return fmt.Errorf("transaction %s cannot be archived yet, because a failover could still lose it", b)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// sync makes the archived events durable, updates the status and clears any problem.
func (a *Archive) sync() error {
	if err := a.store.Sync(); err != nil {
		return err
	}
	has, err := a.store.Set()
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	st := &a.status
	st.UpTo, st.Has, st.end, st.Code, st.Problem = a.store.LastCommit(), has, a.store.End(), "", ""
	return nil
}
