package agent

import (
	"os"
	"path/filepath"
	"testing"

	"ha/config"
	"ha/mysqlctl/datadir"
)

// layout creates files with the given modes. A name with a trailing slash is a directory.
func layout(t *testing.T, dir string, modes map[string]os.FileMode) {
	t.Helper()
	for name, mode := range modes {
		path := filepath.Join(dir, name)
		if err := datadir.MakePublicDir(filepath.Dir(path)); err != nil {
			t.Fatal(err)
		}
		if name[len(name)-1] == '/' {
			if err := datadir.MakePublicDir(path); err != nil {
				t.Fatal(err)
			}
		} else if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
	}
}

// An agent makes its files private at startup, whatever their modes were. Files of mysqld and its clients
// in the same directory stay usable, and a directory that other programs use is left alone.
func TestFilesAreMadePrivate(t *testing.T) {
	own := map[string]os.FileMode{
		"snapshots/": 0o755, "snapshots/1-2-3/": 0o755, "snapshots/1-2-3/state.bin": 0o644,
		"raft.db": 0o640, "token": 0o666, "node-id": 0o644, "peers.json": 0o644,
	}
	for _, c := range []struct {
		name   string
		others map[string]os.FileMode
		mysql  string // below the data dir
		want   os.FileMode
	}{
		{"only its own", nil, "", 0o700},
		{"mysqld's as well", map[string]os.FileMode{"mysql/": 0o750, "mysql/ibdata1": 0o640, "mysqld.sock": 0o777}, "mysql", 0o711},
		{"not the agent's", map[string]os.FileMode{"notes": 0o644}, "", 0o755},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			layout(t, dir, own)
			layout(t, dir, c.others)
			layout(t, dir, map[string]os.FileMode{"./": 0o755})
			cfg := config.Config{DataDir: dir, Witness: true}
			if c.mysql != "" {
				cfg.MySQL = config.MySQL{DataDir: filepath.Join(dir, c.mysql), Socket: filepath.Join(dir, "mysqld.sock")}
			}
			for range 2 {
				if err := makePrivate(&cfg); err != nil {
					t.Fatal(err)
				}
			}
			check := func(name string, want os.FileMode) {
				t.Helper()
				info, err := os.Stat(filepath.Join(dir, name))
				if err != nil || info.Mode().Perm() != want {
					t.Errorf("%s has mode %v, want %v (%v)", name, info.Mode().Perm(), want, err)
				}
			}
			for name, mode := range own {
				check(name, mode&0o700)
			}
			for name, mode := range c.others {
				check(name, mode)
			}
			check("", c.want)
		})
	}
}
