package address

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/polltest"
)

// fixture is a Mover whose commands are shell scripts in a temporary directory.
type fixture struct {
	*testing.T
	*Mover
	dir  string
	held atomic.Bool
	stop func()

	mu       sync.Mutex
	recorded []string
}

func begin(t *testing.T, dir string, as ...config.Address) *fixture {
	t.Helper()
	b := &fixture{T: t, dir: dir}
	b.held.Store(true)
	for i := range as {
		as[i].Name = fmt.Sprint("a", i)
		if as[i].Retries == nil {
			as[i].Retries = new(0)
		}
		if as[i].Timeout == 0 {
			as[i].Timeout = 10 * time.Second
		}
		if as[i].CheckEvery == 0 {
			as[i].CheckEvery = 20 * time.Millisecond
		}
	}
	b.Mover = New(Config{Addresses: as, State: filepath.Join(dir, "addresses.json"), Changed: func() {},
		Env: func(name string, e Event, epoch uint64) []string {
			return []string{"DIR=" + dir, fmt.Sprintf("CALL=%s %s %d", e, name, epoch)}
		},
		Record: func(s string) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.recorded = append(b.recorded, s)
		},
		Log: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- b.Mover.Run(ctx) }()
	b.stop = sync.OnceFunc(func() { cancel(); _ = <-done })
	t.Cleanup(b.stop)
	return b
}

func sh(script string) []string { return []string{"/bin/sh", "-c", script} }

// logCall is a script that logs the event that it runs for.
const logCall = `echo "$CALL" >>$DIR/log`

func (b *fixture) take(epoch uint64) func(context.Context) error { return b.Take(epoch, b.held.Load) }

func (b *fixture) log() string {
	text, _ := os.ReadFile(filepath.Join(b.dir, "log"))
	return strings.ReplaceAll(strings.TrimSpace(string(text)), "\n", ", ")
}

func (b *fixture) eventually(what string, ok func() bool) {
	b.Helper()
	polltest.Succeeds(b.T, 20*time.Second, what, polltest.Described(func() (bool, string) {
		return ok(), fmt.Sprintf("log: %s; problems: %v", b.log(), b.Problems())
	}))
}

func (b *fixture) logged(want string) {
	b.Helper()
	b.eventually(want, func() bool { return b.log() == want })
}

func (b *fixture) mark(name string) string { return filepath.Join(b.dir, name) }

func (b *fixture) there(name string) bool {
	_, err := os.Stat(b.mark(name))
	return err == nil
}

// An address is moved once per epoch and released afterwards, even across agent restarts.
func TestTakeAndLeave(t *testing.T) {
	dir := t.TempDir()
	a := config.Address{Command: sh(logCall), Release: sh(logCall)}
	b := begin(t, dir, a)
	b.Leave() // the node was never the primary
	b.take(3)
	b.take(3)
	b.logged("promote a0 3")
	b.eventually("noted", func() bool { return b.state.has(&b.workers[0].Address, 3) })
	b.take(3)
	b.stop()

	b = begin(t, dir, a)
	b.take(3)
	b.Leave()
	b.Leave()
	b.logged("promote a0 3, demote a0 3")
	b.eventually("noted", func() bool { _, was := b.state.of("a0"); return !was })
	b.take(5)
	b.logged("promote a0 3, demote a0 3, promote a0 5")
	b.stop() // the node is demoted while its agent is stopped

	b = begin(t, dir, a)
	b.Leave()
	b.logged("promote a0 3, demote a0 3, promote a0 5, demote a0 5")
}

// A release never runs after the move for the next epoch.
func TestReleaseEndsBeforeNextEpoch(t *testing.T) {
	b := begin(t, t.TempDir(), config.Address{Command: sh(logCall), Release: sh("touch $DIR/releasing; sleep 30; " + logCall)})
	b.take(1)
	b.eventually("moved", func() bool { return b.state.has(&b.workers[0].Address, 1) })
	began := time.Now()
	b.Leave()
	if took := time.Since(began); took > 5*time.Second { // waiting for the release would take its timeout of 10 s
		t.Errorf("leaving took %s", took)
	}
	b.eventually("it is being released", func() bool { return b.there("releasing") })
	b.take(2)
	b.logged("promote a0 1, promote a0 2")
}

// An epoch may resume after a release has begun, when a failed promotion is ordered again.
func TestInterruptedRelease(t *testing.T) {
	b := begin(t, t.TempDir(), config.Address{Command: sh(logCall), Release: sh("touch $DIR/releasing; sleep 30")})
	b.take(1)
	b.eventually("moved", func() bool { return b.state.has(&b.workers[0].Address, 1) })
	b.Leave()
	b.eventually("it is being released", func() bool { return b.there("releasing") })
	b.take(1)
	b.logged("promote a0 1, promote a0 1")
}

// An agent that restarts with a different command runs the new command.
func TestChangedCommandRunsAfterRestart(t *testing.T) {
	dir := t.TempDir()
	b := begin(t, dir, config.Address{Command: sh(logCall)})
	b.take(1)
	b.eventually("moved", func() bool { return b.state.has(&b.workers[0].Address, 1) })
	b.stop()
	b = begin(t, dir, config.Address{Command: sh(logCall + "; echo other >>$DIR/log")})
	b.take(1)
	b.logged("promote a0 1, promote a0 1, other")
}

// Only a required address delays opening for writes.
func TestRequired(t *testing.T) {
	slow := sh("until [ -e $DIR/go ]; do sleep 0.01; done; " + logCall)
	b := begin(t, t.TempDir(), config.Address{Command: slow}, config.Address{Command: sh(logCall), Required: true})
	if err := b.take(1)(t.Context()); err != nil {
		t.Fatal(err)
	}
	if b.log() != "promote a1 1" {
		t.Errorf("%s", b.log())
	}
	b.stop()

	b = begin(t, t.TempDir(), config.Address{Command: slow, Required: true})
	wait := b.take(1)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := wait(ctx); coded.CodeOf(err) != coded.CodeAddressNotMoved {
		t.Errorf("%v", err)
	}
	again := b.take(1) // the order is repeated
	if err := os.WriteFile(b.mark("go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := again(t.Context()); err != nil || b.log() != "promote a0 1" {
		t.Errorf("%v, %s", err, b.log())
	}
}

// A failed command is retried: at once, then with backoff, and whenever the order is repeated.
// A problem is reported meanwhile.
func TestFailedCommandIsRetried(t *testing.T) {
	b := begin(t, t.TempDir(), config.Address{Command: sh(logCall + "; echo no route; [ -e $DIR/go ]"), Required: true, Retries: new(1)})
	err := b.take(7)(t.Context())
	if coded.CodeOf(err) != coded.CodeAddressNotMoved || !strings.Contains(err.Error(), "no route") || b.log() != "promote a0 7, promote a0 7" {
		t.Errorf("%v, %s", err, b.log())
	}
	if p := b.Problems(); len(p) != 1 || p[0].Code != coded.CodeAddressNotMoved || !strings.Contains(p[0].Text, "address a0 was not moved to this node: exit status 1: no route") {
		t.Errorf("%+v", p)
	}
	// Another failure doubles the backoff, so that a slow command is not mistaken for it.
	if err := b.take(7)(t.Context()); coded.CodeOf(err) != coded.CodeAddressNotMoved {
		t.Errorf("%v", err)
	}
	began := time.Now()
	if err := b.take(7)(t.Context()); coded.CodeOf(err) != coded.CodeAddressNotMoved || time.Since(began) > minBackoff*3/2 {
		t.Errorf("again: %v after %s", err, time.Since(began))
	}
	if err := os.WriteFile(b.mark("go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	b.eventually("moved by itself", func() bool { return len(b.Problems()) == 0 })
	if err := b.take(7)(t.Context()); err != nil {
		t.Error(err)
	}
}

// The check detects a move that had no effect, and an address that was moved away later.
func TestCheck(t *testing.T) {
	b := begin(t, t.TempDir(), config.Address{Command: sh("touch $DIR/here; " + logCall), Check: sh("[ -e $DIR/here ]"), Required: true})
	if err := b.take(1)(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(b.mark("here")); err != nil {
		t.Fatal(err)
	}
	b.logged("promote a0 1, promote a0 1")
	if !b.there("here") {
		t.Error("it is not mended")
	}
	b.stop()

	b = begin(t, t.TempDir(), config.Address{Command: sh("true"), Check: sh("echo elsewhere; false"), Required: true, Timeout: 2 * time.Second})
	if err := b.take(1)(t.Context()); coded.CodeOf(err) != coded.CodeAddressNotMoved || !strings.Contains(err.Error(), "the check reports that the address does not point to this node") || !strings.Contains(err.Error(), "elsewhere") {
		t.Errorf("%v", err)
	}
}

// An address that is repeatedly moved away does not flood the cluster's events.
func TestEventsAreLimited(t *testing.T) {
	b := begin(t, t.TempDir(), config.Address{Command: sh("touch $DIR/here; " + logCall), Check: sh("rm $DIR/here"), CheckEvery: time.Millisecond})
	b.take(1)
	b.eventually("moved often", func() bool { return strings.Count(b.log(), "promote") > 2*maxEvents })
	b.stop()
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.recorded); n != maxEvents || !strings.HasSuffix(b.recorded[n-1], "only in this agent's log") {
		t.Errorf("recorded %d events: %q", n, b.recorded)
	}
}

// Without the lease no command starts, and a running one is killed.
func TestWithoutLease(t *testing.T) {
	b := begin(t, t.TempDir(), config.Address{Command: sh("echo $$ >$DIR/pid; touch $DIR/runs; until [ -e $DIR/go ]; do sleep 0.01; done; " + logCall)})
	b.held.Store(false)
	b.take(1)
	b.held.Store(true)
	b.eventually("it runs", func() bool { return b.there("runs") })
	b.held.Store(false)
	if err := os.Remove(b.mark("runs")); err != nil {
		t.Fatal(err)
	}
	pid, err := os.ReadFile(b.mark("pid"))
	if err != nil {
		t.Fatal(err)
	}
	b.eventually("the command is killed", func() bool { // a kill by the timeout would be reported as a problem
		_, err := os.Stat("/proc/" + strings.TrimSpace(string(pid)))
		return err != nil
	})
	if err := os.WriteFile(b.mark("go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	time.Sleep(heldEvery)
	if b.log() != "" || b.there("runs") || len(b.Problems()) != 0 {
		t.Errorf("it goes on: %s, %v", b.log(), b.Problems())
	}
	b.held.Store(true)
	b.logged("promote a0 1")
}
