package xtra

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// smallDisk mounts a file system of 40 MiB, whose reserve is 2 MiB.
func smallDisk(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=40m"); err != nil {
		t.Skipf("cannot mount a tmpfs here: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

func TestCheckSpace(t *testing.T) {
	dir := filepath.Join(smallDisk(t), "not", "made", "yet")
	must(t, CheckSpace(dir, 38<<20))
	if err := CheckSpace(dir, 38<<20+1); !errors.Is(err, ErrNoSpace) || !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("a write into the reserve: %v", err)
	}
}

func TestMeterStopsAtTheReserveAndResumes(t *testing.T) {
	dir := smallDisk(t)
	f, err := os.Create(filepath.Join(dir, "log"))
	must(t, err)
	defer f.Close()
	m, block := Meter{Dir: dir}, make([]byte, 64<<10)
	for m.Take(len(block)) == nil {
		_, err := f.Write(block) // fails if the disk fills up
		must(t, err)
	}
	if s, err := SpaceOf(dir); err != nil || s.Free != s.Reserve {
		t.Fatalf("stopped at %+v, %v", s, err)
	}
	must(t, f.Truncate(0))
	must(t, m.Take(len(block)))
}

func TestWatchStopsAWriter(t *testing.T) {
	dir := smallDisk(t)
	name := filepath.Join(dir, "copy")
	must(t, Watch(t.Context(), dir, func(context.Context) error { return os.WriteFile(name, make([]byte, 30<<20), 0o600) }))
	err := Watch(t.Context(), dir, func(ctx context.Context) error {
		must(t, os.WriteFile(name, make([]byte, 39<<20), 0o600))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(30 * time.Second):
			return nil
		}
	})
	if !errors.Is(err, ErrNoSpace) {
		t.Fatalf("a writer in the reserve: %v", err)
	}
	err = Watch(t.Context(), dir, func(context.Context) error { return errors.New("it was started") })
	if !errors.Is(err, ErrNoSpace) {
		t.Fatalf("a start without room: %v", err)
	}
}
