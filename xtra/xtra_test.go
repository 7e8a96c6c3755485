package xtra

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

var errCrash = errors.New("crash")

// put writes files below dir.
func put(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o640); err != nil {
			t.Fatal(err)
		}
	}
}

func content(dir string) string {
	b, _ := os.ReadFile(filepath.Join(dir, "ibdata1"))
	return string(b)
}

func server(version string) map[string]string {
	return map[string]string{"ibdata1": version, "mysql.ibd": version, "auto.cnf": "uuid " + version, "app/t.ibd": version}
}

func cloner(t *testing.T, version string) CloneFunc {
	return func(_ context.Context, dir string) error {
		put(t, dir, server(version))
		return nil
	}
}

func list(t *testing.T, p Place) []string {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(p.DataDir))
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, e := range entries {
		out = append(out, e.Name())
	}
	return out
}

func run(t *testing.T, p Place, version string) error {
	t.Helper()
	if err := p.Prepare(); err != nil {
		return err
	}
	if err := p.Take(t.Context(), cloner(t, version)); err != nil {
		return err
	}
	return p.Swap()
}

func TestSwap(t *testing.T) {
	p := Place{DataDir: filepath.Join(t.TempDir(), "data")}
	put(t, p.DataDir, server("v1"))
	for i, version := range []string{"v2", "v3"} {
		if err := run(t, p, version); err != nil {
			t.Fatal(err)
		}
		if got, old := content(p.DataDir), content(p.Old()); got != version || old != []string{"v1", "v2"}[i] {
			t.Errorf("data %q, old %q", got, old)
		}
		if _, err := os.Stat(filepath.Join(p.DataDir, "auto.cnf")); err == nil {
			t.Error("the copy kept its donor's server_uuid")
		}
		if got := list(t, p); len(got) != 2 {
			t.Errorf("left over: %v", got)
		}
	}
}

func TestVerify(t *testing.T) {
	for name, tc := range map[string]func(dir string){
		"no system tablespace": func(dir string) { os.Remove(filepath.Join(dir, "ibdata1")) },
		"empty dictionary":     func(dir string) { must(t, os.Truncate(filepath.Join(dir, "mysql.ibd"), 0)) },
		"in progress":          func(dir string) { put(t, dir, map[string]string{"#clone/#status_in_progress": "1"}) },
	} {
		p := Place{DataDir: filepath.Join(t.TempDir(), "data")}
		put(t, p.DataDir, server("v1"))
		if err := p.Prepare(); err != nil {
			t.Fatal(err)
		}
		err := p.Take(t.Context(), func(_ context.Context, dir string) error {
			put(t, dir, server("v2"))
			tc(dir)
			return nil
		})
		if !errors.Is(err, ErrIncomplete) {
			t.Errorf("%s: %v", name, err)
		}
		if err := p.Swap(); !errors.Is(err, ErrNoCopy) {
			t.Errorf("%s: swapped: %v", name, err)
		}
		if got := content(p.DataDir); got != "v1" {
			t.Errorf("%s: data %q", name, got)
		}
	}
}

func TestRecoverRefusesToGuess(t *testing.T) {
	p := Place{DataDir: filepath.Join(t.TempDir(), "data")}
	if swapped, err := p.Recover(); swapped || err != nil {
		t.Errorf("nothing at all: %v, %v", swapped, err)
	}
	put(t, p.Old(), server("v1"))
	if _, err := p.Recover(); !errors.Is(err, ErrDataGone) {
		t.Errorf("data moved away by an operator: %v", err)
	}
	if content(p.Old()) != "v1" {
		t.Error("the last copy was touched")
	}
}
