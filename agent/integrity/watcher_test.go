package integrity

import (
	"context"
	"database/sql"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// rig is a real server with a watcher that the test polls explicitly.
type rig struct {
	*testing.T
	*mysqltest.Node
	cfg        Config
	w          *Watcher
	state      raftfsm.State
	problems   []raftfsm.Problem
	distrusted string
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t, Node: mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)}
	r.cfg = Config{Self: "a", File: filepath.Join(t.TempDir(), "history.json"), Server: serverOf(r.Server), Log: slog.New(slog.DiscardHandler), Notify: func() {},
		State:    func() (raftfsm.State, <-chan struct{}) { return r.state, nil },
		Distrust: func(why string) error { r.distrusted = why; return nil },
		Report: func() raftfsm.Report {
			st := r.MustStatus()
			return raftfsm.Report{Mysqld: raftfsm.MysqldRunning, ServerUUID: st.ServerUUID, Executed: st.Executed, Purged: st.Purged,
				Problems: r.problems, Replica: &raftfsm.ReplicaReport{}}
		}}
	return r
}

// begin starts a watcher without any findings.
func (r *rig) begin(primary raftfsm.NodeID) {
	r.state = raftfsm.State{Cluster: "x", Primary: primary, Phase: raftfsm.PhaseSettled, Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b"}}}
	r.w, r.distrusted, r.problems = New(r.cfg), "", nil
	r.write(3)
	r.expectBreak("")
}

func (r *rig) write(rows int) {
	for range rows {
		if err := r.Insert(r.Context(), "row"); err != nil {
			r.Fatal(err)
		}
	}
}

// expectBreak polls, and checks the code of the reported break.
func (r *rig) expectBreak(want string) {
	r.Helper()
	r.w.poll(r.Context(), false)
	i, got := r.w.Integrity(), ""
	if i.Break != nil {
		got = i.Break.Code
	}
	if got != want || i.Purged == nil {
		r.Fatalf("found %q (%+v), want %q", got, i.Break, want)
	}
}

// awaitSaved polls until the ledger's file has the server's position.
func (r *rig) awaitSaved() {
	r.Helper()
	polltest.Eventually(r.T, 10*time.Second, "the position is saved", func() bool {
		r.w.poll(r.Context(), true)
		l, _ := readLedger(r.cfg.File)
		return l.Position.Executed.Equal(r.MustStatus().Executed)
	})
}

func (r *rig) purge() {
	r.Exec("FLUSH BINARY LOGS")
	_, newest, err := r.Server.Binlogs.BinlogSpan()
	if err != nil {
		r.Fatal(err)
	}
	r.Exec("PURGE BINARY LOGS TO '" + filepath.Base(newest.Path) + "'")
}

// session runs statements in one session, and ignores their errors, as mysql --force does.
func (r *rig) session(db *sql.DB, statements ...string) (end func()) {
	conn, err := db.Conn(r.Context())
	if err != nil {
		r.Fatal(err)
	}
	for _, s := range statements {
		_, _ = conn.ExecContext(r.Context(), s)
	}
	// The server counts a statement in performance_schema after it has answered, but before it reads the next one.
	if err := conn.PingContext(r.Context()); err != nil {
		r.Fatal(err)
	}
	return func() {
		_, _ = conn.ExecContext(context.Background(), "SET sql_log_bin = 1")
		conn.Close()
	}
}

func TestWatcher(t *testing.T) {
	r := newRig(t)
	const reset, foreign = "RESET BINARY LOGS AND GTIDS", "11111111-1111-1111-1111-111111111111"
	dumpHead := []string{"SET @MYSQLDUMP_TEMP_LOG_BIN = @@SESSION.SQL_LOG_BIN", "SET @@SESSION.SQL_LOG_BIN= 0",
		"SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ '" + foreign + ":1-500'"}

	t.Log("a reset, after which clients pass the former end before the next poll")
	r.begin("a")
	time.Sleep(1100 * time.Millisecond) // file times have a resolution of one second
	count := r.MustStatus().Executed.Count()
	r.Exec(reset)
	r.write(int(count) + 50)
	r.expectBreak(coded.CodeGTIDReset)

	t.Log("rotations and purges, also of transactions that no poll has seen, are no break")
	r.begin("a")
	for range 3 {
		r.write(2)
		r.purge()
		r.expectBreak("")
	}

	t.Log("nor is the purge of another server's transactions, for the next agent")
	saving, stop := context.WithCancel(t.Context())
	var saver sync.WaitGroup
	r.w = New(r.cfg)
	saver.Go(func() { r.w.saveLoop(saving) })
	r.awaitSaved()
	r.session(r.Root, "SET gtid_next = '22222222-2222-2222-2222-222222222222:1'", "BEGIN", "COMMIT", "SET gtid_next = AUTOMATIC")()
	r.awaitSaved()
	stop()
	saver.Wait()
	r.purge()
	r.w = New(r.cfg)
	r.expectBreak("")
	if err := os.Remove(r.cfg.File); err != nil {
		t.Fatal(err)
	}

	t.Log("a reset that removes the file of the last poll")
	count = r.MustStatus().Executed.Count()
	r.Exec(reset)
	r.write(int(count) + 1)
	r.expectBreak(coded.CodeGTIDReset)

	mysqltest.SkipOnMariaDB(t, "the rest loads a dump of MySQL")
	t.Log("an import lasts as long as its session, also across a restart of the agent")
	r.begin("a")
	end := r.session(r.Root, dumpHead...)
	r.expectBreak(coded.CodeUnlogged)
	file := r.cfg.File + ".kept"
	if err := writeLedger(file, r.w.findings()); err != nil {
		t.Fatal(err)
	}
	restarted := r.cfg
	restarted.File = file
	r.w = New(restarted)
	r.w.lastLoader = time.Time{}
	if r.expectBreak(coded.CodeUnlogged); !strings.Contains(r.w.Integrity().Loading, "of root@") {
		t.Errorf("during the load: %+v", r.w.Integrity())
	}
	end()
	r.w.lastLoader, r.state.Break = time.Time{}, r.w.Integrity().Break
	if r.expectBreak(coded.CodeUnlogged); r.w.Integrity().Loading != "" {
		t.Errorf("after the load: %+v", r.w.Integrity())
	}
	r.expectBreak("")

	t.Log("a dump whose GTIDs are there already counts only if it goes on after the error")
	r.session(r.Root, dumpHead...)()
	if r.w.suspectAfterDump(t.Context(), &r.state); len(r.w.Integrity().Gaps) > 0 {
		t.Errorf("after a load that failed at once: %+v", r.w.Integrity().Gaps)
	}
	r.session(r.App, dumpHead[:2]...)() // an application's account may not switch the log off
	if r.w.suspectAfterDump(t.Context(), &r.state); len(r.w.Integrity().Gaps) > 0 {
		t.Errorf("after a load that was denied: %+v", r.w.Integrity().Gaps)
	}
	r.session(r.Root, append(dumpHead, "SET @@SESSION.SQL_LOG_BIN = @MYSQLDUMP_TEMP_LOG_BIN")...)()
	if r.w.suspectAfterDump(t.Context(), &r.state); len(r.w.Integrity().Gaps) != 1 {
		t.Errorf("after a forced load: %+v", r.w.Integrity().Gaps)
	}

	t.Log("a replica is unverified after a reset, and after a filter was removed")
	r.begin("b")
	r.Exec(reset)
	if r.expectBreak(""); !strings.Contains(r.distrusted, "reset") {
		t.Errorf("after a reset: %q", r.distrusted)
	}
	r.begin("b")
	r.problems = []raftfsm.Problem{{Code: coded.CodeFilter}}
	r.expectBreak("")
	r.write(1)
	r.expectBreak("")
	r.problems = nil
	if r.expectBreak(""); !strings.Contains(r.distrusted, coded.CodeFilter) {
		t.Errorf("after a filter: %q", r.distrusted)
	}
}

func TestRewriteIsSeenAfterARestart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "history.json")
	if err := writeLedger(file, ledger{Position: position{Rewrites: 2, LastRewrite: 7}}); err != nil {
		t.Fatal(err)
	}
	if l, _ := readLedger(file); l.Position.rewritten(position{LastRewrite: 7}) || !l.Position.rewritten(position{LastRewrite: 8}) {
		t.Errorf("%+v", l.Position)
	}
}

// The goroutine that saves the ledger may begin after the first change.
func TestChangeBeforeTheSaverBeginsIsSaved(t *testing.T) {
	file := filepath.Join(t.TempDir(), "history.json")
	w := New(Config{File: file, Log: slog.New(slog.DiscardHandler)})
	w.update(func(l *ledger) { l.Break = &raftfsm.Break{Code: coded.CodeGTIDReset} })
	ctx, cancel := context.WithCancel(t.Context())
	var saver sync.WaitGroup
	defer saver.Wait()
	defer cancel()
	saver.Go(func() { w.saveLoop(ctx) })
	polltest.Eventually(t, 10*time.Second, "the break is saved", func() bool {
		l, _ := readLedger(file)
		return l.Break != nil
	})
}
