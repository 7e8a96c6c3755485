package xtra

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// stopAt interrupts a swap from v1 to v2 on a simulated mount point, before the named step.
func stopAt(t *testing.T, at string) Place {
	t.Helper()
	p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: true}
	put(t, p.DataDir, server("v1"))
	put(t, p.DataDir, theirs)
	stop(t, p, at)
	return p
}

func stop(t *testing.T, p Place, at string) {
	t.Helper()
	p.Step = func(next string) error {
		if next == at {
			return errCrash
		}
		return nil
	}
	if err := run(t, p, "v2"); !errors.Is(err, errCrash) {
		t.Fatal(err)
	}
}

// A swap that has a journal but has moved nothing is abandoned.
func TestSwapThatMovedNothingIsAbandoned(t *testing.T) {
	for _, at := range []string{"journal", "out", "move ibdata1"} {
		p := stopAt(t, at)
		if swapped, err := p.Recover(); swapped || err != nil || whole(t, p.DataDir) != "v1" {
			t.Errorf("%s: %v, %v, %q", at, swapped, err, whole(t, p.DataDir))
		}
		if left, err := namesIn(p.hidden("")); len(left) > 0 || err != nil {
			t.Errorf("%s: left %v, %v", at, left, err)
		}
		checkTheirs(t, p.DataDir)
	}
}

// Files created meanwhile with conflicting names are put aside and reported.
func TestConflictingFilesAreQuarantined(t *testing.T) {
	for at, strays := range map[string][]string{
		"move mysql.ibd": {"ibdata1"},
		"move app":       {"ibdata1", "mysql.ibd"},
		"emptied":        {"ibdata1", "mysql.ibd", "app/t.ibd"},
		"journal":        {".ha/old"},
		"out":            {".ha/old"},
	} {
		p := stopAt(t, at)
		for _, name := range strays {
			put(t, p.DataDir, map[string]string{name: "stray"})
		}
		var aside []string
		p.OnMovedAside = func(was, is string) {
			aside = append(aside, filepath.Base(was))
			if _, err := os.Lstat(is); err != nil {
				t.Error(err)
			}
		}
		want := map[bool]string{false: "v2", true: "v1"}[at == "journal" || at == "out"]
		if _, err := p.Recover(); err != nil || whole(t, p.DataDir) != want {
			t.Errorf("%s: %v, %q", at, err, whole(t, p.DataDir))
		}
		if want == "v2" && (whole(t, p.Old()) != "v1" || len(aside) == 0) {
			t.Errorf("%s: old %q, aside %v", at, whole(t, p.Old()), aside)
		}
		checkTheirs(t, p.DataDir)
		if _, err := p.Recover(); err != nil {
			t.Errorf("%s, again: %v", at, err)
		}
	}
	p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: true}
	put(t, p.DataDir, server("v1"))
	put(t, p.DataDir, map[string]string{Hidden: "a file"})
	if _, err := p.Recover(); err != nil {
		t.Error(err)
	}
	if err := run(t, p, "v2"); err != nil || whole(t, p.DataDir) != "v2" {
		t.Error(err)
	}
}

// Recovery works, and the old data are found, after the data directory stops being a mount point.
func TestNoMountPointAnyMore(t *testing.T) {
	p := stopAt(t, "move mysql.ibd")
	p.mounted = false
	if !p.Interrupted() || !errors.Is(p.Clean(), ErrNotReplaceable) {
		t.Error("the journal is not seen")
	}
	if swapped, err := p.Recover(); !swapped || err != nil || whole(t, p.DataDir) != "v2" || whole(t, p.DataDir+".old") != "v1" {
		t.Errorf("%v, %v, %q, %q", swapped, err, whole(t, p.DataDir), whole(t, p.DataDir+".old"))
	}
}

// A missing disk or a changed link is reported, not mistaken for an empty directory.
func TestRecoverWithMissingDisk(t *testing.T) {
	p := stopAt(t, "move mysql.ibd")
	disk := p.DataDir + "-disk"
	must(t, os.Rename(p.DataDir, disk))
	must(t, os.Mkdir(p.DataDir, 0o750))
	p.mounted = false
	refused := func(p Place, says string) {
		t.Helper()
		if _, err := p.Recover(); !errors.Is(err, ErrDiskMissing) || !strings.Contains(err.Error(), says) {
			t.Errorf("Recover: %v", err)
		}
		if err := p.Clean(); !errors.Is(err, ErrDiskMissing) || !p.Interrupted() {
			t.Errorf("Clean: %v", err)
		}
	}
	refused(p, "no disk is mounted")
	must(t, os.Remove(p.DataDir))
	must(t, os.Rename(disk, p.DataDir))
	p.mounted = true
	if swapped, err := p.Recover(); !swapped || err != nil || whole(t, p.DataDir) != "v2" {
		t.Errorf("back: %v, %v", swapped, err)
	}

	linked := Place{DataDir: filepath.Join(t.TempDir(), "link"), mounted: true}
	one, other := linked.DataDir+"-1", linked.DataDir+"-2"
	put(t, one, server("v1"))
	must(t, os.Mkdir(other, 0o750))
	must(t, os.Symlink(one, linked.DataDir))
	stop(t, linked, "emptied")
	lead := func(to string) {
		must(t, os.Remove(linked.DataDir))
		must(t, os.Symlink(to, linked.DataDir))
	}
	lead(other)
	refused(linked, "now resolves to "+other)
	must(t, os.Rename(one, linked.DataDir+"-3")) // the disk is deliberately mounted elsewhere
	lead(linked.DataDir + "-3")
	if swapped, err := linked.Recover(); !swapped || err != nil || whole(t, linked.DataDir) != "v2" {
		t.Errorf("elsewhere: %v, %v", swapped, err)
	}
}

// A boot recreated the data directory after a crash between the two renames.
func TestRecoverWithRecreatedDataDir(t *testing.T) {
	p := Place{DataDir: filepath.Join(t.TempDir(), "data")}
	put(t, p.DataDir, server("v1"))
	must(t, p.Prepare())
	must(t, p.Take(t.Context(), cloner(t, "v2")))
	must(t, p.Mark(7, Replaced{}))
	crashing := p
	crashing.Step = func(next string) error {
		if next == "in" {
			return errCrash
		}
		return nil
	}
	if err := crashing.Swap(); !errors.Is(err, errCrash) || !p.Interrupted() {
		t.Fatal(err)
	}
	put(t, p.DataDir, map[string]string{".bashrc": "theirs"})
	if !p.Interrupted() {
		t.Error("an empty directory counts as the data")
	}
	if swapped, err := p.Recover(); !swapped || err != nil || whole(t, p.DataDir) != "v2" || whole(t, p.Old()) != "v1" || p.Interrupted() {
		t.Errorf("%v, %v, %q, %q", swapped, err, whole(t, p.DataDir), whole(t, p.Old()))
	}
	if _, err := os.Stat(filepath.Join(p.DataDir, ".bashrc")); err != nil {
		t.Error(err)
	}
}

// small returns a Place on a real file system of the given size.
func small(t *testing.T, size string) Place {
	t.Helper()
	p := Place{DataDir: filepath.Join(t.TempDir(), "data")}
	must(t, os.Mkdir(p.DataDir, 0o750))
	if err := unix.Mount("tmpfs", p.DataDir, "tmpfs", 0, "size="+size); err != nil {
		t.Skipf("MOUNTS ARE REFUSED HERE (%v): not tried on a real one", err)
	}
	t.Cleanup(func() { must(t, unix.Unmount(p.DataDir, unix.MNT_DETACH)) })
	put(t, p.DataDir, server("v1"))
	put(t, p.DataDir, theirs)
	return p
}

// fill uses all free space.
func fill(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, ".full"))
	must(t, err)
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	if must(t, f.Close()); !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
}

// If the disk fills up at any step, the old or the new data are complete without needing free space.
func TestFullDisk(t *testing.T) {
	for _, at := range []string{"mark", "journal", "move ibdata1", "move app", "emptied", "moved"} {
		t.Run(at, func(t *testing.T) {
			p := small(t, "1m")
			full := p
			full.Step = func(next string) error {
				if next == at {
					fill(t, p.DataDir)
				}
				return nil
			}
			err := run(t, full, "v2")
			if swapped, again := p.Recover(); again != nil || swapped {
				t.Errorf("%v, %v", swapped, again)
			}
			now, old := whole(t, p.DataDir), whole(t, p.Old())
			if err == nil && (now != "v2" || old != "v1") || err != nil && now != "v1" {
				t.Errorf("data %q, old %q: %v", now, old, err)
			}
			if (err != nil) != (at == "mark" || at == "journal") {
				t.Errorf("got %v", err)
			}
			checkTheirs(t, p.DataDir)
		})
	}
}

// On a read-only disk recovery must wait. No server starts or is initialized meanwhile.
func TestReadOnlyDisk(t *testing.T) {
	for _, at := range []string{"move mysql.ibd", "emptied", "move app", "moved"} {
		t.Run(at, func(t *testing.T) {
			p := small(t, "1m")
			stop(t, p, at)
			must(t, unix.Mount("", p.DataDir, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
			if _, err := p.Recover(); !errors.Is(err, unix.EROFS) || !p.Interrupted() {
				t.Errorf("got %v", err)
			}
			if err := p.Check(); !errors.Is(err, ErrNotReplaceable) {
				t.Errorf("Check: %v", err)
			}
			must(t, unix.Mount("", p.DataDir, "", unix.MS_REMOUNT, ""))
			if swapped, err := p.Recover(); !swapped || err != nil || whole(t, p.DataDir) != "v2" || whole(t, p.Old()) != "v1" {
				t.Errorf("%v, %v, %q, %q", swapped, err, whole(t, p.DataDir), whole(t, p.Old()))
			}
			checkTheirs(t, p.DataDir)
		})
	}
}
