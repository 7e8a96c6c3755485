package statefile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/internal/statefile/statetest"
)

func TestEveryFileTellsAbsentFromDamaged(t *testing.T) {
	for _, f := range All() {
		t.Run(f.Name, func(t *testing.T) {
			if f.Holds == "" || f.IfDamaged == "" {
				t.Error("the declaration must say what the file holds, and what damage means")
			}
			p := f.In(t.TempDir())
			if _, found, err := p.Read(); found || err != nil || p.Marked() {
				t.Errorf("absent: found %v, %v", found, err)
			}
			statetest.EachDamage(t, p.String(), func(t *testing.T) { checkDamaged(t, p) })
		})
	}
}

func checkDamaged(t *testing.T, p Path) {
	value, found, err := ReadJSON[map[string]int](p)
	if value != nil || !found || err == nil || !strings.Contains(err.Error(), p.String()) {
		t.Fatalf("read %v, %v, %v", value, found, err)
	}
	if errors.Is(err, ErrDamaged) && !strings.HasSuffix(err.Error(), p.file.Remedy) {
		t.Errorf("no remedy in %q", err)
	}
	if _, marked := p.Mark(); !marked || !p.Marked() {
		t.Error("it does not count as a mark")
	}
	p.file.Durable = false // hundreds of syncs would be slow
	if err := p.WriteJSON(map[string]int{p.file.Key: 1}); err != nil {
		t.Fatal(err)
	}
	if value, _, err := ReadJSON[map[string]int](p); value[p.file.Key] != 1 {
		t.Errorf("after a write: %v, %v", value, err)
	}
}

func TestUnreadableDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "loop")
	if err := os.Symlink(dir, dir); err != nil {
		t.Fatal(err)
	}
	p := Unverified.In(dir)
	if _, found, err := p.Read(); !found || err == nil || errors.Is(err, ErrDamaged) || !p.Marked() {
		t.Errorf("found %v, marked %v, %v", found, p.Marked(), err)
	}
}

func TestMissingKey(t *testing.T) {
	p := Received.In(t.TempDir())
	if err := p.Write([]byte("{}")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := ReadJSON[struct{}](p); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
}
