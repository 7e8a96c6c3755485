package mysqlctl_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/mysqltest"
)

// A clone next to the old data, as in a rebuild, starts as a separate server with all the rows and
// no history in its binary log.
func TestCloneStartsAsAnotherServer(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "there is no CLONE")
	nodes := mysqltest.Start(t, 2, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--max-allowed-packet=1M") })
	donor, r := mysqltest.Primary(t, 0, nodes[0]), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	for range 5 {
		must(t, donor.Insert(ctx, "row"))
	}
	c := mysqltest.Config(t, t.TempDir())
	var last mysqlctl.CloneProgress
	must(t, r.Cloner.Clone(ctx, donor.Source(), c.DataDir, 0, func(p mysqlctl.CloneProgress) { last = p }))
	if last.Done == 0 || last.Estimate == 0 || last.State != "Completed" {
		t.Errorf("progress %+v", last)
	}
	n := mysqltest.Wrap(t, c)
	c.Account.Password = "the donor's was another"
	n.Server = mysqlctl.New(c, mysqltest.Logger(t))
	_, err := n.Files.OfflinePosition()
	mustBe(t, err, binlog.ErrUnreadable)
	must(t, n.Start(ctx))
	st := n.MustStatus()
	wantSet(t, "cloned", st.Executed, donor.MustStatus().Executed)
	if st.ServerUUID == donor.MustStatus().ServerUUID || !st.SuperReadOnly || st.Replica != nil {
		t.Errorf("the clone is %+v", st)
	}
	if id, err := n.Tables.ClusterID(ctx); id != "test" || err != nil {
		t.Errorf("cluster %q, %v", id, err)
	}
	must(t, n.Replica.Follow(ctx, donor.Source(), false))
	must(t, donor.Insert(ctx, "after the clone"))
	sameRows(t, donor, n)
	executed := n.MustStatus().Executed
	must(t, n.Kill(ctx))
	wantSet(t, "a dead clone", offline(t, n), executed)
	// This comes from the base file: the clone's own binary log does not show it.
	must(t, os.Remove(filepath.Join(c.DataDir, ".ha_gtid_base")))
	_, err = n.Files.OfflinePosition()
	mustBe(t, err, binlog.ErrUnreadable)
}

//ha:run mysql=ci mysql-9=release
func TestCloneCanBeCancelled(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "there is no CLONE")
	nodes := mysqltest.Start(t, 2)
	donor, r := mysqltest.Primary(t, 0, nodes[0]), nodes[1]
	long := mysqltest.Ctx(t, time.Minute)
	wrong := donor.Source()
	wrong.Password = "wrong"
	target := filepath.Join(t.TempDir(), "copy")
	donor.Exec("CREATE TABLE app.big (b LONGBLOB)") // else it may be done before it is ended
	for range 8 {
		donor.Exec("INSERT INTO app.big VALUES (REPEAT('x', 10000000))")
	}
	// The donor may see the closed connection before the recipient's error, and would wait for the clone to resume.
	donor.Exec("SET GLOBAL clone_donor_timeout_after_network_failure = 0")
	mustBe(t, r.Cloner.Clone(long, wrong, target, 0, nil), mysqlctl.ErrDenied)
	ctx, cancel := context.WithCancel(long)
	var err error
	within(t, 20*time.Second, "ended clone", func() {
		err = r.Cloner.Clone(ctx, donor.Source(), target, 1<<20, func(mysqlctl.CloneProgress) { cancel() })
	})
	cancel()
	mustBe(t, err, context.Canceled)
	if errors.Is(err, mysqlctl.ErrAbandoned) {
		t.Errorf("abandoned: %v", err)
	}
	if n := r.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_INFO LIKE 'CLONE%'"); n != "0" {
		t.Error("the clone still runs")
	}
	must(t, os.RemoveAll(target))
	polltest.Eventually(t, enough, "the donor has seen it too", func() bool {
		return donor.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_COMMAND = 'clone'") == "0"
	})
	must(t, r.Cloner.Clone(long, donor.Source(), target, 0, nil))
}

// A donor's refusal is classified by error number, whatever the language of its messages.
func TestCloneClassifiesRefusals(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "there is no CLONE")
	nodes := mysqltest.Start(t, 2)
	donor, r := mysqltest.Primary(t, 0, nodes[0]), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	donor.Exec("SET GLOBAL lc_messages = 'de_DE'")
	src, account := donor.Source(), "'"+donor.Source().User+"'@'%' "
	target := filepath.Join(t.TempDir(), "copy")
	refused := func(want error) {
		t.Helper()
		err := r.Cloner.Clone(ctx, src, target, 0, nil)
		mustBe(t, err, want)
		t.Log(err)
		must(t, os.RemoveAll(target))
	}
	donor.Exec("ALTER USER " + account + "ACCOUNT LOCK")
	refused(mysqlctl.ErrLocked)
	donor.Exec("ALTER USER " + account + "ACCOUNT UNLOCK PASSWORD EXPIRE")
	refused(mysqlctl.ErrExpired)
	donor.Exec("ALTER USER " + account + "PASSWORD EXPIRE NEVER")
	src.Password = "wrong"
	refused(mysqlctl.ErrDenied)
}

func TestProbeDiskErrors(t *testing.T) {
	c := mysqlctl.Config{DataDir: t.TempDir()}
	s := mysqlctl.New(c, nil)
	ctx := mysqltest.Ctx(t, enough)
	must(t, s.Monitor.ProbeDisk(ctx))
	must(t, s.Monitor.ProbeDisk(ctx))
	if os.Geteuid() != 0 {
		t.Skip("the rest mounts file systems")
	}
	mount := func(t *testing.T, options string, flags uintptr) *mysqlctl.Server {
		dir := t.TempDir()
		if err := unix.Mount("tmpfs", dir, "tmpfs", flags, options); err != nil {
			t.Skip("cannot mount: ", err)
		}
		t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
		return mysqlctl.New(mysqlctl.Config{DataDir: dir}, nil)
	}
	t.Run("full", func(t *testing.T) {
		s := mount(t, "size=4m", 0)
		must(t, s.Monitor.ProbeDisk(ctx))
		must(t, os.WriteFile(filepath.Join(s.Config().DataDir, "fill"), make([]byte, 4<<20-8192), 0o600))
		mustBe(t, s.Monitor.ProbeDisk(ctx), mysqlctl.ErrDiskFull)
	})
	t.Run("read-only", func(t *testing.T) {
		s := mount(t, "size=4m", unix.MS_RDONLY)
		mustBe(t, s.Monitor.ProbeDisk(ctx), mysqlctl.ErrDiskReadOnly)
	})
}
