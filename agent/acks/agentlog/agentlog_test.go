package agentlog

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

//ha:package mysql=test mariadb=long mysql-9=release

// rig is a witness for tests with real servers.
type rig struct {
	t    *testing.T
	cfg  Config
	held atomic.Pointer[gtid.Set]
	log  *Log
	stop func()
}

const replicaUser, secret = "ha_r_b", "secret"

func newRig(t *testing.T) *rig { return rigIn(t, t.TempDir()) }

func rigIn(t *testing.T, dir string) *rig {
	r := &rig{t: t}
	r.held.Store(&gtid.Set{})
	free := mysqltest.Config(t, t.TempDir()) // for its free port
	r.cfg = Config{Dir: dir, Marks: []string{t.TempDir()}, Host: free.Host, Port: free.Port, ServerID: func() uint32 { return 99 }, Log: mysqltest.Logger(t),
		Held:     func() gtid.Set { return *r.held.Load() },
		Password: func(user string) (string, bool) { return secret, user == replicaUser },
		TLS: func(context.Context, string, int) (*tls.Config, error) {
			return mysqltest.ByFlavor(t, &tls.Config{InsecureSkipVerify: true}, nil), nil
		}}
	r.start()
	t.Cleanup(func() { r.stop() })
	return r
}

// onlyAcker returns a source and a witness that is its only acker.
func onlyAcker(t *testing.T) (*mysqltest.Node, *rig) {
	a := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, time.Minute)
	r := newRig(t)
	r.follow(a, true)
	must(t, a.Primary.ConfigureSource(ctx, 1))
	must(t, a.Insert(ctx, "first"))
	return a, r
}

func (r *rig) start() {
	r.t.Helper()
	var err error
	if r.log, err = Open(r.cfg); err != nil {
		r.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	l := r.log
	go func() { done <- l.Run(ctx) }()
	r.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			r.t.Error(err)
		}
	})
	polltest.Eventually(r.t, 5*time.Second, "the witness runs", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.run != nil
	})
}

func (r *rig) follow(n *mysqltest.Node, ack bool) {
	r.t.Helper()
	if err := r.log.Follow(r.t.Context(), source(n), ack); err != nil {
		r.t.Fatal(err)
	}
}

func source(n *mysqltest.Node) raftfsm.Source {
	s := n.Source()
	return raftfsm.Source{Host: s.Host, Port: s.Port, User: s.User, Password: s.Password}
}

func (r *rig) has(set gtid.Set) {
	r.t.Helper()
	polltest.Eventually(r.t, 10*time.Second, "the witness has "+set.String(), func() bool {
		has, _ := r.log.Position()
		return has.Contains(set)
	})
}

// The witness is the only acker. Its primary dies, and a server that has received nothing fetches
// everything from the witness.
//
//ha:run mysql=test mariadb=ci mysql-9=release mariadb-11.8=long
func TestTheLastRows(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	a, b := nodes[0], nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	mysqltest.Primary(t, 0, a)
	if err := b.Replica.Follow(ctx, a.Source(), false); err != nil {
		t.Fatal(err)
	}
	a.Exec("ALTER TABLE app.t MODIFY v LONGTEXT")
	must(t, a.Insert(ctx, "before"))
	mysqltest.CaughtUp(t, a, b)
	all := a.MustStatus().Executed
	r := newRig(t)
	r.held.Store(&all)
	r.follow(a, true)
	must(t, a.Primary.ConfigureSource(ctx, 1))
	_, err := b.Replica.SealReplica(ctx)
	must(t, err)

	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			for i := range 50 {
				must(t, a.Insert(ctx, fmt.Sprintf("%d-%d", w, i)))
			}
		})
	}
	wg.Wait()
	must(t, a.Insert(ctx, strings.Repeat("x", 3<<20)))
	end := a.MustStatus().Executed
	rows := a.Rows("SELECT id, v FROM app.t ORDER BY id")
	a.Signal(syscall.SIGKILL)

	must(t, r.log.Seal())
	has, uuid := r.log.Position()
	if !has.Contains(end) || uuid == "" {
		t.Fatalf("the witness %s has %s, want %s", uuid, has, end)
	}
	must(t, b.Replica.Follow(ctx, mysqlctl.Source{Host: r.cfg.Host, Port: r.cfg.Port, User: replicaUser, Password: secret}, false))
	_, err = b.Replica.WaitExecuted(ctx, end)
	must(t, err)
	_, err = b.Replica.SealReplica(ctx)
	must(t, err)
	if got := b.Rows("SELECT id, v FROM app.t ORDER BY id"); got != rows {
		t.Errorf("%d bytes of rows, want %d", len(got), len(rows))
	}
}

// The agent of the witness dies and comes back: commits wait for it, and nothing is missing.
func TestAgentOfTheWitnessDies(t *testing.T) {
	a, r := onlyAcker(t)
	r.stop()
	a.Exec("FLUSH LOCAL BINARY LOGS")
	waiting := a.InsertWaiting("second")
	select {
	case err := <-waiting:
		t.Fatalf("a commit without acknowledgement returned: %v", err)
	case <-time.After(300 * time.Millisecond):
	}
	_, uuid := r.log.Position()
	r.start()
	r.follow(a, true)
	must(t, <-waiting)
	r.has(a.MustStatus().Executed)
	if _, now := r.log.Position(); now != uuid {
		t.Errorf("it is %s now, and was %s", now, uuid)
	}
}

// Under constant load the source is never idle. The witness must still report its durable position,
// because a witness that is behind does not enter the ack set.
func TestPositionUnderLoad(t *testing.T) {
	a := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	r := newRig(t)
	r.follow(a, false)
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				_ = a.Insert(ctx, "without a pause")
			}
		})
	}
	for range 3 {
		r.has(a.MustStatus().Executed)
	}
}

// Transactions that are not part of the new epoch are quarantined and no longer served.
func TestQuarantine(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	a, b := nodes[0], nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	mysqltest.Primary(t, 0, a)
	must(t, a.Insert(ctx, "both"))
	floor := a.MustStatus().Executed
	r := newRig(t)
	r.follow(a, false)
	must(t, a.Insert(ctx, "lost"))
	all := a.MustStatus().Executed
	r.has(all)
	must(t, r.log.Seal())
	asked := 0
	sure := func() error { asked++; return nil }
	own := a.MustStatus().ServerUUID
	must(t, r.log.TruncateStale(floor, own, sure)) // the same epoch
	if has, _ := r.log.Position(); !has.Equal(all) || asked != 0 {
		t.Fatalf("the rows of this epoch were quarantined: %s, %d", has, asked)
	}
	if err := r.log.TruncateStale(floor, b.MustStatus().ServerUUID, func() error { return context.Canceled }); err == nil {
		t.Error("quarantined without confirmation that the epoch continues")
	}
	must(t, r.log.TruncateStale(floor, b.MustStatus().ServerUUID, sure))
	has, uuid := r.log.Position()
	if !has.Equal(floor) || asked != 1 {
		t.Errorf("it has %s, want %s", has, floor)
	}
	if kept, _ := filepath.Glob(filepath.Join(r.cfg.Dir, quarantineSubdir, "1", "*")); len(kept) != 1 {
		t.Errorf("%v is put aside", kept)
	}
	r.follow(a, false)
	r.has(all)
	must(t, r.log.Reset(floor))
	if has, now := r.log.Position(); !has.IsEmpty() || now == uuid {
		t.Errorf("the new log %s has %s", now, has)
	}
}

// Files that all hosts have are purged, and a replica that lacks them is refused.
func TestPurge(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	a, b := nodes[0], nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	mysqltest.Primary(t, 0, a)
	r := newRig(t)
	r.follow(a, false)
	must(t, a.Insert(ctx, "old"))
	old := a.MustStatus().Executed
	a.Exec("FLUSH LOCAL BINARY LOGS")
	must(t, a.Insert(ctx, "new"))
	r.has(a.MustStatus().Executed)
	r.log.purge()
	files := func() int { found, _ := filepath.Glob(filepath.Join(r.cfg.Dir, "binlog.*")); return len(found) }
	if files() != 2 {
		t.Fatalf("%d files, want 2", files())
	}
	r.held.Store(&old)
	r.log.purge()
	if files() != 1 {
		t.Fatalf("%d files, want 1", files())
	}
	err := b.Replica.Follow(ctx, mysqlctl.Source{Host: r.cfg.Host, Port: r.cfg.Port, User: replicaUser, Password: secret}, false)
	polltest.Eventually(t, 10*time.Second, "the empty server is sent away", func() bool {
		c := b.MustStatus().Replica
		return c != nil && strings.Contains(c.IOError.Text, "no longer has transactions")
	})
	if !b.MustStatus().Received.IsEmpty() {
		t.Errorf("it was given the end of a log whose begin it lacks (%v)", err)
	}
}

// An unreadable log is replaced by one with a new identity.
func TestDamagedLog(t *testing.T) {
	a := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	r := newRig(t)
	r.follow(a, false)
	r.has(a.MustStatus().Executed)
	_, uuid := r.log.Position()
	r.stop()
	found, _ := filepath.Glob(filepath.Join(r.cfg.Dir, "binlog.*"))
	must(t, os.WriteFile(found[len(found)-1], []byte("nothing"), 0o600))
	r.start()
	if has, now := r.log.Position(); !has.IsEmpty() || now == uuid {
		t.Errorf("the new log %s has %s", now, has)
	}
	r.follow(a, false)
	r.has(a.MustStatus().Executed)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
