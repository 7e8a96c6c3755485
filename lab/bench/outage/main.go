// Command outage measures how long clients of the virtual IP wait when the primary's mysqld is
// killed, at a switchover, and when its host loses power. The clients run on their own lab hosts,
// with ARP caches. The baseline is clients on the servers' hosts that try every server directly.
// Afterwards it checks that no row was lost.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ha/commands/sandbox"
	"ha/lab"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/raftfsm"
)

const (
	pace  = 5 * time.Millisecond // of each of two writers
	bound = 60 * time.Second     // for a successor, and for the old primary to be back
	after = 1500 * time.Millisecond
)

// rest is how long the primary must be stable before an event. For cool_down after a change, a
// silent host gets twice the timeout, and the previous primary has only just returned.
var rest = raftfsm.DefaultPolicy().CoolDown + time.Second

// event is something that moves the virtual IP.
type event struct {
	name string
	// Targets: a ratio to the p50 of direct clients, or a duration where the agents' timeouts
	// dominate. Zero means no target.
	wantRatio        float64
	wantP50, wantMax time.Duration
	do               func(ctx context.Context, h *lab.Host) error
}

var events = []event{
	{"mysqld of the primary killed", 1.5, 0, 0, func(_ context.Context, h *lab.Host) error {
		if h.Signal(lab.Mysqld, unix.SIGKILL) == 0 {
			return fmt.Errorf("no mysqld on %s", h.Name)
		}
		return nil
	}},
	{"ha switchover", 2, 0, 0, func(ctx context.Context, h *lab.Host) error {
		out, err := exec.CommandContext(ctx, "sh", "-c", h.Enter()+" -c 'ha switchover'").CombinedOutput()
		if err != nil {
			return fmt.Errorf("switchover: %w: %s", err, out)
		}
		return nil
	}},
	{"host of the primary without power", 0, 800 * time.Millisecond, 5 * time.Second, func(_ context.Context, h *lab.Host) error { return h.PowerOff() }},
}

func main() {
	lab.Main()
	stage.Main(run)
}

func run(ctx context.Context) error {
	rounds := flag.Int("rounds", 20, "number of rounds for each event")
	only := flag.String("only", "", "run only this event: killed, switchover or power")
	flag.Parse()
	events = slices.DeleteFunc(events, func(e event) bool { return !strings.Contains(e.name, *only) })
	if len(events) == 0 {
		return fmt.Errorf("-only %q: want killed, switchover or power", *only)
	}
	if m := lab.Missing(); m != "" {
		return fmt.Errorf("cannot create the lab: %s", m)
	}
	here, err := filepath.Abs("ha")
	if err != nil {
		return err
	}
	mysqld, err := sandbox.FindMysqld("", here)
	if err != nil {
		return err
	}
	dir, err := lab.Scratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	l, err := lab.Up(ctx, lab.Options{Hosts: 3, Clients: 2, Dir: dir, Mysqld: mysqld})
	if err != nil {
		return err
	}
	defer l.Down()
	return measure(ctx, l, *rounds)
}

func measure(ctx context.Context, l *lab.Lab, rounds int) error {
	var servers, writers []load.Server
	for _, h := range l.Hosts {
		servers = append(servers, load.Server{Name: h.Name, DSN: l.LocalDSN(h.Name)})
	}
	for _, c := range l.Clients {
		writers = append(writers, load.Server{Name: lab.ViaVIP(c.Name), DSN: l.DSN(c.Name, lab.VIP, time.Second)})
	}
	if err := load.CreateTable(ctx, servers); err != nil {
		return err
	}
	w, err := load.Start(ctx, writers, pace)
	if err != nil {
		return err
	}
	defer w.Stop()
	direct, err := load.Start(ctx, servers, pace)
	if err != nil {
		return err
	}
	defer direct.Stop()
	var errs []error
	for _, e := range events {
		var all, each, others []time.Duration
		for range rounds {
			at, err := once(ctx, l, w, e)
			if err != nil {
				return fmt.Errorf("%s: %w", e.name, err)
			}
			from, to := at.Add(-100*time.Millisecond), time.Now()
			acks := w.Acks()
			all, each = append(all, load.Gap(acks, from, to)), append(each, load.WorstWriter(acks, from, to))
			others = append(others, load.Gap(direct.Acks(), from, to))
			if err := back(l); err != nil {
				return fmt.Errorf("%s: %w", e.name, err)
			}
		}
		fmt.Printf("%s: clients that try all servers: %s\n", e.name, summary(others))
		errs = append(errs, e.judge("all clients of the virtual IP", all, others), e.judge("the slowest of them", each, others))
	}
	acks := slices.Concat(w.Stop(), direct.Stop())
	slices.SortStableFunc(acks, func(a, b load.Ack) int { return a.At.Compare(b.At) })
	v, err := load.Check(ctx, servers, acks, -1, bound)
	fmt.Println(v)
	if err == nil && !v.OK() {
		err = errors.New("rows were lost")
	}
	return errors.Join(append(errs, err)...)
}

func summary(gaps []time.Duration) string {
	ms := func(p int) int64 { return stage.Percentile(gaps, p).Milliseconds() }
	return fmt.Sprintf("%d times, p50 %d ms p95 %d ms max %d ms", len(gaps), ms(50), ms(95), ms(100))
}

// judge prints how long clients waited and checks the targets.
func (e event) judge(who string, gaps, others []time.Duration) error {
	ratio := stage.Compare(gaps, others)
	fmt.Printf("%s: %s: %s; ratio of p50 to those that try all servers: %s\n", e.name, who, summary(gaps), ratio)
	p50, worst := stage.Percentile(gaps, 50), stage.Percentile(gaps, 100)
	if e.wantP50 > 0 && p50 > e.wantP50 || e.wantMax > 0 && worst > e.wantMax {
		return stage.Missed("%s: %s: too slow: p50 %s (at most %s), max %s (at most %s)", e.name, who, p50, e.wantP50, worst, e.wantMax)
	}
	if e.wantRatio == 0 {
		return nil
	}
	if err := ratio.AtMost(e.wantRatio, "the outage of clients that try all servers"); err != nil {
		return fmt.Errorf("%s: %s: %w", e.name, who, err)
	}
	return nil
}

// once triggers e on a healthy cluster, waits until all clients write again, and returns e's time.
func once(ctx context.Context, l *lab.Lab, w *load.Load, e event) (at time.Time, err error) {
	st, err := l.AwaitHealthy(ctx, bound)
	if err != nil {
		return at, err
	}
	h, err := l.Host(st.Primary)
	if err != nil {
		return at, err
	}
	if err := rested(ctx, l, w, st.Primary); err != nil {
		return at, err
	}
	at = time.Now()
	if err := e.do(ctx, h); err != nil {
		return at, err
	}
	return at, resumed(ctx, l, w, st.Primary)
}

// back powers all hosts on again.
func back(l *lab.Lab) error {
	var errs []error
	for _, h := range l.Hosts {
		errs = append(errs, h.On())
	}
	return errors.Join(errs...)
}

// rested waits until the primary has been the same for long enough and every client
// has written meanwhile.
func rested(ctx context.Context, l *lab.Lab, w *load.Load, primary string) error {
	from := time.Now()
	return stage.Await(ctx, bound, func(ctx context.Context) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if st, err := l.Status(ctx); err != nil || st.Primary != primary {
			from = time.Now()
		}
		if stable := time.Since(from); stable <= rest {
			return fmt.Errorf("%s has been the primary for %s only", primary, stable)
		}
		return allWrite(l, w, from)
	})
}

// resumed waits for a new primary and for every client to write for a while, so that every gap
// has an end.
func resumed(ctx context.Context, l *lab.Lab, w *load.Load, old string) error {
	var moved time.Time
	return stage.Await(ctx, bound, func(ctx context.Context) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if moved.IsZero() {
			st, err := l.Status(ctx)
			if err != nil || st.Primary == "" || st.Primary == old {
				return errors.Join(fmt.Errorf("%s is still the primary", old), err)
			}
			moved = time.Now()
		}
		if time.Since(moved) <= after { // checking is expensive
			return errors.New("the primary has just changed")
		}
		return allWrite(l, w, moved.Add(after))
	})
}

// allWrite returns an error until every client has had a row acknowledged after since.
func allWrite(l *lab.Lab, w *load.Load, since time.Time) error {
	writing := map[string]bool{}
	for _, a := range w.Acks() {
		if a.At.After(since) {
			writing[a.Server] = true
		}
	}
	if len(writing) < len(l.Clients) {
		return fmt.Errorf("%d of %d clients write", len(writing), len(l.Clients))
	}
	return nil
}
