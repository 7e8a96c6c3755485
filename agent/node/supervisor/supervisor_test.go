package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/raftfsm"
)

type fixedClock time.Duration

func (c fixedClock) Boottime() time.Duration { return time.Duration(c) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestMayStart(t *testing.T) {
	tokens, err := lease.OpenTokens(t.TempDir())
	must(t, err)
	t.Cleanup(func() { must(t, tokens.Close()) })
	type steps = []func(*Supervisor)
	restart, keepDown, allow := (*Supervisor).ExpectRestart, (*Supervisor).KeepDown, func(s *Supervisor) { s.AllowStart() }
	for _, c := range []struct {
		name     string
		role     lease.Role
		stopFile bool
		steps    steps
		want     bool
	}{
		{"replica", lease.RoleReplica, false, nil, true},
		{"stopped under an earlier agent", lease.RoleReplica, true, nil, false},
		{"kept down", lease.RoleReplica, false, steps{keepDown, restart}, false},
		{"allowed again", lease.RoleReplica, false, steps{keepDown, allow}, true},
		{"former primary", lease.RolePrimary, false, nil, false},
		{"former primary with an order", lease.RolePrimary, false, steps{restart}, true},
		{"a stop cancels the order", lease.RolePrimary, false, steps{restart, keepDown, allow}, false},
	} {
		must(t, tokens.SetRole(raftfsm.Token{}, c.role))
		s := New(Config{Tokens: tokens, DataDir: t.TempDir(), Trigger: func() {}})
		if c.stopFile {
			must(t, os.WriteFile(s.stopFile(), nil, 0o600))
			s = New(s.cfg)
		}
		for _, step := range c.steps {
			step(s)
		}
		if got := s.mayStart(); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}

func TestOnlyEarlyCrashesDelayTheRestart(t *testing.T) {
	for _, c := range []struct {
		uptime   time.Duration
		expected bool
		crashes  int
	}{
		{time.Second, false, 3}, {time.Second, true, 2}, {RestartReset + time.Second, false, 0},
	} {
		expected := !c.expected
		s := New(Config{DataDir: t.TempDir(), Clock: fixedClock(time.Hour + c.uptime), OnExit: func(e bool) { expected = e }})
		s.upSince, s.stopping = time.Hour, c.expected
		if got := s.exited(2); got != c.crashes || expected != c.expected || s.ShuttingDown() {
			t.Errorf("%+v: got %d crashes, expected %t, shutting down %t", c, got, expected, s.ShuttingDown())
		}
	}
}

func TestReportError(t *testing.T) {
	cause := errors.New("unknown variable")
	for _, c := range []struct {
		state       raftfsm.MysqldState
		err         error
		failedStart bool
	}{
		{raftfsm.MysqldDown, StartFailed(cause), true},
		{raftfsm.MysqldDown, ErrExited, false},
		{raftfsm.MysqldStarting, cause, true},
		{raftfsm.MysqldStarting, ErrExited, false},
		{raftfsm.MysqldHung, cause, false},
	} {
		r := raftfsm.Report{Mysqld: c.state}
		if ReportError(&r, c.err); r.MysqldErr == "" || (r.StartError != nil) != c.failedStart {
			t.Errorf("%v, %v: got %q and %v", c.state, c.err, r.MysqldErr, r.StartError)
		}
	}
}

func TestKillsSurviveARestart(t *testing.T) {
	k := openKillLog(t.TempDir(), slog.Default())
	must(t, os.WriteFile(killFile(k.dir), nil, 0o600)) // as left on a full disk
	k.add(1, "first")
	k.add(1, "the same process")
	k.add(2, "second")
	for _, u := range k.queue {
		select {
		case <-u.saved:
		case <-time.After(time.Minute):
			t.Fatalf("%s was not saved", u.file)
		}
	}
	got := openKillLog(k.dir, k.log).queue
	if len(got) != 3 || got[0].text == "" || got[1].text != "first" || got[2].text != "second" {
		t.Errorf("got %v", got)
	}
}

// lateServer is a mysqld that something else starts. Like a real one, it is unknown until it is adopted.
type lateServer struct {
	mysqld.Lifecycle
	mysqld.Process
	started time.Time
	adopted context.CancelFunc
}

func (lateServer) Alive() bool { return false }

func (s lateServer) Adopt(context.Context) (bool, error) {
	found := time.Now().After(s.started)
	if found {
		s.adopted()
	}
	return found, nil
}

func TestFormerPrimaryThatIsStartedByHandIsAdopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tokens, err := lease.OpenTokens(t.TempDir())
		must(t, err)
		t.Cleanup(func() { must(t, tokens.Close()) })
		must(t, tokens.SetRole(raftfsm.Token{}, lease.RolePrimary))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute+2*ManualStartEvery)
		defer cancel()
		server := lateServer{started: time.Now().Add(time.Minute), adopted: cancel}
		s := New(Config{Server: Server{Lifecycle: server, Process: server}, Tokens: tokens, DataDir: t.TempDir(), InMaintenance: func() bool { return false }})
		if err := s.Run(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("it was not adopted: %v", err)
		}
	})
}

// runningServer is a mysqld that is up and accepts the agent's connections.
type runningServer struct {
	mysqld.Lifecycle
	mysqld.Process
	mysqld.Primary
}

func (runningServer) Adopt(context.Context) (bool, error)   { return true, nil }
func (runningServer) KillOwnSessions(context.Context) error { return nil }
func (runningServer) PID() int                              { return 1 }

func TestAdoptUsesUpTheOrderToStart(t *testing.T) {
	for _, restarting := range []bool{false, true} {
		var server runningServer
		s := New(Config{
			Server:  Server{Lifecycle: server, Process: server, Primary: server},
			DataDir: t.TempDir(), Clock: fixedClock(time.Hour), Log: slog.New(slog.DiscardHandler), OnAdopt: func() {},
		})
		s.ordered, s.stopping = true, restarting
		s.Adopt(t.Context())
		if s.orderedUp() != restarting {
			t.Errorf("restarting %t: the order remains: %t", restarting, s.orderedUp())
		}
	}
}
