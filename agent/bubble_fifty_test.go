package agent

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/wait"
	"ha/raftfsm"
)

var (
	fiftyNodes   = flag.Int("nodes", 0, "how many agents TestFifty starts; 0: it is skipped")
	fiftyRounds  = flag.Int("rounds", 5, "how often TestFifty kills the primary's mysqld")
	fiftyProfile = flag.String("profile", "", "where TestFifty leaves what the agents do with the processor, for go tool pprof -tagfocus=node=n1")
)

// The limits for a coordinator of fifty nodes.
const (
	fiftyCPU    = 10.0                  // percent of a core
	fiftyDecide = 10 * time.Millisecond // to evaluate all nodes and decide
)

const (
	fiftyWindow  = 30 * time.Second      // period over which CPU time is measured
	fiftyPace    = 20 * time.Millisecond // between two rows of the client
	fiftyTimeout = 5 * time.Minute       // for all replicas to attach
)

// TestFifty measures the CPU usage of a coordinator of fifty nodes, and how fast it reacts when the
// primary's mysqld dies.
//
// The agents run in a synctest bubble, so a busy machine does not affect the virtual clock. Their CPU
// time is real, except for the kernel's share of networking: the network and the files are in memory.
// The coordinator is a witness, so that no fake server's CPU time is attributed to it.
//
//ha:run none=release alone -nodes=4
func TestFifty(t *testing.T) {
	if *fiftyNodes == 0 {
		t.Skip("make bench NAME=fifty")
	}
	if *fiftyNodes < 4 || *fiftyNodes > 250 {
		t.Fatalf("-nodes=%d: want 4 to 250", *fiftyNodes)
	}
	outside := newOutside()
	defer close(outside.do)
	inBubble(t, func(b *bubble) {
		pprof.SetGoroutineLabels(pprof.WithLabels(t.Context(), pprof.Labels("node", "clients")))
		all := []string{hostIP(1) + ":8801"}
		b.host().start()
		for range *fiftyNodes - 1 {
			b.dataHost(all...).start()
		}
		took := b.within(fiftyTimeout, "all follow", b.allFollow)
		t.Logf("%d nodes, one of them a witness: all follow after %.1f s", len(b.hosts), took.Seconds())
		b.oneClient()
		time.Sleep(10 * time.Second) // let the startup work finish before measuring

		if used := b.idle(outside); used > fiftyCPU {
			t.Errorf("the coordinator of %d nodes uses %.1f %% of a core: more than %.0f %%", len(b.hosts), used, fiftyCPU)
		}
		var d decisions
		for range *fiftyRounds {
			b.timedFailover(&d)
			b.within(fiftyTimeout, "all follow again", b.allFollow)
		}
		b.sizes()
		slices.Sort(d.all)
		middle := d.all[len(d.all)/2]
		t.Logf("to look at all nodes and to decide takes the processor %v in the middle, %v at most (%d times)", middle, d.all[len(d.all)-1], len(d.all))
		if middle > fiftyDecide {
			t.Errorf("the coordinator of %d nodes looks and decides in %v: more than %v", len(b.hosts), middle, fiftyDecide)
		}
	})
}

// allFollow reports whether every replica acknowledges and the first host is the coordinator.
func (b *bubble) allFollow() (bool, string) {
	c, s := b.coordinator()
	if c == nil {
		return false, "no coordinator"
	}
	if c != b.hosts[0] {
		b.t.Fatalf("%s coordinates: the first host is a witness so that it remains the coordinator", c.name)
	}
	data := len(b.hosts) - 1
	return len(s.DataMembers()) == data && s.Phase == raftfsm.PhaseSettled && s.K == s.KPolicy() && len(s.Ackers) == data-1,
		fmt.Sprintf("%d members, epoch %d, phase %s, primary %s, k %d, %d ackers: %s", len(s.Members), s.Epoch, s.Phase, s.Name(s.Primary), s.K, len(s.Ackers), c.doing())
}

// oneClient writes to whichever server accepts its rows.
func (b *bubble) oneClient() {
	ctx, cancel := context.WithCancel(context.Background())
	b.stop = cancel
	b.load.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			pause := time.Millisecond
			if h := b.writableHost(); h != nil {
				body := fmt.Sprintf("row %d", i)
				if key, err := h.db.Insert(ctx, body); err == nil {
					b.mu.Lock()
					b.rows = append(b.rows, ackedRow{key: key, body: body, on: h, at: b.now()})
					b.mu.Unlock()
					pause = fiftyPace
				}
			}
			_ = wait.For(ctx, pause)
		}
	})
}

// writableHost returns the host whose server accepts writes, or nil.
func (b *bubble) writableHost() *bubbleHost {
	i := slices.IndexFunc(b.hosts, func(h *bubbleHost) bool { return h.db != nil && h.writable() })
	if i < 0 {
		return nil
	}
	return b.hosts[i]
}

// idle measures the agents' CPU usage under a light write load. It returns the coordinator's usage in
// percent of a core.
func (b *bubble) idle(outside outside) float64 {
	b.t.Helper()
	path := *fiftyProfile
	if path == "" {
		path = filepath.Join(b.dir, "cpu.prof")
	}
	f, err := os.Create(path)
	if err == nil {
		err = outside.run(func() error { return pprof.StartCPUProfile(f) })
	}
	if err != nil {
		b.t.Fatal(err)
	}
	before := cpuTime()
	time.Sleep(fiftyWindow)
	all := cpuTime() - before
	err = outside.run(func() error { pprof.StopCPUProfile(); return f.Close() })
	if err != nil {
		b.t.Fatal(err)
	}
	shares := shareOf(b.t, path)
	percent := func(share float64) float64 { return all.Seconds() * share / fiftyWindow.Seconds() * 100 }
	lead := percent(shares[b.hosts[0].name])
	b.t.Logf("processor: the coordinator %.1f %% of a core; the %d others with their fake servers %.1f %% each",
		lead, len(b.hosts)-1, percent(1-shares[b.hosts[0].name]-shares["clients"])/float64(len(b.hosts)-1))
	return lead
}

// outside runs functions outside the bubble: the profiler's goroutine would stop the bubble's clock.
type outside struct {
	do   chan func() error
	done chan error
}

func newOutside() outside {
	o := outside{make(chan func() error), make(chan error)}
	go func() {
		for f := range o.do {
			o.done <- f()
		}
	}()
	return o
}

func (o outside) run(f func() error) error { o.do <- f; return <-o.done }

// cpuTime returns the CPU time that this process has used.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// shareOf returns each host's share of the CPU time in a profile. Shared work of the Go runtime, such
// as garbage collection, is divided proportionally.
func shareOf(t *testing.T, profile string) map[string]float64 {
	t.Helper()
	out, err := exec.Command("go", "tool", "pprof", "-tags", "-unit=ms", profile).CombinedOutput()
	if err != nil {
		t.Fatalf("go tool pprof: %v\n%s", err, out)
	}
	shares, all := map[string]float64{}, 0.0
	for _, m := range regexp.MustCompile(`(?m)^\s*([\d.]+)ms \([^)]*\): (\w+)$`).FindAllStringSubmatch(string(out), -1) {
		var ms float64
		if _, err := fmt.Sscan(m[1], &ms); err != nil {
			t.Fatal(err)
		}
		shares[m[2]] = ms
		all += ms
	}
	if all == 0 {
		t.Fatalf("go tool pprof knows of no node:\n%s", out)
	}
	for name := range shares {
		shares[name] /= all
	}
	return shares
}

// decisions holds the CPU time of each of the coordinator's decisions.
type decisions struct {
	mu  sync.Mutex
	all []time.Duration
}

// time computes the coordinator's next decision, and measures the CPU time for it.
func (d *decisions) time(h *bubbleHost) time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := threadTime()
	s, v, leading := h.conn.Coordinator.Snapshot()
	if !leading {
		return 0
	}
	raftfsm.Decide(s, v)
	took := threadTime() - began
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, took)
	return took
}

// threadTime returns the CPU time that this thread has used.
func threadTime() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &ts); err != nil {
		panic(err)
	}
	return time.Duration(ts.Nano())
}

// timedFailover kills the primary's mysqld and prints a timeline of the failover.
func (b *bubble) timedFailover(d *decisions) {
	b.t.Helper()
	old := b.writableHost()
	if old == nil {
		b.t.Fatal("no server takes writes")
	}
	began := b.now()
	var steps []string
	settled := make(chan struct{})
	b.mu.Lock()
	b.onStep = func(h *bubbleHost, step string) {
		if h != b.hosts[0] || !strings.HasPrefix(step, "committed ") {
			return
		}
		took := d.time(h)
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.onStep == nil {
			return
		}
		steps = append(steps, fmt.Sprintf("%s after %d ms (then decided in %.1f ms)", strings.TrimPrefix(step, "committed "), (b.now()-began).Milliseconds(), took.Seconds()*1000))
		if step == "committed "+string(raftfsm.CmdSettle) {
			b.onStep = nil
			close(settled)
		}
	}
	b.mu.Unlock()
	before := cpuTime()
	old.db.Crash()
	select {
	case <-settled:
	case <-time.After(fiftyTimeout):
		b.t.Fatal("no other primary is settled")
	}
	used := cpuTime() - before
	var first time.Duration
	b.within(time.Minute, "a row on the new primary", func() (bool, string) {
		rows := b.acked(began)
		i := slices.IndexFunc(rows, func(r ackedRow) bool { return r.on != old })
		if i >= 0 {
			first = rows[i].at - began
		}
		return i >= 0, "none"
	})
	b.t.Logf("mysqld of the primary killed: %s; first row after %d ms; all agents used the processor for %d ms",
		strings.Join(steps, ", "), first.Milliseconds(), used.Milliseconds())
}

// sizes prints the sizes of the replicated state and of the Raft log file.
func (b *bubble) sizes() {
	text, err := json.Marshal(b.hosts[0].conn.FSM.State())
	if err != nil {
		b.t.Fatal(err)
	}
	file, err := os.Stat(filepath.Join(b.hosts[0].cfg.DataDir, "raft.db"))
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Logf("the state has %d KB, raft.db %d KB", len(text)>>10, file.Size()>>10)
}
