package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/agent/node/nodetest"
	"ha/agent/node/observer"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
	"ha/xtra"
)

func TestEmptyDataDirIsInitialised(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.md.Set(func(f *nodetest.State) { f.Empty = true })
		b.begin()
		b.within(5*time.Second, "up", b.n.sup.IsUp)
		if got := b.md.Effects(); got != "Initialize Start" {
			t.Errorf("did %s", got)
		}
		if b.open() {
			t.Error("open without an order")
		}
	})
}

func TestPrimaryIsNotReinitialized(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Set(func(f *nodetest.State) { f.Empty = true; f.Die() })
		time.Sleep(time.Second)
		if a := b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpStart}); a.OK || b.md.Did("Initialize") {
			t.Errorf("%+v, %s", a, b.md.Effects())
		}
	})
}

// During a swap the data directory looks empty. Recover runs first, even during a rebuild. If it fails,
// nothing is initialized or started, and the reason is reported.
func TestNoInitializationDuringASwap(t *testing.T) {
	for _, mounted := range []bool{false, true} {
		t.Run(fmt.Sprint("mount point ", mounted), func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.oldData()
				b.md.Set(func(f *nodetest.State) { f.Empty = true })
				b.halfWay(mounted)
				away := b.md.Dir + "-away"
				hide := b.md.Dir + ".old"
				if mounted {
					hide = filepath.Join(b.md.Dir, xtra.Hidden, "moving")
				} else if err := os.RemoveAll(b.md.Dir + ".new"); err != nil { // then it cannot be finished
					t.Fatal(err)
				}
				if mounted {
					if err := errors.Join(os.Rename(hide, away), os.WriteFile(hide, []byte("not to be read"), 0o600)); err != nil {
						t.Fatal(err)
					}
				}
				n, err := New(b.cfg)
				if err != nil {
					t.Fatal(err)
				}
				defer n.Close()
				if err := n.tryStart(b.t.Context(), true); err == nil || !strings.Contains(err.Error(), "mysqld is not started") {
					t.Errorf("got %v", err)
				}
				if got := b.md.Effects(); got != "" {
					t.Errorf("did %s", got)
				}
				if !mounted {
					return
				}
				if err := os.Rename(away, hide); err != nil {
					t.Fatal(err)
				}
				b.md.Set(func(f *nodetest.State) { f.Empty = false })
				if err := n.tryStart(b.t.Context(), true); err != nil || b.data() != "new" || b.md.Did("Initialize") {
					t.Errorf("%v, %q, %s", err, b.data(), b.md.Effects())
				}
			})
		})
	}
}

// A disk that is gone with half of the data leaves an empty directory.
func TestNothingStartsWithoutTheDisk(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.md.Set(func(f *nodetest.State) { f.Empty = true })
		mark := filepath.Join(filepath.Dir(b.md.Dir), ".mysql.ha-moving")
		if err := os.WriteFile(mark, []byte(b.md.Dir+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		b.begin()
		b.within(time.Minute, "the problem is reported", func() bool {
			why := b.co.last().MysqldErr
			return strings.Contains(why, "HA-NOT-MOUNTED") && strings.Contains(why, mark)
		})
		if got := b.md.Effects(); got != "" {
			t.Errorf("did %s", got)
		}
		if err := os.Remove(mark); err != nil { // the operator gives up the disk
			t.Fatal(err)
		}
		b.within(time.Minute, "up", b.n.sup.IsUp)
	})
}

// halfWay simulates a swap that was interrupted after the data were moved and before the copy was installed.
func (b *bench) halfWay(mounted bool) {
	b.t.Helper()
	must := func(err error) {
		b.t.Helper()
		if err != nil {
			b.t.Fatal(err)
		}
	}
	if !mounted {
		must(errors.Join(os.Rename(b.md.Dir, b.md.Dir+".old"), nodetest.CloneFiles(b.md.Dir+".new")))
		return
	}
	hidden := filepath.Join(b.md.Dir, xtra.Hidden)
	must(errors.Join(os.MkdirAll(filepath.Join(hidden, "old"), 0o700), nodetest.CloneFiles(filepath.Join(hidden, "new"))))
	for _, name := range []string{"ibdata1", "mysql.ibd"} {
		must(os.Rename(filepath.Join(b.md.Dir, name), filepath.Join(hidden, "old", name)))
	}
	must(os.WriteFile(filepath.Join(hidden, "moving"), []byte(`{"out":"old","in":"new","emptied":true}`), 0o600))
}

// The restart delay doubles from 1 s to 30 s. An order does not wait for it.
func TestRestartBacksOff(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.Fail["Start"] = errTest })
		b.md.Forget()
		b.md.Crash()
		time.Sleep(10 * time.Minute)
		starts := strings.Count(b.md.Effects(), "Start")
		if starts < 20 || starts > 26 { // 1+2+4+8+16, then each 30 s
			t.Errorf("%d starts in ten minutes", starts)
		}
		if r := b.co.last(); r.Mysqld != raftfsm.MysqldDown || r.MysqldErr != "start mysqld: "+errTest.Error() ||
			r.StartError == nil || *r.StartError != (raftfsm.StartError{Text: errTest.Error(), Class: raftfsm.ClassOther}) {
			t.Errorf("reported %s %q", r.Mysqld, r.MysqldErr)
		}
		if a := b.order(raftfsm.Order{Token: tok(1, 1, 1), Op: raftfsm.OpStart}); a.OK || !strings.Contains(a.Err, errTest.Error()) {
			t.Errorf("%+v", a)
		}
		b.md.Set(func(f *nodetest.State) { delete(f.Fail, "Start") })
		began := time.Now()
		b.mustOrder(raftfsm.Order{Token: tok(1, 1, 2), Op: raftfsm.OpStart})
		if took := time.Since(began); took > b.md.StartFor+10*time.Millisecond {
			t.Errorf("the order waited %s", took)
		}
	})
}

// A start error stays in the reports during the next attempt. A mere crash is not a start error.
func TestStartErrorIsReportedUntilStarted(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.StartTimeout = 5 * time.Second
		b.up()
		b.md.Set(func(f *nodetest.State) { f.StartFor = 3 * time.Second })
		b.md.Crash()
		time.Sleep(2 * time.Second)
		if r := b.co.last(); r.Mysqld != raftfsm.MysqldStarting || r.MysqldErr != "" {
			t.Errorf("after a crash: %s %q", r.Mysqld, r.MysqldErr)
		}
		b.within(10*time.Second, "up", b.n.sup.IsUp)
		b.md.Set(func(f *nodetest.State) { f.StartFor = time.Hour })
		b.md.Crash()
		time.Sleep(10 * time.Second) // one attempt
		states := map[raftfsm.MysqldState]bool{}
		for range 300 {
			r := b.co.last()
			states[r.Mysqld] = true
			if !strings.Contains(r.MysqldErr, context.DeadlineExceeded.Error()) {
				t.Fatalf("%s: %q", r.Mysqld, r.MysqldErr)
			}
			time.Sleep(200 * time.Millisecond)
		}
		if !states[raftfsm.MysqldStarting] || !states[raftfsm.MysqldDown] {
			t.Errorf("looked at %v only", states)
		}
		b.md.Set(func(f *nodetest.State) { f.StartFor = time.Second })
		b.within(time.Minute, "up without an error", func() bool {
			r := b.co.last()
			return r.Mysqld == raftfsm.MysqldRunning && r.MysqldErr == ""
		})
	})
}

// A mysqld that crashes after each successful start is also restarted with a growing delay.
func TestCrashLoopBacksOff(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.begin()
		end := time.Now().Add(10 * time.Minute)
		for time.Now().Before(end) {
			b.within(time.Minute, "up", b.n.sup.IsUp)
			time.Sleep(2 * time.Second)
			b.md.Crash()
		}
		if starts := strings.Count(b.md.Effects(), "Start"); starts > 28 {
			t.Errorf("%d starts in ten minutes", starts)
		}
		b.within(time.Minute, "up", b.n.sup.IsUp)
		time.Sleep(2 * supervisor.RestartReset) // up for long: the next crash costs no wait
		b.md.Crash()
		if took := b.within(time.Minute, "up", b.n.sup.IsUp); took > 2*time.Second {
			t.Errorf("started after %s", took)
		}
	})
}

// A seal waits for a start until its deadline, and the start continues after the order ends.
func TestSealDuringStart(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.md.Set(func(f *nodetest.State) { f.StartFor = 10 * time.Second })
		b.begin()
		time.Sleep(time.Second)
		short := raftfsm.Order{Token: tok(1, 10, 1), To: "n1", Op: raftfsm.OpSeal}
		ctx, cancel := context.WithTimeout(b.t.Context(), time.Second)
		a := b.n.Execute(ctx, short)
		cancel()
		if a.OK {
			t.Errorf("%+v", a)
		}
		if got := b.co.last().Mysqld; got != raftfsm.MysqldStarting {
			t.Errorf("reported %s", got)
		}
		began := time.Now()
		a = b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpSeal}) // once more
		if took := time.Since(began); took < 7*time.Second || took > 9*time.Second || !a.Running {
			t.Errorf("after %s: %+v", took, a)
		}
		if b.md.Did("Kill") || strings.Count(b.md.Effects(), "Start") != 1 {
			t.Errorf("did %s", b.md.Effects())
		}
	})
}

// A newer order does not wait for a start that an older one asked for.
func TestOrderInterruptsWaitForStart(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Set(func(f *nodetest.State) { f.StartFor = time.Minute; f.Die() })
		time.Sleep(time.Second)
		answer := make(chan raftfsm.Answer)
		go func() { answer <- b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPrepare}) }()
		time.Sleep(time.Second)
		began := time.Now()
		a := b.order(raftfsm.Order{Token: tok(2, 21, 1), Op: raftfsm.OpExclude})
		if took := time.Since(began); took > 10*time.Millisecond {
			t.Errorf("after %s: %+v", took, a)
		}
		if a := <-answer; a.OK || a.Code != coded.CodeStaleToken {
			t.Errorf("%+v", a)
		}
	})
}

func TestStartTimeout(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.StartTimeout = 20 * time.Second
		b.md.Set(func(f *nodetest.State) { f.StartFor = time.Hour })
		b.begin()
		b.within(25*time.Second, "killed", func() bool { return b.md.Did("Kill") })
		b.md.Set(func(f *nodetest.State) { f.StartFor = time.Second })
		b.within(10*time.Second, "up", b.n.sup.IsUp)
	})
}

// A mysqld that is found in crash recovery is awaited and then cleaned up.
func TestAdoptWhileStarting(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.md.Set(func(f *nodetest.State) { f.Run(); f.Hang["Adopt"] = true })
		b.begin()
		b.within(8*time.Second, "reported", func() bool { return b.co.last().Mysqld == raftfsm.MysqldStarting })
		b.md.Set(func(f *nodetest.State) { delete(f.Hang, "Adopt") })
		b.within(10*time.Second, "up", b.n.sup.IsUp)
		if got := b.md.Effects(); got != "KillOwnSessions" {
			t.Errorf("did %s", got)
		}
	})
}

// The end of mysqld is reported at once, not with the next heartbeat.
func TestExitIsReportedAtOnce(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		time.Sleep(time.Second + 50*time.Millisecond)
		b.md.Crash()
		if took := b.within(time.Second, "reported", func() bool { return b.co.last().Mysqld == raftfsm.MysqldDown }); took > 5*time.Millisecond {
			t.Errorf("after %s", took)
		}
	})
}

// A replica reports a silent source quickly, whatever the coordinator's timeout.
func TestSilentSourceIsReportedSoon(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.Source.Host, f.Receiving = "n9", true })
		time.Sleep(time.Second)
		for phase := range 10 {
			time.Sleep(observer.Heartbeat / 10 * time.Duration(phase))
			began := time.Now()
			b.md.Set(func(f *nodetest.State) { f.LastReceived = began })
			for _, silence := range []time.Duration{450 * time.Millisecond, 800 * time.Millisecond} {
				b.within(2*time.Second, "reported", func() bool { return b.co.last().Replica.Silence >= silence })
				if took := time.Since(began); took > silence+observer.SilenceEvery+10*time.Millisecond {
					t.Errorf("a silence of %s was reported after %s", silence, took)
				}
			}
			b.md.Set(func(f *nodetest.State) { f.LastReceived = time.Time{} })
			time.Sleep(time.Second)
		}
		before, _ := b.co.all()
		time.Sleep(10 * time.Second)
		if after, _ := b.co.all(); len(after)-len(before) > int(10*time.Second/observer.Heartbeat)+1 {
			t.Errorf("%d reports in 10 s although the source is not silent", len(after)-len(before))
		}
	})
}

// A mysqld that hangs delays no heartbeat, and is called hung after a second.
func TestHungMysqld(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		time.Sleep(time.Second)
		b.md.Set(func(f *nodetest.State) { f.Frozen = true })
		hung := b.within(3*time.Second, "hung", func() bool { return b.co.last().Mysqld == raftfsm.MysqldHung })
		if hung > nodeutil.QueryTimeout+2*observer.Heartbeat {
			t.Errorf("hung after %s", hung)
		}
		time.Sleep(3 * time.Second)
		r := b.co.last()
		if r.HungFor < 3*time.Second || r.HungFor > 5*time.Second || r.Executed.IsEmpty() {
			t.Errorf("hung for %s, %+v", r.HungFor, r)
		}
		_, times := b.co.all()
		for i, at := range times[1:] {
			if gap := at.Sub(times[i]); gap > observer.Heartbeat+observer.PollWait+time.Millisecond {
				t.Fatalf("no report for %s", gap)
			}
		}
		b.md.Set(func(f *nodetest.State) { f.Frozen = false })
		b.within(2*time.Second, "well", func() bool { return b.co.last().Mysqld == raftfsm.MysqldRunning })
	})
}

// An agent that was stopped itself does not blame mysqld for the time.
func TestAgentPauseIsNotAHang(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.md.Set(func(f *nodetest.State) { f.StatusDelay = 2 * observer.PollWait }) // starved, as it will be
		b.up()
		time.Sleep(time.Second)
		for range 5 {
			b.clock.jump.Add(int64(time.Minute))
			time.Sleep(time.Second)
		}
		reports, _ := b.co.all()
		for _, r := range reports {
			if r.Mysqld == raftfsm.MysqldHung {
				t.Fatalf("report %d calls mysqld hung for %s", r.Seq, r.HungFor)
			}
		}
	})
}

func TestCoreDumpCountsAsDown(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		time.Sleep(time.Second)
		b.md.Set(func(f *nodetest.State) { f.Fail["Status"] = errTest; f.DumpingCore = true })
		b.within(time.Second, "down", func() bool { return b.co.last().Mysqld == raftfsm.MysqldDown })
	})
}

// A killed mysqld is reported as down at once, and restarted only after it has released its memory.
func TestDeadCountsAsDown(t *testing.T) {
	for name, tc := range map[string]struct {
		kill   func(*nodetest.State)
		within time.Duration
	}{
		"a kernel that tells":           {(*nodetest.State).Doom, 5 * time.Millisecond},
		"one where it has to be looked": {func(f *nodetest.State) { f.DiedSilently, f.Frozen = true, true }, observer.Heartbeat + observer.PollWait + 5*time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.lead(1)
				time.Sleep(time.Second)
				b.md.Set(tc.kill)
				b.within(tc.within, "down", func() bool { return b.co.last().Mysqld == raftfsm.MysqldDown })
				b.within(time.Millisecond, "clients sent away", func() bool { return strings.Contains(b.hooked(), "closed") })
				time.Sleep(10 * time.Second)
				if b.md.Runs != 1 || b.co.last().Mysqld != raftfsm.MysqldDown {
					t.Errorf("started %d times, and %s, while its process lasts", b.md.Runs, b.co.last().Mysqld)
				}
				b.md.Crash()
				if a := b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpStart}); !a.OK || b.md.Runs != 2 {
					t.Errorf("not started after its end: %+v, %d", a, b.md.Runs)
				}
			})
		})
	}
}

func TestDiskProblems(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		for code, err := range map[string]error{"HA-DISK-FULL": mysqlctl.ErrDiskFull, "HA-READ-ONLY-FS": mysqlctl.ErrDiskReadOnly, "HA-DISK-STALL": mysqlctl.ErrDiskHung, "HA-DISK-WAIT": mysqlctl.ErrDiskWait} {
			b.md.Set(func(f *nodetest.State) { f.Fail["ProbeDisk"] = err })
			b.within(3*time.Second, code, func() bool {
				return slices.ContainsFunc(b.co.last().Problems, func(p raftfsm.Problem) bool { return p.Code == code })
			})
		}
		b.md.Set(func(f *nodetest.State) { delete(f.Fail, "ProbeDisk") })
		b.within(3*time.Second, "well", func() bool { return len(b.co.last().Problems) == 0 })
	})
}

// A replica that waits for disk space resumes by itself within a minute once there is some.
func TestReplicaThatWaitsForSpaceIsLeftRunning(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.Fail["ProbeDisk"] = mysqlctl.ErrDiskWait })
		time.Sleep(time.Minute)
		if b.md.Did("Kill") || !problem(b.co.last(), coded.CodeDiskWait) {
			t.Errorf("did %s, reported %+v", b.md.Effects(), b.co.last().Problems)
		}
	})
}

// A wait for disk space is not attributed to the next mysqld.
func TestDiskWaitEndsWithItsMysqld(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		waits := func(r raftfsm.Report) bool {
			return slices.ContainsFunc(r.Problems, func(p raftfsm.Problem) bool { return p.Code == coded.CodeDiskWait })
		}
		b.md.Set(func(f *nodetest.State) { f.Fail["ProbeDisk"] = mysqlctl.ErrDiskWait })
		b.within(3*time.Second, "it waits", func() bool { return waits(b.co.last()) })
		b.md.Crash()
		b.within(3*time.Second, "down", func() bool { return b.co.last().Mysqld == raftfsm.MysqldDown })
		before, _ := b.co.all()
		b.within(3*time.Second, "up", func() bool { return b.co.last().Mysqld == raftfsm.MysqldRunning })
		time.Sleep(2 * time.Second)
		reports, _ := b.co.all()
		for _, r := range reports[len(before):] {
			if r.Mysqld == raftfsm.MysqldRunning && waits(r) {
				t.Errorf("report %d attributes the wait to the next mysqld", r.Seq)
			}
		}
	})
}

// An unresponsive coordinator does not block later reports.
func TestSlowCoordinator(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.co.set(func(c *coordinator) { c.delay = time.Hour })
		time.Sleep(5 * time.Second)
		before, _ := b.co.all()
		b.co.set(func(c *coordinator) { c.delay = 0 })
		time.Sleep(nodeutil.SendTimeout + 500*time.Millisecond)
		reports, times := b.co.all()
		if got := len(reports) - len(before); got < 5 {
			t.Errorf("%d reports after it answers again", got)
		}
		for i := range reports[1:] {
			if reports[i+1].Seq <= reports[i].Seq && times[i+1].After(times[i]) {
				t.Errorf("report %d sent after %d", reports[i+1].Seq, reports[i].Seq)
			}
		}
	})
}

func TestWitness(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.Mysqld = nil
		b.begin()
		time.Sleep(time.Second)
		r := b.co.last()
		if r.Mysqld != raftfsm.MysqldNone || r.Run == "" || r.Node != "n1" || r.LastIndex != 7 || r.Seq < 4 {
			t.Errorf("%+v", r)
		}
		if a := b.order(raftfsm.Order{Token: tok(1, 1, 1), Op: raftfsm.OpSeal}); a.OK {
			t.Errorf("%+v", a)
		}
	})
}

func TestReplicaReport(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true})
		b.within(time.Second, "reported", func() bool {
			r := b.co.last()
			c := r.Replica
			return c != nil && c.SourceHost == "n2" && c.IORunning && c.IOWanted && c.SQLRunning && c.Ack && c.AckWanted && r.Accounts != nil
		})
	})
}

// hungDisk is a token file whose writes do not return.
type hungDisk struct {
	lease.File
	release chan struct{}
}

func (d hungDisk) Datasync() error {
	<-d.release
	return errTest
}

// The agent's own disk hangs while it stores a token: reports go on, and so does
// the fence, with SIGKILL where it is needed.
func TestHungDiskOfTheAgent(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		disk := hungDisk{release: make(chan struct{})}
		b.n.tokens.WrapFile(func(f lease.File) lease.File { disk.File = f; return disk })
		answer := make(chan raftfsm.Answer)
		go func() { answer <- b.order(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Former: true}) }()
		time.Sleep(3 * time.Second)
		before := b.co.last().Seq
		time.Sleep(time.Second)
		if b.co.last().Seq < before+4 || !b.open() {
			t.Error("no reports")
		}
		b.md.Set(func(f *nodetest.State) { f.Waiting = 1 })
		b.co.set(func(c *coordinator) { c.err = errTest })
		b.within(testLease+time.Second, "killed", func() bool { return !b.md.Alive() })
		close(disk.release)
		if a := <-answer; a.OK {
			t.Errorf("obeyed without its token: %+v", a)
		}
	})
}
