// This file keeps large copies and deletions from stalling commits.

package xtra

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"ha/internal/platform"
	"ha/internal/wait"
)

// Large writes and deletions are throttled, because they would delay MySQL's commits on the same disk.
const (
	flushEvery = 50 * time.Millisecond
	// flushShare limits the CPU use of flushRepeatedly: after each scan, it pauses this many times the scan's duration.
	flushShare = 10
	// freeStep is how many bytes of a file are deleted at a time. With the discard mount option, every step causes disk I/O.
	freeStep = 16 << 20
	// FreePause is the pause after each 16 MiB that are deleted, which limits deletion to 800 MB/s.
	FreePause = 20 * time.Millisecond
	// writeAhead is how many bytes Paced lets the kernel buffer before it starts flushing them to the disk.
	writeAhead = 4 << 20
)

// Paced writes a new file no faster than the disk. Otherwise the kernel would buffer gigabytes,
// and every commit's fsync on that disk would wait for all of them.
type Paced struct {
	File *os.File
	// These count the bytes written to the file, submitted to the disk, and confirmed by the disk.
	written, submitted, stored int64
}

func (p *Paced) Write(b []byte) (int, error) {
	n, err := p.File.Write(b)
	p.written += int64(n)
	if p.written-p.submitted < writeAhead {
		return n, err
	}
	platform.Writeback(p.File, p.submitted, p.written-p.submitted, false)
	if p.submitted > p.stored {
		platform.Writeback(p.File, p.stored, p.submitted-p.stored, true)
	}
	p.stored, p.submitted = p.submitted, p.written
	return n, err
}

// WithWriteback runs write and meanwhile flushes the files below dir to the disk.
func WithWriteback(ctx context.Context, dir string, write func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go flushRepeatedly(ctx, dir) // do not wait for this goroutine, because the disk may hang
	return write()
}

// flushRepeatedly keeps flushing the files below dir to the disk, until ctx is done. Otherwise the kernel
// would buffer them for 30 seconds, and a commit's fsync would then have to wait for gigabytes.
func flushRepeatedly(ctx context.Context, dir string) {
	for pause := flushEvery; wait.Sleep(ctx, pause); {
		began := time.Now()
		_ = filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() {
				return nil // skipping a file is harmless, because all files are synced at the end
			}
			if f, err := os.Open(name); err == nil {
				platform.Writeback(f, 0, 0, false)
				_ = f.Close()
			}
			return ctx.Err()
		})
		pause = max(flushEvery, flushShare*time.Since(began))
	}
}

// RemoveGently removes dir in small steps, because freeing a large file at once stalls other
// users of the disk. Once ctx is done it removes the rest without pauses.
func RemoveGently(ctx context.Context, dir string) error {
	_, err := removeGently(dir, func() bool {
		wait.Sleep(ctx, FreePause)
		return true
	})
	return err
}

// removeGently removes dir in steps and calls pause after each, stopping if pause returns false.
// dir must not be in use.
func removeGently(dir string, pause func() bool) (done bool, err error) {
	stop := errors.New("stop")
	var freed int64
	free := func(n int64) error {
		freed += n
		if freed < freeStep {
			return nil
		}
		if freed = 0; pause() {
			return nil
		}
		return stop
	}
	err = filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		size := info.Size()
		if sys(info).Nlink > 1 { // truncating would damage the other hard links
			size = 0
		}
		for ; size > freeStep && os.Truncate(name, size-freeStep) == nil; size -= freeStep {
			if err := free(freeStep); err != nil {
				return err
			}
		}
		if err := os.Remove(name); err != nil {
			return err
		}
		return free(size)
	})
	switch {
	case errors.Is(err, stop):
		return false, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return false, err
	}
	return true, os.RemoveAll(dir)
}
