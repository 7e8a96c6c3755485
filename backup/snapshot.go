// This file manages the clone that a donor keeps while a packed backup is fetched.

package backup

import (
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"ha/api"
	"ha/api/stream"
	"ha/backup/pack"
	"ha/internal/contain"
	"ha/xtra"
)

// ResumeWithin is how long a donor keeps the snapshot of an interrupted backup.
const ResumeWithin = 15 * time.Minute

// hungAfter is how long a connected client may fetch nothing before another backup can replace its snapshot.
const hungAfter = 5 * time.Minute

// evictTimeout limits how long a new backup waits for the previous snapshot to be deleted. The client gets no data meanwhile.
const evictTimeout = stream.Stall / 2

// snapshotInfo describes a snapshot to the client.
type snapshotInfo struct {
	ID       string        `json:"id"`
	Manifest xtra.Manifest `json:"manifest"` // without the parts and the base
}

// snapshot is a prepared clone on the donor. A client fetches the objects of a packed backup from it, several at
// a time and as often as it needs to. The donor compresses and encrypts them, so the data never leave it readable.
type snapshot struct {
	snapshotInfo
	dir    string
	packer *pack.Packer
	pace   stream.Pace

	held     atomic.Bool  // a client has a hold request open
	requests atomic.Int32 // the other requests that are running
	lastUse  atomic.Int64 // Unix time at which the last of those ended
	stored   atomic.Bool  // the client has reported success
	failure  atomic.Pointer[error]
	release  context.CancelFunc // begins the deletion
	hurry    context.CancelFunc // makes the deletion run at full speed
	released context.Context
	gone     chan struct{} // closed when the files are deleted and the donor is free

	planning sync.Mutex
	plan     atomic.Pointer[api.SnapshotPlan]
}

// newSnapshot takes over the prepared clone, and with it d.running.
func (d *Donor) newSnapshot(m xtra.Manifest, req api.SnapshotRequest) (*snapshot, error) {
	packer, err := pack.NewPacker(d.data(), filepath.Join(d.dir(), pack.BlocksName), req.Recipients)
	if err != nil {
		return nil, err
	}
	m.Packed, m.Tree = &xtra.Packed{Recipients: req.Recipients}, xtra.Tree{Dirs: []string{}, Files: []xtra.File{}}
	m.Packed.Files, m.Bytes = packer.Size()
	s := &snapshot{snapshotInfo: snapshotInfo{ID: rand.Text(), Manifest: m}, dir: d.dir(), packer: packer, gone: make(chan struct{})}
	s.pace.Limit = req.Throttle
	s.touch()
	gently, hurry := context.WithCancel(context.Background())
	s.hurry = hurry
	s.released, s.release = context.WithCancel(gently)
	d.snapshot.Store(s)
	keep := contain.Err(gently, func() error { d.keep(gently, s); return nil })
	go func() {
		if err := keep(); err != nil {
			d.Log.Error("this node takes no further backup until its agent is restarted", "err", err)
		}
	}()
	return s, nil
}

// keep deletes the snapshot when it is released, when it has been unused for ResumeWithin, or when the disk is nearly full.
func (d *Donor) keep(gently context.Context, s *snapshot) {
	err := watchSpace(s.released, s.dir, d.spaceHint(), s.awaitExpiry)
	if s.released.Err() == nil {
		d.Log.Warn("deleting the snapshot of an unfinished backup", "err", err)
		s.fail(err)
		s.hurry()
	}
	if s.stored.Load() {
		d.count(nil)
		d.Log.Info("backup done", "took", time.Since(s.Manifest.Began).Round(time.Millisecond), "bytes", s.Manifest.Bytes)
	} else {
		d.count(errSnapshotGone)
	}
	_ = s.packer.Close() // the file is about to be deleted
	d.remove(func(dir string) error { return xtra.RemoveGently(gently, dir) })
	s.hurry()
	d.snapshot.Store(nil)
	d.running.Unlock()
	close(s.gone)
}

func (s *snapshot) awaitExpiry(ctx context.Context) error {
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for s.usedWithin(ResumeWithin) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return errSnapshotGone
}

// usedWithin reports whether the client has made progress. Its hold request proves none, because it stays open if the client hangs.
func (s *snapshot) usedWithin(d time.Duration) bool {
	return s.requests.Load() > 0 || time.Since(time.Unix(s.lastUse.Load(), 0)) < d
}

func (s *snapshot) touch() { s.lastUse.Store(time.Now().Unix()) }

// fail records why the snapshot is unusable. Later requests are answered with that error.
func (s *snapshot) fail(err error) { s.failure.CompareAndSwap(nil, &err) }

// evict deletes the snapshot unless a client is using it, and waits for that.
func (s *snapshot) evict(ctx context.Context) {
	if s.held.Load() && s.usedWithin(hungAfter) && s.released.Err() == nil {
		return
	}
	s.hurry()
	select {
	case <-s.gone:
	case <-ctx.Done():
	case <-time.After(evictTimeout):
	}
}

// baseFile holds the block checksums of the base backup.
func (s *snapshot) baseFile() string { return filepath.Join(s.dir, "base") }

// makePlan divides the snapshot into parts. Later calls return the same plan.
func (s *snapshot) makePlan(ctx context.Context, incremental bool, report func(done, total int64)) error {
	s.planning.Lock()
	defer s.planning.Unlock()
	if s.plan.Load() != nil {
		return nil
	}
	var base *io.SectionReader
	if incremental {
		f, err := os.Open(s.baseFile())
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return err
		}
		base = io.NewSectionReader(f, 0, info.Size())
	}
	var done int64
	parts, bytes, err := s.packer.Plan(ctx, base, serialized(func(n int64) {
		done += n
		report(done, s.Manifest.Bytes)
	}))
	if err == nil {
		s.plan.Store(&api.SnapshotPlan{Parts: parts, Bytes: bytes})
	}
	return err
}

// serialized returns a function that lets only one goroutine call progress at a time.
func serialized(progress func(n int64)) func(n int64) {
	var mu sync.Mutex
	return func(n int64) {
		mu.Lock()
		defer mu.Unlock()
		progress(n)
	}
}
