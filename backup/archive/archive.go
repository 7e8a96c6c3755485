// Package archive keeps the cluster's binary logs in a directory, from which
// `ha restore --binlogs` replays them: what a server of the cluster has logged, in
// files that follow on each other without a gap, however often the server, its agent
// or the primary change. Only what can no longer be lost gets there.
package archive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
	"ha/raftfsm"
	"ha/xtra"
)

const (
	fileSize   = 64 << 20    // of a file, before the next is begun and it is compressed
	syncEvery  = time.Second // what is archived is durable that often
	minPause   = time.Second // between two dumps, where the first did not hold
	maxPause   = 5 * time.Second
	askTimeout = 5 * time.Second
	// holdAtMost is how long a transaction is held back in one dump. After it the
	// server is looked at anew: it may have another history by then.
	holdAtMost = 30 * time.Second
)

// Source is the local server.
type Source interface {
	History(ctx context.Context) (executed, purged gtid.Set, err error)
	Dump(ctx context.Context, have gtid.Set, each func(mysqlctl.Sent) error) error
}

// Config is what an archive is made from.
type Config struct {
	Dir    string
	Source Source
	// Safe gives what the cluster can no longer lose, whether that is all that it has,
	// as no epoch is being closed or opened, and a channel that is closed when either
	// may have changed.
	Safe func() (set gtid.Set, settled bool, changed <-chan struct{})
	// Primary, if set, returns the last report of a primary that holds its lease; nil if there is none.
	Primary func(context.Context) *raftfsm.Report
	// Unlogged, if set, returns when data last bypassed the binary log: now while a load goes on,
	// and zero if none have.
	Unlogged func() time.Time
	Size     int64 // of a file; default 64 MB
	Log      *slog.Logger
}

// Status is how an archive is.
type Status struct {
	UpTo time.Time // when the last transaction was committed that it holds; zero: not known
	Has  gtid.Set  // what it holds, and needs no more
	// Code and Problem say why it does not go on; "" if it does.
	Code, Problem string
}

// Archive fills one directory. Make it with New and run it once.
type Archive struct {
	cfg   Config
	store *logstore.Store // nil: not open
	safe  gtid.Set
	room  xtra.Meter
	// large is the length of the last transaction, if it alone fills a file.
	large int64

	mu     sync.Mutex
	status Status
}

// New makes an archive and touches nothing.
func New(cfg Config) *Archive {
	if cfg.Size == 0 {
		cfg.Size = fileSize
	}
	return &Archive{cfg: cfg, room: xtra.Meter{Dir: cfg.Dir}}
}

// Status may be called at any time.
func (a *Archive) Status() Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.status
}

func failed(err error) error {
	if err == nil {
		return nil
	}
	return coded.Coded(coded.CodeArchiveFailed, "%w", err)
}

// Run archives until ctx ends. What goes wrong is tried again, with pauses, and said in
// the status if it is the archive's and not the server's: that has a status of its own.
func (a *Archive) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if a.cfg.Primary != nil {
		wg.Go(func() { a.keepComplete(ctx) })
	}
	if a.cfg.Unlogged != nil {
		wg.Go(func() { a.keepUnlogged(ctx) })
	}
	for pause := minPause; ctx.Err() == nil; pause = min(2*pause, maxPause) {
		began := time.Now()
		err := a.archive(ctx)
		a.tell(ctx, err)
		if time.Since(began) > maxPause {
			pause = minPause
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

func (a *Archive) tell(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	word := coded.Word(err)
	a.mu.Lock()
	defer a.mu.Unlock()
	if word == "" {
		a.status.Code, a.status.Problem = "", ""
		a.cfg.Log.Debug("archive interrupted", "err", err)
		return
	}
	if err.Error() != a.status.Problem {
		a.cfg.Log.Warn("the archive does not go on", "code", word, "err", err)
	}
	a.status.Code, a.status.Problem = word, err.Error()
}

// archive opens the directory and goes on with it, as long as that works.
func (a *Archive) archive(ctx context.Context) (err error) {
	release, err := lock(a.cfg.Dir)
	if err != nil {
		return failed(err)
	}
	defer release()
	if a.store, err = logstore.Open(a.cfg.Dir, a.cfg.Size, true, a.cfg.Log); err != nil {
		return failed(err)
	}
	defer func() { err = errors.Join(err, failed(a.store.Close())) }()
	have, err := a.follows(ctx)
	a.mu.Lock()
	a.status.UpTo, a.status.Has = a.store.At(), have
	a.mu.Unlock()
	if err != nil {
		return err
	}
	return a.cfg.Source.Dump(ctx, have, func(s mysqlctl.Sent) error { return a.event(ctx, s) })
}

// lock keeps two agents from one archive. It is let go when the process ends, too. The
// directory is not made: where a disk is not mounted a second archive would begin.
func lock(dir string) (release func(), err error) {
	release, err = xtra.LockDir(dir)
	if errors.Is(err, xtra.ErrLocked) {
		return nil, fmt.Errorf("another agent has the archive %s: %w", dir, err)
	}
	return release, err
}

// follows sees that the server's history goes on where the archive ends, and returns
// what that holds: where there is none yet, it begins with the server's oldest log.
func (a *Archive) follows(ctx context.Context) (gtid.Set, error) {
	limited, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	executed, purged, err := a.cfg.Source.History(limited)
	if err != nil {
		return gtid.Set{}, err
	}
	a.store.Before = purged
	have, err := a.store.Set()
	if err != nil {
		return have, failed(err)
	}
	lacks := have.Minus(executed)
	safe, settled, _ := a.cfg.Safe()
	if lost := lacks.Minus(safe); settled && !lost.IsEmpty() {
		return have, coded.Coded(coded.CodeArchiveDiverged, "the archive %s holds %s, which the cluster has not", a.cfg.Dir, lost)
	}
	if gap := purged.Minus(have); !gap.IsEmpty() {
		return have, coded.Coded(coded.CodeArchiveGap, "%s are not in the archive %s, and no longer in the server's binary logs", gap, a.cfg.Dir)
	}
	if lacks.IsEmpty() {
		return have, nil
	}
	return have, fmt.Errorf("the server has yet to apply %s, which are archived", lacks)
}

// event takes one that the server sends.
func (a *Archive) event(ctx context.Context, s mysqlctl.Sent) error {
	switch {
	case s.Format:
		a.store.Describe(s.Raw)
		return nil
	case s.Idle:
		return failed(a.sync())
	case s.Begins == nil:
		if err := a.room.Take(len(s.Raw)); err != nil {
			return a.full(err)
		}
		if err := a.store.More(s.Raw); err != nil {
			return failed(err)
		}
	default:
		if err := a.hold(ctx, s.Begins); err != nil {
			return err
		}
		if err := a.roomFor(s.Begins.Length); err != nil {
			return a.full(err)
		}
		if err := a.store.Begin(s.Begins, s.Raw); err != nil {
			return failed(err)
		}
		if a.large = 0; s.Begins.Length >= a.cfg.Size {
			a.large = s.Begins.Length
		}
	}
	if time.Since(a.store.SyncedAt()) > syncEvery {
		return failed(a.sync())
	}
	return nil
}

// roomFor checks that a transaction fits before it is begun. After a large one the store first
// compresses that file, which needs room too.
func (a *Archive) roomFor(length int64) error {
	if a.large > 0 {
		if err := xtra.CheckRoom(a.cfg.Dir, a.large); err != nil {
			return err
		}
	}
	return a.room.Take(int(length))
}

// full words a lack of space without figures, so that the problem is reported only once.
func (a *Archive) full(err error) error {
	if errors.Is(err, xtra.ErrNoRoom) {
		err = fmt.Errorf("%w in %s: the archive stops before the disk is full, and continues when there is room", xtra.ErrNoRoom, a.cfg.Dir)
	}
	return failed(err)
}

// hold waits until a transaction can no longer be lost. Nothing is read meanwhile, so
// the server waits as well.
func (a *Archive) hold(ctx context.Context, b *mysqlctl.Begun) error {
	if a.safe.Has(b.UUID, b.Tag, b.Number) {
		return nil
	}
	enough := time.After(holdAtMost)
	for {
		safe, _, changed := a.cfg.Safe()
		if a.safe = safe; safe.Has(b.UUID, b.Tag, b.Number) {
			return nil
		}
		if err := a.sync(); err != nil {
			return failed(err)
		}
		select {
		case <-changed:
		case <-enough:
			return fmt.Errorf("%s may still be lost", b)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// sync makes what was taken durable, and says how far that is: the archive goes on.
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
	a.status = Status{UpTo: a.store.At(), Has: has}
	return nil
}
