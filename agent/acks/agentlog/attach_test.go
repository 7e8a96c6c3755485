package agentlog

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl/logstore"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

func TestEncryptedRowsAreNotStored(t *testing.T) {
	a := mysqltest.Wrap(t, mysqltest.WithKeyring(t, filepath.Join(t.TempDir(), "keys")))
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	must(t, a.Initialize(ctx))
	must(t, a.Start(ctx))
	must(t, a.Primary.OpenWrites(ctx))
	must(t, a.Accounts.EnsureReplicationAccount(ctx, mysqltest.ReplUser, mysqltest.ReplPassword))
	a.Exec("CREATE DATABASE app", "CREATE TABLE app.t (v TEXT)", "SET GLOBAL binlog_encryption = OFF")
	r := newRig(t)
	r.follow(a, true)
	a.Exec("FLUSH BINARY LOGS")
	a.Exec("INSERT INTO app.t VALUES ('public')")
	r.has(a.MustStatus().Executed)
	a.Exec("SET GLOBAL binlog_encryption = ON")
	a.Exec("INSERT INTO app.t VALUES ('confidential')")
	polltest.Eventually(t, 20*time.Second, "the witness says why it does not acknowledge", func() bool {
		var report raftfsm.Report
		r.log.Fill(&report)
		return raftfsm.HasProblem(&report, coded.CodeWitnessFailed)
	})
	if err := r.log.Follow(ctx, source(a), true); !errors.Is(err, ErrEncrypted) {
		t.Errorf("a new connection: %v", err)
	}
	must(t, r.log.Seal())
	r.hasOnlyPublicRow()
}

// Whatever is done to the files of the only acker, it acknowledges nothing more under its old identity.
func TestNoAcknowledgementAfterDamage(t *testing.T) {
	a, r := onlyAcker(t)
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	for _, tt := range []struct {
		name   string
		damage func(first, last string) error
	}{
		{"directory removed", func(string, string) error { return os.Rename(r.cfg.Dir, filepath.Join(t.TempDir(), "gone")) }},
		{"first file removed", func(first, _ string) error { return os.Remove(first) }},
		{"first file emptied", func(first, _ string) error { return os.Truncate(first, 0) }},
		{"last file removed", func(_, last string) error { return os.Remove(last) }},
		{"last file emptied", func(_, last string) error { return os.Truncate(last, 0) }},
	} {
		a.Exec("FLUSH BINARY LOGS")
		must(t, a.Insert(ctx, "in another file"))
		numbers, err := logstore.Files(r.cfg.Dir)
		must(t, err)
		first, last := logstore.Name(r.cfg.Dir, numbers[0]), logstore.Name(r.cfg.Dir, numbers[len(numbers)-1])
		_, was := r.log.Position()
		must(t, errors.Join(os.Chtimes(first, time.Time{}, time.Unix(1, 0)), os.Chtimes(last, time.Time{}, time.Unix(1, 0))))
		must(t, a.Insert(ctx, "a new time is no damage"))

		must(t, tt.damage(first, last))
		waiting := a.InsertWaiting(tt.name)
		polltest.Eventually(t, 20*time.Second, tt.name+": a new log", func() bool { _, uuid := r.log.Position(); return uuid != was })
		select {
		case err := <-waiting:
			t.Fatalf("%s: the commit has returned: %v", tt.name, err)
		default:
		}
		r.follow(a, true)
		must(t, <-waiting)
	}
}

//ha:run mysql=test mariadb=ci mysql-9=release
func TestWitnessBeginsAfterPurgedLogs(t *testing.T) {
	a := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, time.Minute)
	a.Exec("FLUSH BINARY LOGS")
	logs, err := a.Binlogs.List()
	must(t, err)
	polltest.Eventually(t, 20*time.Second, "the first logs are purged", func() bool {
		must(t, a.Binlogs.PurgeTo(ctx, logs[len(logs)-1].Name))
		left, err := a.Binlogs.List()
		return err == nil && len(left) == 1
	})
	r := newRig(t)
	_ = r.log.Follow(ctx, source(a), false) // MariaDB refuses the first attempt
	polltest.Eventually(t, 20*time.Second, "the witness has caught up", r.log.CaughtUp)
	must(t, a.Insert(ctx, "row"))
	r.has(a.MustStatus().Executed)
}
