package backup

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/xtra"
)

// encryptedArchive archives a real server's logs in four pieces, and returns the GTID set after each of them.
func encryptedArchive(t *testing.T, to crypt.Recipients) (dir string, after []gtid.Set) {
	n, dir := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...), t.TempDir()
	all := gtid.MustParse(n.MustStatus().Executed.UUIDs()[0] + ":1-9999")
	if mysqltest.OnMariaDB(t) {
		all = gtid.MustParse("0-" + n.Value("SELECT @@server_id") + "-9999")
	}
	a := archive.New(archive.Config{Dir: dir, Spool: t.TempDir(), Recipients: to, Interval: time.Second, Source: n.Binlogs, Log: slog.New(slog.DiscardHandler),
		Safe: func() (gtid.Set, bool, <-chan struct{}) { return all, true, nil }})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { a.Run(ctx); close(done) }()
	defer func() { cancel(); <-done }()
	for range 4 {
		n.Exec("INSERT INTO app.t (v) VALUES ('row')")
		set := n.MustStatus().Executed
		polltest.Eventually(t, 30*time.Second, "another piece", func() bool {
			reach, err := a.Reach(ctx)
			return err == nil && reach.End.Equal(set)
		})
		after = append(after, set)
	}
	return dir, after
}

// A restore names a damaged or missing piece and restores nothing, unless it is asked to stop before that piece.
func TestRestoreFromDamagedPieces(t *testing.T) {
	private, public, err := crypt.NewIdentity()
	must(t, err)
	key := filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(key, []byte(private), 0o600))
	logs, after := encryptedArchive(t, crypt.Recipients{public})
	backups := t.TempDir()
	writeAgedBackup(t, backups, "1", "1", 1, func(m *xtra.Manifest) { m.Executed = after[0] })
	restore := func(r Restore) (Restored, error) {
		host := t.TempDir()
		r.Server, r.Backup, r.Logs = mysqlctl.Config{Mysqld: "/bin/false", DataDir: filepath.Join(host, "mysql")}, filepath.Join(backups, "1"), logs
		m, err := r.Run(t.Context(), func(Progress) {})
		if left, _ := os.ReadDir(host); len(left) > 0 {
			t.Errorf("left %v", left)
		}
		if strings.Contains(err.Error(), "start a temporary mysqld") { // the logs are ready to be replayed
			err = nil
		}
		return m, err
	}
	keys := crypt.IdentityFile(key)
	if m, err := restore(Restore{Identities: keys}); err != nil || !m.Set.Equal(after[3]) {
		t.Fatalf("%s, %v", m.Set, err)
	}
	if _, err := restore(Restore{Fallback: true}); coded.CodeOf(err) != coded.CodeBackupKey {
		t.Errorf("without the key: %v", err)
	}
	pieces, err := filepath.Glob(filepath.Join(logs, archive.PiecesDir, "*.piece"))
	must(t, err)
	for name, tc := range map[string]struct {
		piece  int
		damage func([]byte) []byte // nil deletes the piece
		code   string
	}{
		"flipped bit":    {2, func(b []byte) []byte { b[len(b)-20] ^= 1; return b }, coded.CodeBadLog},
		"truncated":      {3, func(b []byte) []byte { return b[:len(b)-1] }, coded.CodeBadLog},
		"missing":        {2, nil, coded.CodeLogGap},
		"newest missing": {3, nil, coded.CodeLogGap},
	} {
		path := pieces[len(pieces)-4+tc.piece]
		good, err := os.ReadFile(path)
		must(t, errors.Join(err, os.Remove(path)))
		if tc.damage != nil {
			must(t, os.WriteFile(path, tc.damage([]byte(string(good))), 0o600))
		}
		_, err = restore(Restore{Identities: keys})
		refusal, ok := errors.AsType[*coded.Error](err)
		if !ok || refusal.Code != tc.code || !strings.Contains(err.Error(), filepath.Base(path)) {
			t.Fatalf("%s: %v", name, err)
		}
		until, err := ParseUntil(strings.TrimPrefix(regexp.MustCompile(`--until [^;]*`).FindString(refusal.Hint), "--until "))
		must(t, err)
		if m, err := restore(Restore{Identities: keys, Until: until}); err != nil || !m.Reached {
			t.Errorf("%s, with the hint %q: %v", name, refusal.Hint, err)
		}
		if m, err := restore(Restore{Identities: keys, Fallback: true}); err != nil || !m.Set.Equal(after[tc.piece-1]) || !strings.Contains(m.LogDamage, filepath.Base(path)) {
			t.Errorf("%s, with fallback: %s, %q, %v", name, m.Set, m.LogDamage, err)
		}
		must(t, os.WriteFile(path, good, 0o600))
	}

	writeAgedBackup(t, backups, "2", "1", 1, func(m *xtra.Manifest) { m.Executed = after[1] })
	r := Restore{Backup: filepath.Join(backups, "2"), Logs: logs, Identities: keys}
	must(t, r.choose(t.Context()))
	if count, size, err := r.logsNeeded(t.Context()); err != nil || count != 2 || size == 0 {
		t.Errorf("%d logs of %d bytes are needed; %v", count, size, err)
	}
}

func headOf(t *testing.T, path string) (binlog.Head, error) {
	in, err := os.Open(path)
	must(t, err)
	defer in.Close()
	return binlog.ReadHead(in, strings.HasSuffix(path, binlog.CompressedSuffix))
}

// With fallback, a damaged log file is replayed up to the damage.
func TestFallbackInALogFile(t *testing.T) {
	const sample = "../mysqlctl/testdata/crashed.binlog"
	all, _, err := binlog.ReadEnd(sample)
	must(t, err)
	head, err := headOf(t, sample)
	must(t, err)
	text, err := os.ReadFile(sample)
	must(t, err)
	var last int64
	_, err = binlog.ReadTransactions(sample, func(_ binlog.TxHeader, _, end int64) error { last = end; return nil })
	must(t, err)
	text[last-6] ^= 1
	dir, logs := t.TempDir(), t.TempDir()
	must(t, os.WriteFile(filepath.Join(logs, "binlog.000001"), text, 0o600))
	writeAgedBackup(t, dir, "1", "1", 0, func(m *xtra.Manifest) { m.Executed = head.Before })
	r := Restore{Server: mysqlctl.Config{Mysqld: "/bin/false", DataDir: filepath.Join(t.TempDir(), "mysql")}, Backup: filepath.Join(dir, "1"), Logs: logs}
	if _, err := r.Run(t.Context(), func(Progress) {}); coded.CodeOf(err) != coded.CodeBadLog {
		t.Errorf("without fallback: %v", err)
	}
	r.Fallback = true
	if m, err := r.Run(t.Context(), func(Progress) {}); m.LogDamage == "" || all.Minus(m.Set).Count() != 1 {
		t.Errorf("%s of %s, %q, %v", m.Set, all, m.LogDamage, err)
	}
}
