package node

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/agent/node/nodetest"
	"ha/agent/node/observer"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/raftfsm"
)

// mayKill are the files and directories that may call Kill or name SIGKILL.
var mayKill = []string{
	"agent/node/supervisor/kill.go",                      // the gate
	"mysqlctl/process.go", "mysqlctl/process/process.go", // what the gate calls
	"mysqlctl/process/dead.go",                 // reads pending signals
	"mysqlctl/process_start.go",                // processes that never opened the data
	"mysqlctl/temporary/",                      // servers without clients
	"backup/",                                  // copy tools
	"internal/program/",                        // programs other than mysqld
	"commands/sandbox/", "commands/sandbox.go", // `ha sandbox kill` and `down`
	"internal/wire/wiretest/", "agent/node/nodetest/", "backup/s3/s3test/", "mysqlctl/mysqltest/", // tests
}

func TestOnlyTheGateKills(t *testing.T) {
	files := token.NewFileSet()
	inGate := 0
	check := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		f, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(filepath.ToSlash(path), "../../")
		allowed := slices.ContainsFunc(mayKill, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		ast.Inspect(f, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				if id, ok := call.Fun.(*ast.Ident); ok && id.Name == "sendKill" && name != mayKill[0] {
					t.Errorf("%s: use Supervisor.KillFor", files.Position(n.Pos()))
				}
			}
			sel, ok := n.(*ast.SelectorExpr)
			if !ok || sel.Sel.Name != "Kill" && sel.Sel.Name != "SIGKILL" {
				return true
			}
			switch pkg, _ := sel.X.(*ast.Ident); {
			case name == mayKill[0]:
				inGate++
			case sel.Sel.Name == "Kill" && pkg != nil && (pkg.Name == "unix" || pkg.Name == "syscall"): // the signal decides
			case !allowed:
				t.Errorf("%s: only agent/node/supervisor/kill.go may kill mysqld", files.Position(n.Pos()))
			}
			return true
		})
		return nil
	}
	for _, dir := range []string{"agent", "api", "backup", "commands", "config", "health", "internal", "mysqlctl", "raftnode", "xtra"} {
		if err := filepath.WalkDir(filepath.Join("../..", dir), check); err != nil {
			t.Fatal(err)
		}
	}
	if inGate != 1 {
		t.Errorf("the gate calls Kill %d times", inGate)
	}
}

func TestKillReasons(t *testing.T) {
	page, err := os.ReadFile("../../docs/design/safety.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## When mysqld is killed\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var documented []supervisor.KillReason
	for line := range strings.Lines(section) {
		if rest, ok := strings.CutPrefix(line, "| `"); ok {
			reason, _, _ := strings.Cut(rest, "`")
			documented = append(documented, supervisor.KillReason(reason))
		}
	}
	if !slices.Equal(documented, supervisor.KillReasons) {
		t.Errorf("safety.md lists %v, the code %v", documented, supervisor.KillReasons)
	}
}

// recorder is the coordinator's end of Config.Record.
type recorder struct {
	mu     sync.Mutex
	away   bool
	events []string
}

func (r *recorder) record(_ context.Context, text string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.away {
		return errTest
	}
	r.events = append(r.events, text)
	return nil
}

func (r *recorder) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.events, "\n")
}

var (
	errDropped = &mysql.MySQLError{Number: 1045, Message: "Access denied"}
	errFull    = &mysql.MySQLError{Number: 1040, Message: "Too many connections"}
)

func TestWhenMysqldIsKilled(t *testing.T) {
	primary := func(b *bench) { b.lead(1) }
	replica := func(b *bench) {
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true})
	}
	loseLease := func(b *bench) { b.co.set(func(c *coordinator) { c.err = errTest }) }
	seal := func(b *bench) { b.order(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal}) }
	sealFormer := func(b *bench) { b.order(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Former: true}) }
	succeeded := func(b *bench) {
		time.AfterFunc(100*time.Millisecond, func() { b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n2"} }) })
		seal(b)
	}
	depose := func(b *bench) {
		b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpFollow, Source: source("n2")})
	}
	nothing := func(*bench) {}

	statement := func(f *nodetest.State) { f.Blocked = true }
	rollback := func(f *nodetest.State) { f.Blocked, f.Rollback = true, 30*time.Second }
	commits := func(f *nodetest.State) { f.Waiting = 1 }
	frozen := func(f *nodetest.State) { f.Frozen = true }
	stuck := func(f *nodetest.State) { f.Hang["SealReplica"] = true }
	refuses := func(f *nodetest.State) {
		f.Fail["Status"], f.Fail["Fence"], f.Fail["SealReplica"] = errDropped, errDropped, errDropped
	}

	for _, tc := range []struct {
		name               string
		role               func(*bench)
		change             func(*nodetest.State)
		then               func(*bench)
		alone, maintenance bool
		want               supervisor.KillReason
		readOnly           bool
	}{
		{name: "fence, long statement", role: primary, change: statement, then: loseLease, readOnly: true},
		{name: "fence, long rollback", role: primary, change: rollback, then: loseLease, readOnly: true},
		{name: "fence, commits wait", role: primary, change: commits, then: loseLease, want: supervisor.KillNotFenced},
		{name: "fence, commits wait behind a rollback", role: primary, change: rollback, want: supervisor.KillNotFenced,
			then: func(b *bench) { loseLease(b); time.Sleep(2 * testLease); b.md.Set(commits) }},
		{name: "fence, frozen", role: primary, change: frozen, then: loseLease, want: supervisor.KillNotFenced},
		{name: "fence, refused", role: primary, change: refuses, then: loseLease, want: supervisor.KillNotFenced},
		{name: "fence, refused, only host", role: primary, change: refuses, then: loseLease, alone: true},
		{name: "refused under a lease", role: primary, change: refuses, then: nothing},
		{name: "replica opened by hand", role: replica, change: func(f *nodetest.State) { f.ReadOnly, f.Hang["Fence"] = false, true }, then: nothing},
		{name: "seal of a primary, long statement", role: primary, change: statement, then: sealFormer, readOnly: true},
		{name: "seal of a primary, long rollback", role: primary, change: rollback, then: sealFormer, want: supervisor.KillNotFenced},
		{name: "seal of a primary, long rollback, succeeded", role: primary, change: rollback, then: succeeded, readOnly: true},
		{name: "seal of a primary, long rollback, only host", role: primary, change: rollback, then: sealFormer, alone: true},
		{name: "seal of a primary, no position", role: primary, change: stuck, then: sealFormer, want: supervisor.KillNotSealed},
		{name: "seal of a primary, frozen, only host", role: primary, change: frozen, then: sealFormer, alone: true, want: supervisor.KillNotFenced},
		{name: "deposed, long statement", role: primary, change: statement, then: depose, readOnly: true},
		{name: "deposed, long rollback", role: primary, change: rollback, then: depose},
		{name: "deposed, commits wait", role: primary, change: commits, then: depose, want: supervisor.KillNotFenced},
		{name: "seal of an acker, stuck", role: replica, change: stuck, then: seal, want: supervisor.KillNotSealed},
		{name: "seal of an acker, slow", role: replica, change: stuck, then: func(b *bench) {
			time.AfterFunc(3*time.Second, func() { b.md.Set(func(f *nodetest.State) { f.Hang["SealReplica"] = false }) })
			b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal})
		}},
		{name: "seal of an acker, stuck, succeeded", role: replica, change: stuck, then: succeeded},
		{name: "seal of an acker, frozen", role: replica, change: frozen, then: seal, want: supervisor.KillNotSealed},
		{name: "seal of an acker, refused", role: replica, change: refuses, then: seal, want: supervisor.KillNotSealed},
		{name: "seal of another replica, frozen", role: replica, change: frozen, then: sealFormer},
		{name: "seal under maintenance", role: replica, change: frozen, then: seal, maintenance: true},
		{name: "core dump", role: primary, change: func(f *nodetest.State) { f.DumpingCore, f.Frozen = true, true }, then: sealFormer, want: supervisor.KillCrashed},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				var events recorder
				var maintained sync.Map
				b.cfg.Record, b.cfg.Alone = events.record, func() bool { return tc.alone }
				b.cfg.InMaintenance = func() bool { _, ok := maintained.Load(true); return ok }
				b.up()
				tc.role(b)
				time.Sleep(time.Second)
				maintained.Store(tc.maintenance, nil)
				b.md.Set(tc.change)
				tc.then(b)
				time.Sleep(time.Minute)
				got := events.String()
				if tc.want == "" && (got != "" || b.md.Did("Kill")) {
					t.Errorf("killed: %s; did %s", got, b.md.Effects())
				}
				if tc.want != "" && (!strings.HasPrefix(got, fmt.Sprintf("mysqld was killed (%s)", tc.want)) || strings.Contains(got, "\n") || !b.md.Did("Kill")) {
					t.Errorf("events %q, want one for %s; did %s", got, tc.want, b.md.Effects())
				}
				if tc.readOnly && b.open() {
					t.Errorf("still writable: %s", b.md.Effects())
				}
			})
		})
	}
}

func TestLeaseReturnsDuringARollback(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Set(func(f *nodetest.State) { f.Blocked, f.Rollback = true, time.Minute })
		b.co.set(func(c *coordinator) { c.err = errTest })
		time.Sleep(2 * testLease)
		if got := b.hooked(); got != "open closed" {
			t.Fatalf("without a lease: %s", got)
		}
		b.co.set(func(c *coordinator) { c.err = nil })
		time.Sleep(2 * time.Second)
		if queued, _ := b.md.FenceQueued(b.t.Context()); queued || b.hooked() != "open closed open" {
			t.Errorf("with a new lease: writes are held up: %t; hooks: %s", queued, b.hooked())
		}
		time.Sleep(2 * time.Minute)
		if !b.open() || b.md.Did("Kill") {
			t.Errorf("after the rollback: did %s", b.md.Effects())
		}
	})
}

// An agent that was paused during the last resort may never poll a writable server again.
func TestPausedAgentNoticesTheLastResort(t *testing.T) {
	fence := func(b *bench) { b.n.fence.Enforce(b.t.Context(), true) }
	for name, tc := range map[string]struct {
		semiSync   bool
		beforePoll func(*bench)
		want       bool
	}{
		"the fence comes first": {false, fence, true},
		"mysqld has crashed":    {false, func(b *bench) { b.md.Crash() }, true},
		"commits still waited":  {true, fence, false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.lead(1)
				time.Sleep(time.Second)
				if b.n.Report().FoundAsync {
					b.t.Fatal("commits do not wait from the start")
				}
				b.co.set(func(c *coordinator) { c.err = errTest })
				b.md.Set(func(f *nodetest.State) { f.SemiSync = tc.semiSync })
				b.clock.jump.Add(int64(time.Minute))
				tc.beforePoll(b)
				time.Sleep(2 * time.Second)
				if found := b.n.Report().FoundAsync; b.open() || found != tc.want {
					b.t.Errorf("writable: %t, found asynchronous: %t", b.open(), found)
				}
			})
		})
	}
}

// The host that has paused the agent is often still slow when the agent resumes.
func TestShortPauseDoesNotHideALongOne(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		time.Sleep(time.Second)
		b.co.set(func(c *coordinator) { c.err = errTest })
		b.md.Set(func(f *nodetest.State) { f.SemiSync, f.Frozen = false, true })
		b.clock.jump.Add(int64(time.Minute))
		time.Sleep(400 * time.Millisecond)
		b.clock.jump.Add(int64(time.Second))
		time.Sleep(400 * time.Millisecond)
		b.md.Crash()
		time.Sleep(2 * time.Second)
		if !b.n.Report().FoundAsync {
			b.t.Error("the commits without acknowledgements are not reported")
		}
	})
}

func TestWritableNodeUnderMaintenanceIsLeftAlone(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.InMaintenance = func() bool { return true }
		b.up()
		b.md.Set(func(f *nodetest.State) { f.ReadOnly = false })
		time.Sleep(time.Minute)
		if !b.open() {
			t.Errorf("did %s", b.md.Effects())
		}
	})
}

func TestDeposedPrimaryIsFencedBeforeMaintenance(t *testing.T) {
	inBubble(t, func(b *bench) {
		var maintained atomic.Bool
		b.cfg.InMaintenance = maintained.Load
		b.up()
		b.lead(1)
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "other"} })
		maintained.Store(true)
		time.Sleep(10 * time.Second)
		if b.open() {
			t.Fatalf("still writable: did %s", b.md.Effects())
		}
		b.md.Set(func(f *nodetest.State) { f.ReadOnly = false })
		time.Sleep(time.Minute)
		if !b.open() {
			t.Errorf("the operator's change was undone: did %s", b.md.Effects())
		}
	})
}

func TestOnlyHostShutsDownCleanly(t *testing.T) {
	inBubble(t, func(b *bench) {
		by := make(chan string)
		b.cfg.Mysqld, b.cfg.Alone = nodetest.Parts(slowShutdown{Server: b.md, by: by}), func() bool { return true }
		b.up()
		b.lead(1)
		by <- "SHUTDOWN by root"
		b.md.Set(func(f *nodetest.State) { f.Frozen = true })
		time.Sleep(time.Minute)
		if b.order(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Former: true}); b.md.Did("Kill") {
			t.Errorf("did %s", b.md.Effects())
		}
	})
}

// abandoning is a fake in which a statement of the agent is stuck.
type abandoning struct{ *nodetest.Server }

func (abandoning) HasAbandoned() bool { return true }

// A stuck statement is a reason only together with a long silence.
func TestDeadlockedReplicaIsKilled(t *testing.T) {
	inBubble(t, func(b *bench) {
		var events recorder
		b.cfg.Mysqld, b.cfg.Record = nodetest.Parts(abandoning{b.md}), events.record
		b.up()
		time.Sleep(10 * time.Minute)
		b.md.Set(func(f *nodetest.State) { f.Frozen = true })
		if took := b.timeOf(2*observer.DeadlockedAfter, "Kill"); took < observer.DeadlockedAfter-time.Second {
			t.Errorf("killed after %s", took)
		}
		time.Sleep(10 * time.Second)
		if !strings.Contains(events.String(), "(hung)") || !b.n.sup.IsUp() {
			t.Errorf("events %q; did %s", events.String(), b.md.Effects())
		}
	})
}

// A kill that no coordinator has recorded is recorded once, by the next agent if necessary.
func TestKillIsRecordedLater(t *testing.T) {
	inBubble(t, func(b *bench) {
		events := recorder{away: true}
		b.cfg.Record = events.record
		b.up()
		b.lead(1)
		b.co.set(func(c *coordinator) { c.err = errTest })
		b.md.Set(func(f *nodetest.State) { f.Waiting = 1 })
		time.Sleep(10 * time.Minute)
		b.end()
		events.away = false
		for range 2 {
			b.begin()
			time.Sleep(time.Minute)
			b.end()
		}
		if len(events.events) != 1 || !strings.Contains(events.String(), "(not-fenced)") || !strings.Contains(events.String(), "a commit waits") {
			t.Errorf("events: %q", events.events)
		}
	})
}

func TestRefusalIsNotAHang(t *testing.T) {
	for name, tc := range map[string]struct {
		err            error
		restart, after bool // of the agent; the refusals follow timeouts
		want           raftfsm.MysqldState
	}{
		"account dropped":                  {err: errDropped, want: raftfsm.MysqldRunning},
		"account locked":                   {err: &mysql.MySQLError{Number: 3118}, want: raftfsm.MysqldRunning},
		"password expired":                 {err: &mysql.MySQLError{Number: 1862}, want: raftfsm.MysqldRunning},
		"too many connections":             {err: errFull, want: raftfsm.MysqldRunning},
		"account dropped, agent restarted": {err: errDropped, restart: true, want: raftfsm.MysqldStarting},
		"a hang uses up the connections":   {err: errFull, after: true, want: raftfsm.MysqldHung},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.lead(1)
				b.md.Set(func(f *nodetest.State) { f.Hang["Status"] = tc.after })
				time.Sleep(3 * time.Second)
				b.md.Set(func(f *nodetest.State) { f.Fail["Status"], f.Fail["Adopt"] = tc.err, tc.err })
				if tc.restart {
					b.end()
					b.begin()
				}
				time.Sleep(time.Minute)
				r := b.co.last()
				if r.Mysqld != tc.want || problem(r, coded.CodeAgentRefused) == tc.after || !b.open() {
					t.Errorf("reported %s %+v; did %s", r.Mysqld, r.Problems, b.md.Effects())
				}
				b.md.Set(func(f *nodetest.State) { clear(f.Fail); clear(f.Hang) })
				b.within(5*time.Second, "well again", func() bool {
					r := b.co.last()
					return r.Mysqld == raftfsm.MysqldRunning && len(r.Problems) == 0
				})
			})
		})
	}
}
