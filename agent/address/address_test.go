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

	"ha/coded"
)

// bench is a mover whose commands are shell scripts in a directory of their own.
type bench struct {
	*testing.T
	*Mover
	dir  string
	held atomic.Bool
	stop func()

	mu   sync.Mutex
	told []string
}

func begin(t *testing.T, dir string, as ...Address) *bench {
	t.Helper()
	b := &bench{T: t, dir: dir}
	b.held.Store(true)
	for i := range as {
		as[i].Name = fmt.Sprint("a", i)
		if as[i].Timeout == 0 {
			as[i].Timeout = 10 * time.Second
		}
		if as[i].Every == 0 {
			as[i].Every = 20 * time.Millisecond
		}
	}
	b.Mover = New(Config{Addresses: as, State: filepath.Join(dir, "addresses.json"), Changed: func() {},
		Env: func(a *Address, e Event, epoch uint64) []string {
			return []string{"DIR=" + dir, fmt.Sprintf("SAYS=%s %s %d", e, a.Name, epoch)}
		},
		Told: func(s string) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.told = append(b.told, s)
		},
		Log: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- b.Mover.Run(ctx) }()
	b.stop = sync.OnceFunc(func() { cancel(); <-done })
	t.Cleanup(b.stop)
	return b
}

func sh(script string) []string { return []string{"/bin/sh", "-c", script} }

// say writes down what a command is run for.
const say = `echo "$SAYS" >>$DIR/log`

func (b *bench) take(epoch uint64) func(context.Context) error { return b.Take(epoch, b.held.Load) }

func (b *bench) log() string {
	text, _ := os.ReadFile(filepath.Join(b.dir, "log"))
	return strings.ReplaceAll(strings.TrimSpace(string(text)), "\n", ", ")
}

func (b *bench) eventually(what string, ok func() bool) {
	b.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for began := time.Now(); !ok(); <-tick.C {
		if time.Since(began) > 20*time.Second {
			b.Fatalf("not within 20 s: %s; log: %s; problems: %v", what, b.log(), b.Problems())
		}
	}
}

func (b *bench) logged(want string) {
	b.Helper()
	b.eventually(want, func() bool { return b.log() == want })
}

func (b *bench) mark(name string) string { return filepath.Join(b.dir, name) }

func (b *bench) there(name string) bool {
	_, err := os.Stat(b.mark(name))
	return err == nil
}

// Once for each reign, and released after it; an agent that was started again goes on.
func TestTakeAndLeave(t *testing.T) {
	dir := t.TempDir()
	a := Address{Command: sh(say), Release: sh(say)}
	b := begin(t, dir, a)
	b.Leave() // it never was the primary
	b.take(3)
	b.take(3)
	b.logged("promote a0 3")
	b.eventually("noted", func() bool { return b.state.has(&b.keepers[0].Address, 3) })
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
	b.stop() // it was primary then, and is not when the next agent looks

	b = begin(t, dir, a)
	b.Leave()
	b.logged("promote a0 3, demote a0 3, promote a0 5, demote a0 5")
}

// What takes the address away never comes after what has it lead here again.
func TestReleaseEndsBeforeTheNextReign(t *testing.T) {
	b := begin(t, t.TempDir(), Address{Command: sh(say), Release: sh("touch $DIR/releasing; sleep 30; " + say)})
	b.take(1)
	b.eventually("moved", func() bool { return b.state.has(&b.keepers[0].Address, 1) })
	began := time.Now()
	b.Leave()
	if took := time.Since(began); took > 100*time.Millisecond {
		t.Errorf("leaving took %s", took)
	}
	b.eventually("it is being released", func() bool { return b.there("releasing") })
	b.take(2)
	b.logged("promote a0 1, promote a0 2")
}

// A reign may go on after its end has begun: a promotion that failed is ordered again.
func TestReleaseThatWasCutOff(t *testing.T) {
	b := begin(t, t.TempDir(), Address{Command: sh(say), Release: sh("touch $DIR/releasing; sleep 30")})
	b.take(1)
	b.eventually("moved", func() bool { return b.state.has(&b.keepers[0].Address, 1) })
	b.Leave()
	b.eventually("it is being released", func() bool { return b.there("releasing") })
	b.take(1)
	b.logged("promote a0 1, promote a0 1")
}

// An agent that is started again with another command runs that.
func TestAnotherCommand(t *testing.T) {
	dir := t.TempDir()
	b := begin(t, dir, Address{Command: sh(say)})
	b.take(1)
	b.eventually("moved", func() bool { return b.state.has(&b.keepers[0].Address, 1) })
	b.stop()
	b = begin(t, dir, Address{Command: sh(say + "; echo other >>$DIR/log")})
	b.take(1)
	b.logged("promote a0 1, promote a0 1, other")
}

// A required address holds the opening up, others do not.
func TestRequired(t *testing.T) {
	slow := sh("until [ -e $DIR/go ]; do sleep 0.01; done; " + say)
	b := begin(t, t.TempDir(), Address{Command: slow}, Address{Command: sh(say), Required: true})
	if err := b.take(1)(t.Context()); err != nil {
		t.Fatal(err)
	}
	if b.log() != "promote a1 1" {
		t.Errorf("%s", b.log())
	}
	b.stop()

	b = begin(t, t.TempDir(), Address{Command: slow, Required: true})
	wait := b.take(1)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := wait(ctx); coded.Word(err) != coded.CodeAddressNotMoved {
		t.Errorf("%v", err)
	}
	again := b.take(1) // the order comes once more
	if err := os.WriteFile(b.mark("go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := again(t.Context()); err != nil || b.log() != "promote a0 1" {
		t.Errorf("%v, %s", err, b.log())
	}
}

// A command that fails is tried again: first at once, then now and then, and whenever the
// order comes again. People are told meanwhile.
func TestFails(t *testing.T) {
	b := begin(t, t.TempDir(), Address{Command: sh(say + "; echo no route; [ -e $DIR/go ]"), Required: true, Retries: 1})
	err := b.take(7)(t.Context())
	if coded.Word(err) != coded.CodeAddressNotMoved || !strings.Contains(err.Error(), "no route") || b.log() != "promote a0 7, promote a0 7" {
		t.Errorf("%v, %s", err, b.log())
	}
	if p := b.Problems(); len(p) != 1 || p[0].Code != coded.CodeAddressNotMoved || !strings.Contains(p[0].Text, "address a0 was not moved here: exit status 1: no route") {
		t.Errorf("%+v", p)
	}
	began := time.Now()
	if err := b.take(7)(t.Context()); coded.Word(err) != coded.CodeAddressNotMoved || time.Since(began) > laterFirst/2 {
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

// The check says whether it has worked, and whether somebody else has moved it since.
func TestCheck(t *testing.T) {
	b := begin(t, t.TempDir(), Address{Command: sh("touch $DIR/here; " + say), Check: sh("[ -e $DIR/here ]"), Required: true})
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

	b = begin(t, t.TempDir(), Address{Command: sh("true"), Check: sh("echo elsewhere; false"), Required: true, Timeout: 300 * time.Millisecond})
	if err := b.take(1)(t.Context()); coded.Word(err) != coded.CodeAddressNotMoved || !strings.Contains(err.Error(), "the check says that it does not lead here") || !strings.Contains(err.Error(), "elsewhere") {
		t.Errorf("%v", err)
	}
}

// Somebody who takes the address away again and again does not fill the cluster's events.
func TestToldOfAFight(t *testing.T) {
	b := begin(t, t.TempDir(), Address{Command: sh("touch $DIR/here; " + say), Check: sh("rm $DIR/here"), Every: time.Millisecond})
	b.take(1)
	b.eventually("moved often", func() bool { return strings.Count(b.log(), "promote") > 2*maxTold })
	b.stop()
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := len(b.told); n != maxTold || !strings.HasSuffix(b.told[n-1], "in the log of this agent") {
		t.Errorf("told %d times: %q", n, b.told)
	}
}

// Without the lease nothing is run, and what runs is ended.
func TestWithoutLease(t *testing.T) {
	b := begin(t, t.TempDir(), Address{Command: sh("touch $DIR/runs; until [ -e $DIR/go ]; do sleep 0.01; done; " + say)})
	b.held.Store(false)
	b.take(1)
	b.held.Store(true)
	b.eventually("it runs", func() bool { return b.there("runs") })
	b.held.Store(false)
	if err := os.Remove(b.mark("runs")); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * heldEvery) // long enough for it to be ended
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
