package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/backup"
	"ha/backup/objects"
	"ha/backup/pack"
	"ha/internal/coded"
	"ha/xtra"
)

// backupSite is a location of backups, and a spare host that takes and restores them.
type backupSite struct {
	*e2e
	store        backup.Store
	gate         *gate  // nil for a directory
	key          string // the file with the private key, which is in no configuration
	settings     string // the section [backup]
	host, config string
	steps        int64            // the rows in app.steps
	rows         map[string]int64 // the same for each backup
}

func newBackupSite(e *e2e, store backup.Store, g *gate, key, public, location string) *backupSite {
	e.Helper()
	host, err := os.MkdirTemp(e.Sandbox.Dir, "spare")
	e.must(err)
	e.Cleanup(func() { _ = os.RemoveAll(host) })
	e.must(os.Chmod(host, 0o755)) // mysqld's user needs access
	s := &backupSite{e2e: e, store: store, gate: g, key: key, host: host, config: filepath.Join(host, "ha.toml"), rows: map[string]int64{},
		settings: fmt.Sprintf("[backup]\nrecipients = [%q]\n%s", public, location)}
	text, err := os.ReadFile(filepath.Join(e.NodeDir("n1"), "ha.toml"))
	e.must(err)
	e.must(os.WriteFile(s.config, []byte(strings.ReplaceAll(string(text), e.NodeDir("n1"), host)+"\n"+s.settings), 0o600))
	return s
}

// change adds a row, and rewrites enough incompressible data for a throttled backup to take seconds.
func (s *backupSite) change() {
	s.Helper()
	s.exec("n1", "TRUNCATE app.noise", "INSERT INTO app.noise WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900) "+
		"SELECT i, CONCAT(RANDOM_BYTES(1024), RANDOM_BYTES(1024), RANDOM_BYTES(1024), RANDOM_BYTES(1024)) FROM n", "INSERT INTO app.steps VALUES ()")
	s.steps = s.number("n1", "SELECT COUNT(*) FROM app.steps")
	s.eventually(time.Minute, "the change on the donor", func() (bool, string) { return s.number("n2", "SELECT COUNT(*) FROM app.steps") == s.steps, "" })
}

func printed(phase string) func(*started) bool {
	return func(s *started) bool { return strings.Contains(s.output(), "\n"+phase) }
}

// await waits until a program has reached a step. It returns false if the program was refused because the donor is busy.
func (s *backupSite) await(p *started, step string, reached func(*started) bool) (ok bool) {
	s.Helper()
	s.eventually(2*time.Minute, step, func() (bool, string) {
		ended := p.ended()
		ok = reached(p)
		return ok || ended, p.output()
	})
	if !ok && p.cmd.ProcessState.ExitCode() != coded.ExitBusy {
		s.Fatalf("ended before %s: %s\n%s", step, p.cmd.ProcessState, p.output())
	}
	s.Logf("reached %s", step)
	return ok
}

// backupUntil starts a slow backup and returns when it has reached a step.
func (s *backupSite) backupUntil(step string, reached func(*started) bool) (p *started) {
	s.Helper()
	s.healthy()
	s.eventually(time.Minute, "a free donor", func() (bool, string) {
		p = s.background(s.Binary, "backup", "--config", s.config, "--incremental", "--from", "n2", "--throttle", "1MB")
		return s.await(p, step, reached), p.output()
	})
	return p
}

// checkpointed returns the checksums of the parts that an unfinished backup has recorded as stored.
func (s *backupSite) checkpointed() pack.Sums {
	all, _ := s.store.Objects().List(s.Context(), "")
	var c struct{ Sums pack.Sums }
	for _, o := range all {
		if path.Base(o.Name) == "resume.json" {
			text, _ := objects.Read(s.Context(), s.store.Objects(), o.Name)
			_ = json.Unmarshal(text, &c) // the caller asks again
		}
	}
	return c.Sums
}

func (s *backupSite) read(name string) []byte {
	s.Helper()
	data, err := objects.Read(s.Context(), s.store.Objects(), name)
	s.must(err)
	return data
}

func (s *backupSite) run(args ...string) (int, string) {
	s.Helper()
	return s.local(append(args, "--config", s.config)...)
}

func (s *backupSite) succeeds(args ...string) (out string) {
	s.Helper()
	code := 0
	s.eventually(time.Minute, "a free donor", func() (bool, string) { code, out = s.run(args...); return code != coded.ExitBusy, out })
	if code != 0 {
		s.Fatalf("ha %v: exit %d\n%s", args, code, out)
	}
	return out
}

// fails checks that a command fails with the given error, names the culprit, and leaves nothing on the host.
func (s *backupSite) fails(with, names string, args ...string) {
	s.Helper()
	code, out := s.run(args...)
	if code == 0 || !strings.Contains(out, with) || !strings.Contains(out, names) {
		s.Errorf("ha %v: want %s and %q, got exit %d", args, with, names, code)
	}
	s.Log(out)
	s.untouched()
}

func (s *backupSite) untouched() {
	s.Helper()
	if left, _ := filepath.Glob(filepath.Join(s.host, "*data*")); len(left) > 0 {
		s.Fatalf("left on the host: %v", left)
	}
}

// completes runs `ha backup`, and returns the new backup.
func (s *backupSite) completes(flags ...string) backup.Stored {
	s.Helper()
	before := len(s.listed())
	s.Log(s.succeeds(append([]string{"backup"}, flags...)...))
	b := s.intact(before + 1)[before]
	s.rows[b.Name] = s.steps
	s.noLeftover()
	return b
}

// listed returns the backups that are listed as whole.
func (s *backupSite) listed() []backup.Stored {
	s.Helper()
	all, err := s.store.Backups(s.Context())
	s.must(err)
	return slices.DeleteFunc(all, func(b backup.Stored) bool { return b.State != xtra.BackupWhole })
}

// intact checks that want backups are listed as whole, or any number if want is -1, and verifies each with the key.
func (s *backupSite) intact(want int) []backup.Stored {
	s.Helper()
	all := s.listed()
	if want >= 0 && len(all) != want {
		s.Fatalf("%d backups are whole, want %d: %+v", len(all), want, backup.Entries(all))
	}
	for _, b := range all {
		if out := s.succeeds("backup", "verify", "--identity", s.key, b.Where); strings.Contains(out, "only the checksums") {
			s.Errorf("%s was not decrypted:\n%s", b.Name, out)
		}
	}
	return all
}

// restores checks that `ha restore` brings back the rows of want.
func (s *backupSite) restores(want backup.Stored, flags ...string) {
	s.Helper()
	s.Log(s.succeeds(append([]string{"restore", "--identity", s.key}, flags...)...))
	s.hasRows(want)
}

// hasRows starts mysqld on the restored data, checks its rows, and deletes the data.
func (s *backupSite) hasRows(want backup.Stored) {
	s.Helper()
	data, socket := filepath.Join(s.host, "data"), filepath.Join(s.host, "check.sock")
	server := s.background(os.Getenv("HA_MYSQLD"), append([]string{"--no-defaults", "--user=root", "--datadir=" + data, "--socket=" + socket,
		"--skip-networking", "--loose-mysqlx=OFF", "--performance-schema=OFF", "--loose-gtid-mode=ON", "--loose-enforce-gtid-consistency=ON"}, want.Options...)...)
	const query = "SELECT COUNT(*) FROM app.steps WHERE (SELECT SUM(LENGTH(a)) FROM app.noise) = 900 * 4096"
	if got := s.numberAt(server, socket, query); got != s.rows[want.Name] {
		s.Errorf("%d rows were restored, but %s has %d", got, want.Name, s.rows[want.Name])
	}
	server.kill()
	s.must(os.RemoveAll(data))
	s.untouched()
}
