package xtra

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// crashAt returns a Step hook that simulates a crash at the nth step.
func crashAt(n int) func(string) error {
	return func(string) error {
		if n--; n < 0 {
			return errCrash
		}
		return nil
	}
}

// whole returns the version of the data in dir, or "". It fails on a mix of versions.
func whole(t *testing.T, dir string) string {
	t.Helper()
	var all []string
	for name := range server("") {
		b, err := os.ReadFile(filepath.Join(dir, name))
		if name != "auto.cnf" && err == nil {
			all = append(all, string(b))
		}
	}
	slices.Sort(all)
	if got := slices.Compact(all); len(got) > 1 || len(got) == 1 && len(all) != len(server(""))-1 {
		t.Fatalf("%s has parts of data: %q", dir, all)
	}
	return strings.Join(slices.Compact(all), "")
}

// theirs are an operator's files in the data directory.
var theirs = map[string]string{".bash_history": "theirs", "dump.sql": "theirs", "scripts/nightly.sh": "theirs", "lost+found/#1": "theirs"}

func checkTheirs(t *testing.T, dir string) {
	t.Helper()
	for name, text := range theirs {
		if b, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(b) != text {
			t.Errorf("%s is %q: %v", name, b, err)
		}
	}
}

// After a crash at any step of a copy, swap or undo, Recover leaves either the old or the new data
// complete. It removes leftovers, never removes the only copy of anything, and keeps an operator's
// files in place. That also holds if Recover is interrupted.
func TestCrashAtEachStep(t *testing.T) {
	for _, mounted := range []bool{false, true} {
		for _, undo := range []bool{false, true} {
			steps := 0
			for ended := false; !ended; steps++ {
				t.Run(fmt.Sprintf("mount point %v, undo %v, step %d", mounted, undo, steps), func(t *testing.T) {
					ended = crash(t, mounted, undo, steps)
				})
				if t.Failed() {
					return
				}
			}
			if least := map[bool]int{false: 7, true: 17}[mounted]; !undo && steps < least {
				t.Errorf("there were %d steps only", steps)
			}
		}
	}
}

func crash(t *testing.T, mounted, undo bool, step int) (ended bool) {
	again := 0
	for recovered := false; !recovered; again++ {
		p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: mounted}
		put(t, p.DataDir, server("v2"))
		put(t, p.DataDir, theirs)
		must(t, os.MkdirAll(filepath.Dir(p.Old()), 0o750))
		put(t, p.Old(), server("v1"))
		crashing := p
		crashing.Step = crashAt(step)
		do := func() error { return run(t, crashing, "v3") }
		was := "v2"
		if undo {
			must(t, run(t, p, "v3"))
			do, was = crashing.Undo, "v3"
		}
		if err := do(); err == nil {
			ended = true
		} else if !errors.Is(err, errCrash) {
			t.Fatalf("got %v", err)
		}
		crashing.Step = crashAt(again)
		if _, err := crashing.Recover(); err == nil {
			recovered = true
		} else if !errors.Is(err, errCrash) {
			t.Fatal(err)
		}
		swapped, err := p.Recover()
		must(t, err)
		now, old := whole(t, p.DataDir), whole(t, p.Old())
		switch {
		case now == was && !swapped && (old == "v1" || old == "" || undo && old == "v2"): // nothing has changed
		case !undo && now == "v3" && old == "v2", undo && now == "v2" && old == "":
		case undo && !mounted && now == "v2" && old == "v3": // the bad copy is left for an operator to remove
		default:
			t.Errorf("data %q, old %q, swapped %v", now, old, swapped)
		}
		if ended && now == was {
			t.Errorf("nothing has changed: %q", now)
		}
		checkTheirs(t, p.DataDir)
		beside, err := os.ReadDir(filepath.Dir(p.Old()))
		must(t, err)
		for _, e := range beside {
			if name := e.Name(); name != "data" && name != filepath.Base(p.Old()) {
				t.Errorf("left: %s", name)
			}
		}
	}
	return ended
}

// If one entry cannot be moved, all are moved back.
func TestFailedMoveRollsBack(t *testing.T) {
	for _, at := range []string{"move ibdata1", "move app", "emptied"} {
		p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: true}
		put(t, p.DataDir, server("v1"))
		put(t, p.DataDir, theirs)
		failed := false
		p.Step = func(next string) error {
			if next == at && !failed {
				failed = true
				return unix.ENOSPC
			}
			return nil
		}
		if err := run(t, p, "v2"); !errors.Is(err, unix.ENOSPC) {
			t.Fatal(err)
		}
		failed = false
		if swapped, err := p.Recover(); swapped || err != nil {
			t.Errorf("%s: %v, %v", at, swapped, err)
		}
		if got := whole(t, p.DataDir); got != "v1" {
			t.Errorf("%s: %q is in place", at, got)
		}
		checkTheirs(t, p.DataDir)
	}
}

// Nothing touches the files of an unfinished swap until Recover finishes it.
func TestHalfMovedIsLeftAlone(t *testing.T) {
	for _, at := range []string{"move mysql.ibd", "emptied", "move app", "moved"} {
		p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: true}
		put(t, p.DataDir, server("v1"))
		stop(t, p, at)
		for name, do := range map[string]func() error{"Swap": p.Swap, "Prepare": p.Prepare, "Undo": p.Undo, "Empty": p.Empty, "KeepOld": p.KeepOld, "Clean": p.Clean} {
			if err := do(); !errors.Is(err, ErrNotReplaceable) && !errors.Is(err, ErrNoCopy) {
				t.Errorf("%s, %s: %v", at, name, err)
			}
		}
		if done, err := p.Sweep(func() bool { return true }); at != "moved" && (done || !errors.Is(err, ErrNotReplaceable)) {
			t.Errorf("%s, Sweep: %v, %v", at, done, err)
		}
		if _, err := p.Recover(); err != nil || whole(t, p.DataDir) != "v2" || whole(t, p.Old()) != "v1" {
			t.Errorf("%s: %v", at, err)
		}
	}
}

// mysqld was started by hand after a crash, when either nothing or everything had been moved.
func TestStartedByHand(t *testing.T) {
	for at, want := range map[string]string{"move ibdata1": "v1", "moved": "v2"} {
		p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: true}
		put(t, p.DataDir, server("v1"))
		p.Step = func(next string) error {
			if next == at {
				return errCrash
			}
			return nil
		}
		if err := run(t, p, "v2"); !errors.Is(err, errCrash) {
			t.Fatal(err)
		}
		p.Step = nil
		if done, err := p.Sweep(func() bool { return true }); !done || err != nil {
			t.Errorf("%s: %v, %v", at, done, err)
		}
		if _, old := p.Replaced(); old != (want == "v2") {
			t.Errorf("%s: old data %v", at, old)
		}
		if swapped, err := p.Recover(); swapped || err != nil || whole(t, p.DataDir) != want {
			t.Errorf("%s: %v, %v, %q", at, swapped, err, whole(t, p.DataDir))
		}
	}
}

// An operator's directory has the name of a schema in the copy.
func TestMoveToATakenName(t *testing.T) {
	for _, mounted := range []bool{false, true} {
		p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: mounted}
		put(t, p.DataDir, map[string]string{"ibdata1": "v1", "mysql.ibd": "v1", "app/notes": "theirs"})
		must(t, run(t, p, "v2"))
		if got := whole(t, p.DataDir); got != "v2" {
			t.Errorf("%q is in place", got)
		}
		if b, err := os.ReadFile(filepath.Join(p.DataDir, "app.was-1", "notes")); string(b) != "theirs" {
			t.Errorf("%q: %v", b, err)
		}
	}
}
