// This file stores new logs at each archive.interval, in the directory and then in the bucket.

package archive

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"ha/internal/contain"
	"ha/internal/wait"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

const (
	// shipTick is how often the archive checks for new transactions, and how soon it repeats a failed upload.
	shipTick = time.Second
	// idleEvery is how often an idle archive records in the bucket that it is still complete.
	idleEvery = 30 * time.Second
	tidyEvery = 5 * time.Minute
	// lastShipTimeout is how long a stopping agent tries to store the last transactions.
	lastShipTimeout = 2 * time.Second
)

// shipper stores the logs as pieces: from the spool in the archive directory, and from there in the bucket.
// A bucket that is unreachable therefore does not make the spool grow.
type shipper struct {
	// writing is held while pieces are added to the directory, and while the archive decides where its logs continue.
	writing sync.Mutex

	mu          sync.Mutex
	id          string
	dir, bucket *destination
	inDir       Status // what the directory had after the last shipment
	uploaded    Status // what the bucket had after the last upload
	inBucket    state  // the state that the bucket has
	dirErr      string
	bucketErr   string
}

// destinations returns the destinations of the archive with the given ID. bucket is nil if there is none.
func (a *Archive) destinations(id string) (dir, bucket *destination) {
	s := &a.shipper
	s.mu.Lock()
	defer s.mu.Unlock()
	if id != "" && id != s.id {
		source := cutter{dir: Dir(a.spool(id)), work: a.work(), recipients: a.cfg.Recipients, line: a.cfg.Line}
		s.id = id
		s.inDir = Status{}
		s.uploaded = Status{}
		s.inBucket = state{}
		s.dir = &destination{Stored: Dir(a.cfg.Dir).stored(""), source: source}
		source.dir = Dir(a.cfg.Dir)
		if a.cfg.Bucket != nil {
			s.bucket = &destination{Stored: a.cfg.Bucket(id), source: source, upstream: s.dir}
		}
	}
	return s.dir, s.bucket
}

// ship stores new logs until ctx is done.
func (a *Archive) ship(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	shipped := make(chan struct{}, 1)
	wg.Go(contain.Func(ctx, func() {
		for wait.For(ctx, tidyEvery) == nil {
			if err := a.tidy(ctx, time.Now()); err != nil && ctx.Err() == nil {
				a.cfg.Log.Warn("cannot merge the pieces of the archive", "err", err)
			}
		}
	}))
	if a.cfg.Bucket != nil {
		wg.Go(contain.Func(ctx, func() { a.keepUploading(ctx, shipped) }))
	}
	var last Status
	var lastAt time.Time
	for wait.Idle(ctx, shipTick) == nil {
		st := a.Status()
		if st.id == "" || !due(&st, &last, time.Since(lastAt), a.cfg.Interval) {
			continue
		}
		began := time.Now()
		if a.note(ctx, &a.shipper.dirErr, a.shipToDir(ctx), "binary logs not stored in the archive") {
			last, lastAt = st, began
			select {
			case shipped <- struct{}{}:
			default:
			}
		}
	}
}

// due reports whether the logs must be shipped. It counts the interval from the last shipped commit, not from the
// last shipment, so that the wait until a transaction is safe does not add to what can be lost.
func due(now, last *Status, since, interval time.Duration) bool {
	if now.end == last.end && now.id == last.id && now.unlogged.Equal(last.unlogged) {
		return since >= idleEvery
	}
	return since >= interval-shipTick/2 || since >= interval/4 && time.Since(last.UpTo) >= interval
}

func (a *Archive) keepUploading(ctx context.Context, shipped <-chan struct{}) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-shipped:
		case <-again:
		}
		if again = nil; !a.note(ctx, &a.shipper.bucketErr, a.upload(ctx), "binary logs not copied to the object store") {
			again = time.After(shipTick)
		}
	}
}

// note saves the result of a shipment in *problem, and reports whether it succeeded.
func (a *Archive) note(ctx context.Context, problem *string, err error, what string) bool {
	a.shipper.mu.Lock()
	defer a.shipper.mu.Unlock()
	switch {
	case err == nil:
		*problem = ""
	case ctx.Err() == nil:
		if *problem == "" {
			a.cfg.Log.Warn(what, "err", err) //nolint:sloglint // every caller passes a constant message
		}
		*problem = textOf(err)
	}
	return err == nil
}

// shipLast stores what has arrived since the last shipment, when the agent stops.
func (a *Archive) shipLast(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastShipTimeout)
	defer cancel()
	if err := errors.Join(a.noteUnlogged(ctx), a.shipToDir(ctx), a.upload(ctx)); err != nil {
		a.cfg.Log.Warn("the last binary logs will be stored when the agent starts again", "err", err)
	}
}

// shipToDir moves the new part of the spool to the archive directory. Without encryption, there is usually none.
func (a *Archive) shipToDir(ctx context.Context) error {
	s := &a.shipper
	s.writing.Lock()
	defer s.writing.Unlock()
	st := a.Status()
	if st.id == "" {
		return nil
	}
	dir, _ := a.destinations(st.id)
	if len(a.cfg.Recipients) > 0 {
		if err := xtra.CheckSpace(a.cfg.Dir, a.cfg.Size); err != nil {
			return a.diskFull(a.cfg.Dir, err)
		}
	}
	if err := dir.extend(ctx, st.end); err != nil {
		return err
	}
	s.mu.Lock()
	s.inDir = st
	s.mu.Unlock()
	return dir.putState(ctx, state{})
}

// upload brings the bucket up to date with the last shipment to the directory.
func (a *Archive) upload(ctx context.Context) error {
	s := &a.shipper
	s.mu.Lock()
	bucket, inDir, next := s.bucket, s.inDir, s.inBucket
	s.mu.Unlock()
	if bucket == nil {
		return nil
	}
	if err := a.cfg.BucketReady(); err != nil {
		return err
	}
	unlogged, err := Dir(a.cfg.Dir).Unlogged(ctx)
	if err != nil {
		return err
	}
	if err := bucket.load(ctx); err != nil {
		return err
	}
	if !slices.Equal(next.Unlogged, unlogged) { // the warning must not arrive after the logs that it is about
		next.Unlogged = unlogged
		if err := bucket.putState(ctx, next); err != nil {
			return err
		}
	}
	if err := bucket.extend(ctx, inDir.end); err != nil {
		return err
	}
	if c, err := Dir(a.cfg.Dir).Complete(ctx); err == nil && inDir.Has.Contains(c.Set) {
		next.Complete = c
	}
	if err := bucket.putState(ctx, next); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bucket == bucket {
		s.inBucket, s.uploaded = next, inDir
	}
	return nil
}

// tidy merges pieces, and deletes the files of the spool that are no longer needed.
func (a *Archive) tidy(ctx context.Context, now time.Time) error {
	dir, bucket := a.destinations("")
	if dir == nil {
		return nil
	}
	a.shipper.mu.Lock()
	shipped := a.shipper.inDir.end.Number
	a.shipper.mu.Unlock()
	unfinished, _ := filepath.Glob(filepath.Join(a.cfg.Dir, PiecesDir, "*.piece.writing")) // left by a killed agent
	for _, name := range unfinished {
		if info, err := os.Stat(name); err == nil && now.Sub(info.ModTime()) > mergedFor {
			_ = os.Remove(name)
		}
	}
	have := dir.current()
	err := dir.tidy(ctx, now)
	if err == nil && len(have) > 0 {
		keep := have[len(have)-1].number
		if len(a.cfg.Recipients) == 0 { // encryption was turned off, so the spool's last file is closed too
			keep = shipped
		}
		err = trimSpool(ctx, dir.source.dir, keep)
	}
	if bucket != nil && a.cfg.BucketReady() == nil {
		uploaded, _, _ := bucket.position()
		if err = errors.Join(err, bucket.tidy(ctx, now)); err == nil && a.cfg.Temporary {
			_, err = Prune(ctx, dir.Stored, uploaded.Number)
		}
	}
	return err
}

// trimSpool deletes the files before the one with the number keep.
func trimSpool(ctx context.Context, spool Dir, keep int) error {
	names, err := spool.Names(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		if err == nil && Number(name) < keep {
			err = spool.Remove(ctx, name)
		}
	}
	return err
}

// UploadProblem explains why the logs do not reach the bucket. It is empty while they do.
func (a *Archive) UploadProblem() string {
	a.shipper.mu.Lock()
	defer a.shipper.mu.Unlock()
	return a.shipper.bucketErr
}

// Reach describes the end of the stored logs.
type Reach struct {
	ID string // the archive's
	// Begin is the GTID set at which this process began the archive or last left a gap, if it did.
	Begin, End gtid.Set
	Last       time.Time // the last commit
	Complete   Complete
	Unlogged   []Span
}

// Reach returns how far the logs in the bucket reach or, without a bucket, those in the directory. It lists no pieces.
func (a *Archive) Reach(ctx context.Context) (r Reach, err error) {
	s := &a.shipper
	s.mu.Lock()
	st, complete := s.uploaded, s.inBucket.Complete
	if a.cfg.Bucket == nil {
		st = s.inDir
	}
	s.mu.Unlock()
	if a.cfg.Bucket == nil {
		complete, _ = Dir(a.cfg.Dir).Complete(ctx)
		if len(a.cfg.Recipients) == 0 {
			st = a.Status()
		}
	}
	if st.id == "" || st.Has.IsEmpty() {
		return r, ErrNotYet
	}
	r = Reach{ID: st.id, Begin: st.begin, End: st.Has, Last: st.UpTo}
	if r.End.Contains(complete.Set) {
		r.Complete = complete
	}
	r.Unlogged, err = Dir(a.cfg.Dir).Unlogged(ctx)
	return r, err
}
