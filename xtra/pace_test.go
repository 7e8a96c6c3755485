package xtra

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/polltest"
)

// dirty returns the number of bytes of a file that are not yet on the disk.
func dirty(t *testing.T, name string) int64 {
	t.Helper()
	f, err := os.Open(name)
	must(t, err)
	defer f.Close()
	var cache unix.Cachestat_t
	switch err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &cache, 0); {
	case errors.Is(err, unix.ENOSYS):
		t.Skip("THIS KERNEL DOES NOT SAY WHAT IS DIRTY (CACHESTAT, LINUX 6.5): WHETHER A COPY IS PUSHED IS NOT TESTED")
	case err != nil:
		t.Fatal(err)
	}
	return int64(cache.Dirty+cache.Writeback) * int64(os.Getpagesize())
}

func onDisk(t *testing.T, dir string) {
	t.Helper()
	var fs unix.Statfs_t
	must(t, unix.Statfs(dir, &fs))
	if fs.Type == unix.TMPFS_MAGIC {
		t.Skip("TMPDIR IS NO DISK: WHETHER A COPY IS PUSHED TO ONE IS NOT TESTED")
	}
}

// Receiving never runs far ahead of the disk.
func TestAReceivedFileIsPushedToTheDisk(t *testing.T) {
	dir := t.TempDir()
	onDisk(t, dir)
	name, most := filepath.Join(dir, "big.ibd"), int64(0)
	content := make([]byte, 64<<20)
	_, err := writeFile(t.Context(), name, bytes.NewReader(content), func(int64) { most = max(most, dirty(t, name)) })
	must(t, err)
	if most > 3*writeAhead || most == 0 {
		t.Errorf("%d MB of a file are in memory only", most>>20)
	}
}

// A copy is flushed while it is being made. The kernel alone would take longer than this test waits.
func TestACopyIsPushedToTheDisk(t *testing.T) {
	p := Place{DataDir: filepath.Join(t.TempDir(), "data")}
	put(t, p.DataDir, server("v1"))
	onDisk(t, p.DataDir)
	must(t, p.Prepare())
	err := p.Take(t.Context(), func(_ context.Context, dir string) error {
		put(t, dir, server("v2"))
		name := filepath.Join(dir, "app", "big.ibd") // a new file: ext4 syncs a truncated one
		must(t, os.WriteFile(name, make([]byte, 8<<20), 0o600))
		polltest.Succeeds(t, 4*time.Second, "the copy is on disk", polltest.Described(func() (bool, string) {
			n := dirty(t, name)
			return n <= 0, fmt.Sprintf("%d bytes are in memory only", n)
		}))
		return nil
	})
	must(t, err)
}

// Old data are removed in steps with pauses. The next copy or start removes what a stopped removal left.
func TestOldDataAreRemovedGradually(t *testing.T) {
	for name, tc := range map[string]struct{ stopAfter, pauses int }{
		"to the end":  {100, 6},
		"interrupted": {2, 3},
	} {
		t.Run(name, func(t *testing.T) {
			p := placeWith(t, "", ".old")
			for name, size := range map[string]int64{"big.ibd": 5 * freeStep, "half.ibd": freeStep / 2, "other half.ibd": freeStep / 2, "linked.ibd": 2 * freeStep} {
				must(t, os.WriteFile(filepath.Join(p.Old(), name), nil, 0o600))
				must(t, os.Truncate(filepath.Join(p.Old(), name), size))
			}
			pauses := 0
			last := bytesIn(t, p.Old()) - 2*freeStep // a hard-linked file is not truncated
			kept := filepath.Join(t.TempDir(), "a link to it")
			must(t, os.Link(filepath.Join(p.Old(), "linked.ibd"), kept))
			done, err := p.DropOld(func() bool {
				pauses++
				now := bytesIn(t, p.gone())
				if _, err := os.Stat(filepath.Join(p.gone(), "linked.ibd")); err == nil {
					now -= 2 * freeStep
				}
				if last-now > freeStep+100 {
					t.Errorf("%d bytes at once", last-now)
				}
				last = now
				return pauses <= tc.stopAfter
			})
			must(t, err)
			if pauses != tc.pauses || done != (tc.stopAfter >= tc.pauses) {
				t.Errorf("%d pauses, want %d; done %v", pauses, tc.pauses, done)
			}
			is(t, p.DataDir, "")
			if _, there := p.Replaced(); there {
				t.Error("what is half removed looks like old data")
			}
			must(t, os.MkdirAll(p.clone(), 0o700)) // left by a canceled copy
			must(t, os.MkdirAll(p.fresh(), 0o700))
			if done, err := p.Sweep(func() bool { return true }); !done || err != nil {
				t.Error(done, err)
			}
			if info, err := os.Stat(kept); err != nil || info.Size() != 2*freeStep {
				t.Errorf("what has another name was cut short: %v, %v", info, err)
			}
			if left, _ := filepath.Glob(p.DataDir + ".*"); len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

func bytesIn(t *testing.T, dir string) (n int64) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		info, err := e.Info()
		must(t, err)
		n += info.Size()
	}
	return n
}
