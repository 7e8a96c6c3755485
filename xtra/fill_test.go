package xtra

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// An interrupted Fill can be undone and repeated, or finished by an agent. Both may be interrupted too.
func TestFillInterrupted(t *testing.T) {
	for step, ended := 0, false; !ended; step++ {
		for _, goOn := range []bool{false, true} {
			for again, recovered := 0, false; !recovered; again++ {
				what := fmt.Sprintf("step %d, on %v, again %d", step, goOn, again)
				p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: true}
				put(t, p.DataDir, map[string]string{"lost+found/#1": "", ".bashrc": ""})
				_, err := p.MakeWorkParent()
				must(t, err)
				from := filepath.Join(p.WorkDir(".restore"), "data")
				put(t, from, server("v1"))
				p.Step = crashAt(step)
				if err = p.Fill(from); err == nil {
					ended = true
				} else if !errors.Is(err, errCrash) {
					t.Fatal(err)
				}
				noted := p.Interrupted()
				there, err := p.Contents()
				must(t, err)
				want := ""
				if len(there) > 0 && !noted || noted && goOn {
					want = "v1"
				}
				do := func() error { return p.UndoFill() }
				if goOn || ended {
					do = func() error { _, err := p.Recover(); return err }
				}
				p.Step = crashAt(again)
				if err = do(); err == nil {
					recovered = true
				} else if !errors.Is(err, errCrash) {
					t.Fatal(err)
				}
				p.Step = nil
				must(t, do())
				if got := whole(t, p.DataDir); got != want || got == "" && whole(t, from) != "v1" {
					t.Errorf("%s: %q is in place, want %q; noted %v", what, got, want, noted)
				}
				if names, err := p.Contents(); want == "" && len(names) > 0 || err != nil {
					t.Errorf("%s: left %v, %v", what, names, err)
				}
				for _, name := range []string{"lost+found/#1", ".bashrc"} {
					if _, err := os.Stat(filepath.Join(p.DataDir, name)); err != nil {
						t.Errorf("%s: %v", what, err)
					}
				}
			}
		}
	}
}

// UndoFill does not undo a swap, and Fill does not add to existing data.
func TestFillRefuses(t *testing.T) {
	p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: true}
	put(t, p.DataDir, server("v1"))
	p.Step = func(next string) error {
		if next == "emptied" {
			return errCrash
		}
		return nil
	}
	if err := run(t, p, "v2"); !errors.Is(err, errCrash) {
		t.Fatal(err)
	}
	if err := p.UndoFill(); !errors.Is(err, ErrNotReplaceable) {
		t.Errorf("an interrupted swap: %v", err)
	}
	p.Step = nil
	if swapped, err := p.Recover(); !swapped || err != nil {
		t.Errorf("%v, %v", swapped, err)
	}
	from := filepath.Join(p.WorkDir(".restore"), "data")
	put(t, from, server("v3"))
	if err := p.Fill(from); err == nil || whole(t, p.DataDir) != "v2" {
		t.Errorf("filled over data: %v", err)
	}
}

// The suggested command moves all data, including hidden files, into one directory.
func TestAwayCommand(t *testing.T) {
	for _, mounted := range []bool{false, true} {
		for _, names := range [][]string{{"ibdata1", "app/t.ibd", ".ha_gtid_base", ".ha_cut.binlog.000001.1", ".rocksdb/x"}, {".ha_gtid_base"}, {"ibdata1"}} {
			p := Place{DataDir: filepath.Join(t.TempDir(), "data"), mounted: mounted}
			for range 2 {
				for _, name := range names {
					put(t, p.DataDir, map[string]string{name: ""})
				}
				if out, err := exec.CommandContext(t.Context(), "sh", "-c", p.MoveAwayCommand()).CombinedOutput(); err != nil {
					t.Errorf("%s: %v: %s", p.MoveAwayCommand(), err, out)
				}
				if left, err := p.Contents(); len(left) > 0 || err != nil {
					t.Errorf("%s: left %v, %v", p.MoveAwayCommand(), left, err)
				}
			}
			for _, to := range []string{"before", "before-2"} {
				dir := p.DataDir + "." + to
				if mounted {
					dir = filepath.Join(p.DataDir, "."+to)
				}
				for _, name := range names {
					if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
						t.Error(err)
					}
				}
			}
		}
	}
}
