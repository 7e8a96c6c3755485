// Command writes measures throughput by number of writers: with semi-sync and a plain or compressed
// binary log, with acknowledging agents and a compressed log, and without acknowledgements. It runs on this disk and
// with a sync time of 1 ms, as on many cloud disks.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"ha/internal/polltest"
	"ha/internal/wait"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/raftfsm"
)

// mode is a combination of session settings and acknowledgement policy.
type mode struct {
	name     string
	compress bool
	agents   bool
	acks     string // of the policy
}

var modes = []mode{
	{"by mysqld", false, false, "half"},
	{"by mysqld", true, false, "half"},
	{"by the agents", true, true, "half"},
	{"none", false, false, "0"},
}

// String says who acknowledges, and whether the binary log is compressed.
func (w mode) String() string {
	log := "plain log"
	if w.compress {
		log = "compressed log"
	}
	return fmt.Sprintf("acks %s, %s", w.name, log)
}

// warm is the warm-up time of new sessions.
const warm = time.Second

// The least speedup of 16 writers from acknowledging agents and compression, on this disk and with 1 ms syncs.
const minHere, minSlow = 1.5, 5

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	rounds := flag.Int("rounds", 5, "number of rounds")
	period := flag.Duration("for", 2*time.Second, "duration of each measurement")
	base := flag.String("base-address", "127.0.64.0", "base address of the sandbox")
	slow := flag.Bool("slow", false, "only where a sync takes 1 ms")
	flag.Parse()
	var errs []error
	for _, us := range []string{"", "1000"} {
		if us == "" && *slow {
			continue
		}
		disk, least := "on this disk", minHere
		if us != "" {
			least = minSlow
			disk = "where a sync takes 1 ms"
			end, err := slowSync(ctx, us)
			if err != nil {
				return err
			}
			defer end()
		}
		fmt.Println(disk)
		ratio, err := measure(ctx, us, *base, *rounds, *period)
		if err != nil {
			return err
		}
		if ratio < least {
			errs = append(errs, stage.Missed("%s the agents and compression make commits %.1f times as fast with 16 writers, and the goal is %.1f", disk, ratio, least))
		}
	}
	return errors.Join(errs...)
}

// build builds an ha whose agents' syncs also take us microseconds.
func build(ctx context.Context, dir, us string) (string, error) {
	binary := filepath.Join(dir, "ha")
	return binary, stage.Build(ctx, binary, "-ldflags", fmt.Sprintf("-X ha/mysqlctl/logstore.syncTakes=%[1]sus -X ha/mysqlctl.syncTakes=%[1]sus", us), "ha")
}

// slowSync makes syncs take us microseconds in all programs started from now on.
func slowSync(ctx context.Context, us string) (end func(), err error) {
	dir, err := os.MkdirTemp("", "ha-sync-")
	if err != nil {
		return nil, err
	}
	end = func() {
		_ = os.Unsetenv("LD_PRELOAD")
		_ = os.RemoveAll(dir)
	}
	library := filepath.Join(dir, "slowsync.so")
	if out, err := exec.CommandContext(ctx, "cc", "-shared", "-fPIC", "-O2", "-o", library, "lab/bench/writes/preload/slowsync.c").CombinedOutput(); err != nil {
		end()
		return nil, fmt.Errorf("compile slowsync.c: %w: %s", err, out)
	}
	return end, errors.Join(os.Setenv("SYNC_US", us), os.Setenv("LD_PRELOAD", library))
}

// figures are the results for one mode and number of writers.
type figures struct {
	rate     []float64
	p50, p99 []time.Duration
}

// measure returns the speedup of 16 writers when the agents acknowledge.
func measure(ctx context.Context, us, base string, rounds int, period time.Duration) (ratio float64, err error) {
	dir, err := os.MkdirTemp("", "ha-writes-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	binary, err := build(ctx, dir, us)
	if err != nil {
		return 0, err
	}
	st, err := stage.Up(ctx, binary, base)
	if err != nil {
		return 0, err
	}
	defer st.Down()
	if err := st.PrintVersion(ctx); err != nil {
		return 0, err
	}
	primary, err := st.Primary(ctx)
	if err != nil {
		return 0, err
	}
	db, err := st.Root(primary)
	if err != nil {
		return 0, err
	}
	defer db.Close()
	db.SetMaxIdleConns(0)
	if us != "" {
		if err := awaitAgentAcks(ctx, st); err != nil {
			return 0, err
		}
	}
	if _, err := db.ExecContext(ctx, "CREATE TABLE app.writes (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(200) NOT NULL)"); err != nil {
		return 0, err
	}
	writers := []int{1, 16, 64}
	found := map[string]*figures{}
	// Measure without acknowledgements last, because the replicas fall behind.
	for i := range 2 * rounds {
		for _, w := range modes {
			if (w.acks == "0") != (i >= rounds) {
				continue
			}
			if err := w.set(ctx, st); err != nil {
				return 0, err
			}
			for _, n := range writers {
				key := fmt.Sprint(w, n)
				if found[key] == nil {
					found[key] = &figures{}
				}
				if err := found[key].add(ctx, db, w.compress, n, period); err != nil {
					return 0, err
				}
			}
		}
	}
	for _, n := range writers {
		first := median(found[fmt.Sprint(modes[0], n)].rate)
		for _, w := range modes {
			f := found[fmt.Sprint(w, n)]
			rate := median(f.rate)
			fmt.Printf("  %2d writers, %-35s %5.0f commits/s, %.1f times; p50 %s, p99 %s\n", n, w, rate, rate/first, short(median(f.p50)), short(median(f.p99)))
			if n == 16 && w.agents {
				ratio = rate / first
			}
		}
	}
	return ratio, nil
}

// awaitAgentAcks waits, under load, until slow syncs make the agents acknowledge with acks_by=auto.
func awaitAgentAcks(ctx context.Context, st *stage.Stage) error {
	const bound = 2 * time.Minute
	if err := load.CreateTable(ctx, st.Servers); err != nil {
		return err
	}
	if err := st.Set(ctx, "acks_by="+string(raftfsm.AcksByAuto)); err != nil {
		return err
	}
	began := time.Now()
	l, err := load.Start(ctx, st.Servers, 4*time.Millisecond)
	if err != nil {
		return err
	}
	defer l.Stop()
	limited, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	if err := st.AwaitAcksBy(limited, len(st.Nodes)-1); err != nil {
		return err
	}
	took := time.Since(began)
	if err := wait.For(ctx, time.Second); err != nil {
		return err
	}
	gap, at := load.LongestGap(l.Stop(), began.Add(time.Second), time.Now())
	fmt.Printf("  with acks_by=auto the agents acknowledge after %s; meanwhile the longest time without a commit was %s, after %s\n",
		took.Round(time.Second), gap.Round(time.Millisecond), at.Sub(began).Round(100*time.Millisecond))
	return nil
}

func short(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }

func median[T float64 | time.Duration](all []T) T {
	s := slices.Sorted(slices.Values(all))
	return s[len(s)/2]
}

// set changes the policy and waits until it applies to commits.
func (w mode) set(ctx context.Context, st *stage.Stage) error {
	by, want := raftfsm.AcksByMysqld, 1
	if w.agents {
		by = raftfsm.AcksByAgent
	}
	if w.acks == "0" {
		want = 0
	}
	if err := st.Set(ctx, "acks="+w.acks); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if _, err := polltest.Until(ctx, 30*time.Second, func() error {
		now, err := st.Status(ctx)
		if err == nil && now.Acks != want {
			err = fmt.Errorf("commits wait for %d acknowledgements, not %d", now.Acks, want)
		}
		return err
	}); err != nil {
		return err
	}
	return st.AcksBy(ctx, by)
}

// add records the results of n writers that insert one row at a time.
func (f *figures) add(ctx context.Context, db *sql.DB, compress bool, n int, period time.Duration) error {
	var mu sync.Mutex
	var took []time.Duration
	var failed error
	ready, begin := make(chan struct{}, n), make(chan struct{})
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			c, err := db.Conn(ctx)
			if err == nil {
				defer c.Close()
				_, err = c.ExecContext(ctx, fmt.Sprintf("SET SESSION binlog_transaction_compression = %t", compress))
			}
			ready <- struct{}{}
			<-begin
			var own []time.Duration
			from := time.Now().Add(warm)
			for err == nil && time.Since(from) < period {
				at := time.Now()
				if _, err = c.ExecContext(ctx, "INSERT INTO app.writes (v) VALUES ('a row as many have it, of no great length')"); err == nil && at.After(from) {
					own = append(own, time.Since(at))
				}
			}
			mu.Lock()
			defer mu.Unlock()
			took, failed = append(took, own...), errors.Join(failed, err)
		})
	}
	for range n {
		<-ready
	}
	close(begin)
	all.Wait()
	if failed != nil {
		return failed
	}
	f.rate = append(f.rate, float64(len(took))/period.Seconds())
	f.p50 = append(f.p50, stage.Percentile(took, 50))
	f.p99 = append(f.p99, stage.Percentile(took, 99))
	return nil
}
