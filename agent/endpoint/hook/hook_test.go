package hook

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/internal/polltest"
)

// fixture runs a Runner whose hooks are shell scripts.
type fixture struct {
	*testing.T
	*Runner
	dir  string
	stop func()

	mu      sync.Mutex
	results []Result
}

func run(t *testing.T, dir string, timeout time.Duration, promote, demote string) *fixture {
	t.Helper()
	b := &fixture{T: t, dir: dir}
	b.Runner = New(Config{
		Commands: map[Kind][]string{Promote: {"/bin/sh", "-c", promote}, Demote: {"/bin/sh", "-c", demote}},
		Timeout:  timeout, State: filepath.Join(dir, "hooks.json"),
		Env: func(e Event) []string {
			return []string{"HA_EVENT=" + string(e.Kind), fmt.Sprintf("HA_EPOCH=%d", e.Epoch)}
		},
		Ended: func(r Result) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.results = append(b.results, r)
		},
		Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = b.Runner.Run(ctx) })
	b.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(b.stop)
	return b
}

// ended waits until there are n results in total, and returns them.
func (b *fixture) ended(n int) []Result {
	b.Helper()
	b.eventually(fmt.Sprintf("%d hooks ended", n), func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return len(b.results) >= n
	})
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.results
}

func (b *fixture) eventually(what string, ok func() bool) {
	b.Helper()
	polltest.Eventually(b.T, 10*time.Second, what, ok)
}

const say = "echo $HA_EVENT $HA_EPOCH"

func describe(rs []Result) string {
	var out []string
	for _, r := range rs {
		out = append(out, r.Output)
	}
	return strings.Join(out, ", ")
}

// Hooks run once per epoch and in order, even across agent restarts.
func TestOnce(t *testing.T) {
	dir := t.TempDir()
	b := run(t, dir, time.Minute, say, say)
	b.Closed() // never was primary
	b.Opened(3)
	b.Opened(3)
	b.Closed()
	b.Closed()
	b.Opened(4)
	b.Opened(5) // restart in place
	if got := describe(b.ended(4)); got != "promote 3, demote 3, promote 4, promote 5" {
		t.Errorf("%s", got)
	}
	b.eventually("noted", func() bool { return strings.Contains(b.state(), `"epoch":5,"ended":true`) })
	b.stop()

	b = run(t, dir, time.Minute, say, say)
	b.Opened(5) // the same epoch continues
	b.Closed()
	if got := describe(b.ended(1)); got != "demote 5" {
		t.Errorf("again: %s", got)
	}
}

func (b *fixture) state() string {
	text, _ := os.ReadFile(filepath.Join(b.dir, "hooks.json"))
	return string(text)
}

// An interrupted hook runs again after the agent restarts.
func TestInterrupted(t *testing.T) {
	dir := t.TempDir()
	mark := filepath.Join(dir, "mark")
	b := run(t, dir, time.Minute, "touch "+mark+"; sleep 100", say)
	b.Opened(7)
	b.eventually("it runs", func() bool { _, err := os.Stat(mark); return err == nil })
	b.stop()
	b = run(t, dir, time.Minute, say, say)
	b.Opened(7)
	b.Closed()
	if got := describe(b.ended(2)); got != "promote 7, demote 7" {
		t.Errorf("%s", got)
	}
}

// A hook that hangs is killed with all that it started, and the next one is run.
func TestHungHookIsKilled(t *testing.T) {
	dir := t.TempDir()
	mark := filepath.Join(dir, "pid")
	const timeout = 3 * time.Second // the shell must start and the queue must fill within it
	hangsOnce := "[ -e " + mark + " ] && exit; sleep 100 & echo $! >" + mark + "; echo waiting; wait"
	b := run(t, dir, timeout, hangsOnce, say)
	b.Opened(1)
	b.eventually("it runs", func() bool { _, err := os.Stat(mark); return err == nil })
	began := time.Now()
	b.Closed()
	for range 3 * maxQueue { // queuing does not block
		b.Opened(1)
		b.Closed()
	}
	if took := time.Since(began); took > timeout/2 {
		t.Errorf("telling took %s", took)
	}
	rs := b.ended(1)
	if rs[0].Err == nil || !strings.Contains(rs[0].Err.Error(), "killed") || rs[0].Output != "waiting" {
		t.Errorf("%+v", rs[0])
	}
	if rs := b.ended(1 + maxQueue); rs[maxQueue].Kind != Demote { // the last event queued
		t.Errorf("%+v", rs)
	}
	pid, err := os.ReadFile(mark)
	if err != nil {
		t.Fatal(err)
	}
	b.eventually("its child is gone", func() bool {
		stat, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/stat")
		return err != nil || bytes.Contains(stat, []byte(") Z "))
	})
}

func TestHookResults(t *testing.T) {
	for name, c := range map[string]struct{ script, err, output string }{
		"well":                {"echo out; echo err >&2", "", "out\nerr"},
		"badly":               {"echo no; exit 3", "exit status 3", "no"},
		"with much to say":    {"yes | head -c 100000; echo; echo end", "", "end"},
		"leaving one behind":  {"sleep 3 & echo done", "", "done"},
		"no such command":     {"/nonexistent/command", "exit status 127", "not found"},
		"in the root of disk": {"pwd", "", "/"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := run(t, t.TempDir(), 10*time.Second, c.script, "")
			b.Opened(1)
			r := b.ended(1)[0]
			if c.err == "" && r.Err != nil || c.err != "" && (r.Err == nil || r.Err.Error() != c.err) {
				t.Errorf("%v, want %q", r.Err, c.err)
			}
			if !strings.HasSuffix(r.Output, c.output) || len(r.Output) > maxOutput {
				t.Errorf("%d bytes: %.100q", len(r.Output), r.Output)
			}
			if r.Took > 2500*time.Millisecond {
				t.Errorf("took %s", r.Took)
			}
		})
	}
}
