package purge

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

// rig is a server, its purger, and the holders of its logs.
type rig struct {
	t *testing.T
	*mysqltest.Node
	p *Purger

	mu      sync.Mutex
	holders []Holder
	notes   []string
	free    int64 // negative for the real value
}

// riggedLogs is the server's binary logs with the rig's free space.
type riggedLogs struct {
	*mysqlctl.Binlogs
	rig *rig
}

func (l riggedLogs) BinlogSpace() (size, free int64, err error) {
	r := l.rig
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.free >= 0 {
		return 100 << 30, r.free, nil
	}
	return l.Binlogs.BinlogSpace()
}

// watch runs a purger on a server until the test ends.
func watch(t *testing.T, n *mysqltest.Node) *rig {
	r := &rig{t: t, Node: n, free: 50 << 30}
	r.p = New(Config{Server: riggedLogs{r.Binlogs, r}, Every: 50 * time.Millisecond, Log: slog.New(slog.DiscardHandler),
		Holders:     func() []Holder { r.mu.Lock(); defer r.mu.Unlock(); return r.holders },
		RecordEvent: func(text string) { r.mu.Lock(); defer r.mu.Unlock(); r.notes = append(r.notes, text) }})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { r.p.Run(ctx); close(done) }()
	t.Cleanup(func() { cancel(); <-done })
	return r
}

func (r *rig) set(free int64, holders ...Holder) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free, r.holders = free, holders
}

func (r *rig) events() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.notes, "\n")
}

// files lists the logs. It retries because the index briefly disappears during a purge.
func (r *rig) files() (files []mysqlctl.Binlog) {
	r.t.Helper()
	polltest.Eventually(r.t, 5*time.Second, "an index of the logs", func() bool {
		var err error
		files, err = r.Binlogs.List()
		return err == nil
	})
	return files
}

// next rotates the log and backdates all earlier logs by age.
func (r *rig) next(age time.Duration) {
	r.t.Helper()
	r.Exec("FLUSH NO_WRITE_TO_BINLOG BINARY LOGS")
	files := r.files()
	at := time.Now().Add(-age)
	for _, f := range files[:len(files)-1] {
		if err := os.Chtimes(filepath.Join(r.Config.DataDir, f.Name), at, at); err != nil {
			r.t.Fatal(err)
		}
	}
}

// awaitFiles waits until n logs are left and the reported problem contains the given text.
func (r *rig) awaitFiles(n int, problem string) {
	r.t.Helper()
	polltest.Eventually(r.t, 20*time.Second, "logs are purged", func() bool {
		files, err := r.Binlogs.List()
		has := r.p.Problem()
		return err == nil && len(files) == n && strings.Contains(has, problem) && (problem != "") == (has != "")
	})
}

// expectNoPurge checks that nothing is purged for several rounds.
func (r *rig) expectNoPurge(n int) {
	r.t.Helper()
	for end := time.Now().Add(500 * time.Millisecond); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if now := r.files(); len(now) != n {
			r.t.Fatalf("%d logs are left of %d: %v", len(now), n, now)
		}
	}
}

func (r *rig) row() gtid.Set {
	r.t.Helper()
	r.Exec("INSERT INTO app.t (v) VALUES ('row')")
	return r.MustStatus().Executed
}

// The agent, instead of mysqld, purges expired logs that no holder lacks, on a primary and on a
// replica. Replication continues.
func TestPurge(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	r := watch(t, mysqltest.Primary(t, 1, nodes...))
	const day, room = 24 * time.Hour, 50 << 30
	stopped, resume := "SELECT @@global.binlog_expire_logs_auto_purge = 0", ", GLOBAL binlog_expire_logs_auto_purge = ON"
	if mysqltest.OnMariaDB(t) {
		stopped, resume = "SELECT @@global.expire_logs_days > 98", ""
	}
	if r.Value(stopped) != "1" {
		t.Error("mysqld purges by itself")
	}
	r.set(room, Holder{Name: "n2"})
	r.row()
	r.next(31 * day)
	one := r.row()
	r.next(31 * day)
	all := r.row()
	r.next(31 * day)
	r.awaitFiles(4, "n2 lacks transactions in binlog.000001")
	r.set(room, Holder{Name: "n2", Has: one})
	r.awaitFiles(2, "n2 lacks transactions in binlog.000003")
	r.set(room, Holder{Name: "n2", Has: all}, Holder{Name: "the archive", Has: one, Archive: true})
	r.awaitFiles(2, "the archive lacks")
	r.set(room, Holder{Name: "n2", Has: all})
	r.awaitFiles(1, "")
	// Missing transactions that are in none of these logs do not prevent a purge.
	r.set(room, Holder{Name: "n2", Has: r.row().Minus(all)})
	r.next(31 * day)
	r.awaitFiles(1, "")
	if r.events() != "" {
		t.Errorf("a purge in its time is an event: %s", r.events())
	}

	// Operators may change the server's retention. mysqld's own purging, which would run at each
	// rotation, is turned off again.
	r.Exec("SET GLOBAL binlog_expire_logs_seconds = 7200" + resume)
	polltest.Eventually(t, 20*time.Second, "it purges by itself no longer", func() bool {
		return r.Value(stopped) == "1"
	})
	r.set(room)
	r.row()
	r.next(time.Hour)
	r.expectNoPurge(2)
	r.Exec("SET GLOBAL binlog_expire_logs_seconds = 1800")
	r.awaitFiles(1, "")
	r.Exec("SET GLOBAL binlog_expire_logs_seconds = 0")
	r.row()
	r.next(900 * day)
	r.set(1 << 30)
	r.expectNoPurge(2)

	// When space is short, unexpired logs and logs that a member lacks are purged too, with an event.
	r.Exec("SET GLOBAL binlog_expire_logs_seconds = 864000")
	r.awaitFiles(1, "")
	r.set(room, Holder{Name: "n3"})
	r.row()
	r.next(time.Hour)
	r.expectNoPurge(2)
	r.set(1<<30, Holder{Name: "n3"})
	r.awaitFiles(1, "")
	polltest.Eventually(t, 10*time.Second, "an event tells of it", func() bool {
		got := r.events()
		return strings.Contains(got, "early: only 1073 MB") && strings.HasSuffix(got, "some of their transactions are missing on n3")
	})

	// A replica's logs, while it is read-only.
	on := watch(t, nodes[1])
	on.set(room, Holder{Name: "n1", Has: r.MustStatus().Executed})
	on.next(90 * day)
	on.awaitFiles(1, "")
	if st := on.MustStatus(); !st.SuperReadOnly {
		t.Error("the replica is writable")
	}
	r.row()
	mysqltest.CaughtUp(t, r.Node, nodes[1])
}

// A log that a replica is reading survives the purge, and the next round removes it.
func TestPurgeInUse(t *testing.T) {
	r := watch(t, mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...))
	r.set(50<<30, Holder{Name: "n2"})
	r.Exec("CREATE TABLE app.big (id INT PRIMARY KEY, v LONGBLOB)")
	for _, id := range []string{"1", "2", "3", "4"} { // more than the connection can buffer
		r.Exec("INSERT INTO app.big VALUES (" + id + ", REPEAT('x', 4000000))")
	}
	r.next(31 * 24 * time.Hour) // less than a weekend too old
	ctx, cancel := context.WithCancel(mysqltest.Ctx(t, time.Minute))
	defer cancel()
	reading, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		first := true
		ended <- r.Binlogs.Dump(ctx, gtid.Set{}, func(binlog.Event) error {
			if first {
				close(reading)
				first = false
			}
			<-ctx.Done()
			return ctx.Err()
		})
	}()
	select {
	case <-reading:
	case err := <-ended:
		t.Fatal(err)
	}
	r.set(50 << 30)
	r.expectNoPurge(2)
	if got := r.events(); got != "" {
		t.Errorf("nothing went, and the events say %q", got)
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	r.awaitFiles(1, "")
}

// While commits wait for an acknowledgement and a rotation waits behind them, a round still times
// out and does not release them.
func TestPurgeBehindWaitingCommits(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	r := watch(t, mysqltest.Primary(t, 1, nodes...))
	r.row()
	r.set(50<<30, Holder{Name: "n2"})
	r.next(31 * 24 * time.Hour) // less than a weekend too old
	nodes[1].Freeze()
	answer := r.InsertWaiting("waits")
	rotated := make(chan error, 1)
	go func() {
		_, err := r.Root.ExecContext(context.Background(), "FLUSH NO_WRITE_TO_BINLOG BINARY LOGS")
		rotated <- err
	}()
	polltest.Eventually(t, 10*time.Second, "a rotation waits", func() bool {
		return r.Value("SELECT COUNT(*) FROM information_schema.processlist WHERE INFO LIKE 'FLUSH NO_WRITE%'") == "1"
	})
	r.set(50 << 30)
	for range 3 { // in addition to the purger's rounds
		began := time.Now()
		if err := r.p.round(r.t.Context()); time.Since(began) > timeout+mysqlctl.KillGrace+time.Second {
			t.Errorf("a round took %s: %v", time.Since(began), err)
		}
	}
	if n := r.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_INFO LIKE 'SHOW BINLOG%' OR PROCESSLIST_INFO LIKE 'PURGE%'"); n > "2" {
		t.Errorf("%s statements pile up", n)
	}
	if st := r.MustStatus(); st.Waiting == 0 {
		t.Errorf("nothing waits any more: %+v", st)
	}
	nodes[1].Thaw()
	if err := <-answer; err != nil {
		t.Error(err)
	}
	if err := <-rotated; err != nil {
		t.Error(err)
	}
	polltest.Eventually(t, 20*time.Second, "the old one goes", func() bool { return r.files()[0].Name != "binlog.000001" })
}

// A nearly full disk is freed whatever the age of the logs. On a full disk no PURGE is started,
// because it would hang.
func TestPurgeDisk(t *testing.T) {
	logs := t.TempDir()
	if err := unix.Mount("tmpfs", logs, "tmpfs", 0, "size=64m"); err != nil {
		t.Skipf("NOT TESTED, as it needs root: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(logs, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	n := mysqltest.New(t, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--log-bin="+filepath.Join(logs, "bin")) })
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	if err := n.Start(ctx); err != nil {
		t.Fatal(err)
	}
	mysqltest.Primary(t, 0, n)
	n.Exec("CREATE TABLE app.big (id INT PRIMARY KEY, v LONGBLOB)")
	for _, id := range []string{"1", "2", "3"} {
		n.Exec("INSERT INTO app.big VALUES ("+id+", REPEAT('x', 5000000))", "FLUSH NO_WRITE_TO_BINLOG BINARY LOGS")
	}
	r := &rig{t: t, Node: n, free: -1}
	r.p = New(Config{Server: riggedLogs{r.Binlogs, r}, Holders: func() []Holder { return []Holder{{Name: "n2"}} }, RecordEvent: func(text string) { r.notes = append(r.notes, text) },
		Log: slog.New(slog.DiscardHandler)})
	fill := func(leave int64) {
		t.Helper()
		_, free, err := n.Binlogs.BinlogSpace()
		if err == nil {
			err = os.WriteFile(filepath.Join(logs, "full"), make([]byte, free-leave), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	fill(0)
	for range 3 {
		if err := r.p.round(ctx); err != nil || len(r.files()) != 4 {
			t.Errorf("on a full disk: %v, %v", err, r.files())
		}
	}
	// If a PURGE hangs anyway, no second one is started. KILL ends a statement that waits for disk space, but
	// not one that waits behind it.
	first := make(chan error, 1)
	go func() {
		_, err := n.Root.ExecContext(ctx, "/* by hand */ PURGE BINARY LOGS TO 'bin.000002'")
		first <- err
	}()
	polltest.Eventually(t, time.Minute, "mysqld waits for disk space", func() bool { return strings.Contains(n.Log(), "Disk is full") })
	limited, cancel := context.WithTimeout(ctx, 2*time.Second) // the statement must reach the server within it
	defer cancel()
	if err := r.Binlogs.PurgeTo(limited, "bin.000002"); !errors.Is(err, mysqlctl.ErrAbandoned) {
		t.Fatalf("a PURGE on a full disk: %v", err)
	}
	for range 3 {
		if err := r.p.round(ctx); !errors.Is(err, mysqlctl.ErrBusy) {
			t.Errorf("after a PURGE that hung: %v", err)
		}
	}

	if err := os.Remove(filepath.Join(logs, "full")); err != nil {
		t.Fatal(err)
	}
	n.Exec("KILL QUERY " + n.Value("SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE '/* by hand */%'"))
	_ = <-first // it may or may not have succeeded
	polltest.Eventually(t, 90*time.Second, "the PURGE ends", func() bool { return r.p.round(ctx) == nil })
	had := len(r.files())
	fill(3 << 20) // of 64
	if err := r.p.round(ctx); err != nil || len(r.files()) != had-1 {
		t.Errorf("without room: %v, %v", err, r.files())
	}
	if _, free, err := n.Binlogs.BinlogSpace(); err != nil || free < 7<<20 {
		t.Errorf("%d bytes are free, %v", free, err)
	}
	if got := r.events(); !strings.Contains(got, "early: only 2 MB") && !strings.Contains(got, "early: only 3 MB") {
		t.Errorf("the events say %q", got)
	}
}
