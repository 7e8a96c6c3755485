package agentlog

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

func TestNothingIsStoredWhileEncryptionIsUnknown(t *testing.T) {
	a := mysqltest.Wrap(t, mysqltest.WithKeyring(t, filepath.Join(t.TempDir(), "keys")))
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	must(t, a.Initialize(ctx))
	must(t, a.Start(ctx))
	must(t, a.Primary.OpenWrites(ctx))
	must(t, a.Accounts.EnsureReplicationAccount(ctx, mysqltest.ReplUser, mysqltest.ReplPassword))
	a.Exec("SET GLOBAL binlog_encryption = OFF", "CREATE DATABASE app", "CREATE TABLE app.t (v TEXT)")
	r := newRig(t)
	r.follow(a, true)
	standby := func() string {
		return a.Value("SELECT COALESCE(MAX(ID), 0) FROM information_schema.PROCESSLIST WHERE COMMAND = 'Sleep' AND USER = '" +
			mysqltest.ReplUser + "'")
	}
	// The first session sleeps too, until the source has read its request for the log.
	polltest.Eventually(t, 20*time.Second, "the first session receives the log", func() bool {
		return a.Value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%'") == "1"
	})
	polltest.Eventually(t, 20*time.Second, "the second session is open", func() bool { return standby() != "0" })

	// Commits go on across new logs although the source accepts no login.
	must(t, a.Primary.ConfigureSource(ctx, 1))
	a.Exec("ALTER USER " + mysqltest.ReplUser + " ACCOUNT LOCK")
	for range 10 {
		a.Exec("FLUSH LOCAL BINARY LOGS", "CREATE USER u", "FLUSH LOCAL BINARY LOGS", "DROP USER u")
	}
	a.Exec("INSERT INTO app.t VALUES ('public')")
	must(t, a.Primary.ConfigureSource(ctx, 0))

	a.Exec("KILL "+standby(), "SET GLOBAL binlog_encryption = ON", "INSERT INTO app.t VALUES ('confidential')")
	polltest.Eventually(t, 20*time.Second, "the witness disconnects", func() bool {
		_, connected := r.log.Receives()
		return !connected
	})
	must(t, r.log.Seal())
	r.hasOnlyPublicRow()
}

func (r *rig) hasOnlyPublicRow() {
	r.t.Helper()
	files, err := filepath.Glob(filepath.Join(r.cfg.Dir, "binlog.*"))
	must(r.t, err)
	var all []byte
	for _, name := range files {
		text, err := os.ReadFile(name)
		must(r.t, err)
		all = append(all, text...)
	}
	if !bytes.Contains(all, []byte("public")) || bytes.Contains(all, []byte("confidential")) {
		r.t.Errorf("the log must have only the row from before the encryption: %q", all)
	}
}
