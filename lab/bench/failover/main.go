// Command failover measures how long clients wait when the primary's mysqld is killed, and whether
// a row is lost. The baseline, measured in the same run, is a script with bare semi-sync servers.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"time"

	"ha/commands/sandbox"
	"ha/lab/load"
	"ha/lab/stage"
)

// Performance targets.
const (
	wantRatio = 1.0 // of the p50 to that of the script in the same run
	wantLate  = 1.2 // of the p95 to that same p50
)

// explainAbove is the gap above which the agents' logs are printed.
const explainAbove = 1500 * time.Millisecond

// enough is the least number of failovers whose p95 is not their maximum.
const enough = 20

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	rounds := flag.Int("rounds", 20, "how often the primary is killed")
	bareRounds := flag.Int("bare", 20, "how often the bare servers' primary is killed; 0 skips this")
	pace := flag.Duration("pace", time.Millisecond, "interval between a writer's rows")
	logMB := flag.Int("log", 0, "MB that are written to each server's binary log first")
	memory := flag.Int("memory", 0, "separate benchmark: GB of memory that the primary's mysqld holds in every other round")
	clients := flag.Int("clients", 0, "separate benchmark: idle clients of the primary in every other round")
	base := flag.String("base-address", "127.0.60.0", "base address of the sandbox; the bare servers use the next network")
	binary := flag.String("ha", "", "path of ha; built if empty")
	stop := flag.Int("stop", 0, "separate benchmark: how often the primary's mysqld is killed, and how often it is shut down without ha")
	all := flag.Int("stop-all", 0, "how often all servers are shut down at once, after the rounds of -stop")
	hosts := flag.Int("hosts", 0, "how often the primary's host is lost, in a cluster of its own")
	against := flag.String("against", "", "separate benchmark: path of another build of ha, whose cluster takes turns with this one's")
	most := flag.Float64("at-most", 1, "with -against: the goal for the ratio of the medians")
	flag.Parse()
	if *against != "" {
		return compareBuilds(ctx, *binary, *against, *base, *rounds, *pace, *most)
	}
	if *stop+*all > 0 {
		return stops(ctx, *binary, *base, *stop, *all, *pace)
	}
	has := size{*logMB, *memory, *clients}
	if has.large() {
		return compareSizes(ctx, *binary, *base, *rounds, has, *pace)
	}

	s := &script{wanted: *bareRounds, every: max(1, *rounds/max(1, *bareRounds))}
	defer s.end()
	if *bareRounds > 0 {
		if err := s.begin(ctx, *base, *pace); err != nil {
			return fmt.Errorf("bare semi-sync: %w", err)
		}
	}
	var gaps []time.Duration
	var verdict load.Verdict
	if *rounds > 0 {
		var err error
		if gaps, verdict, err = measure(ctx, *binary, *base, *rounds, has, *pace, s.turn); err != nil {
			return err
		}
	}
	for len(s.gaps) < *bareRounds {
		if err := s.round(ctx); err != nil {
			return err
		}
	}
	s.end()
	if *rounds > 0 {
		report("ha", gaps)
		fmt.Println(verdict)
	}
	if *bareRounds > 0 {
		report("bare semi-sync by a script", s.gaps)
	}
	var errs []error
	if *hosts > 0 {
		errs = append(errs, loseHosts(ctx, *binary, *base, *hosts, *pace))
	}
	if *rounds > 0 {
		errs = append(errs, judge(gaps, s.gaps))
	}
	return errors.Join(errs...)
}

// judge checks the targets as ratios, since a busy machine slows both sides. The ratios to the
// script are skipped if it ran no rounds.
func judge(gaps, script []time.Duration) error {
	if len(script) == 0 {
		return nil
	}
	ratio := stage.Compare(gaps, script)
	fmt.Printf("ratio of p50: %s\n", ratio)
	err := ratio.AtMost(wantRatio, "the script's p50")
	p95, usual := stage.Percentile(gaps, 95), stage.Percentile(script, 50)
	if late := float64(p95) / float64(usual); len(gaps) >= enough && late > wantLate {
		err = errors.Join(err,
			stage.Missed("slow outliers: p95 is %.2f times the script's p50 (%s and %s), and the goal is at most %.1f", late, ms(p95), ms(usual), wantLate))
	}
	return err
}

func report(what string, gaps []time.Duration) {
	p50, p95 := stage.Percentile(gaps, 50), stage.Percentile(gaps, 95)
	fmt.Printf("%s: %d failovers, client-seen gap p50 %s p95 %s (%.2f times p50) max %s\n", what, len(gaps),
		ms(p50), ms(p95), float64(p95)/float64(p50), ms(stage.Percentile(gaps, 100)))
}

func ms(d time.Duration) string { return fmt.Sprintf("%d ms", d.Milliseconds()) }

// measure kills the primary repeatedly, with full recovery in between. After each round it calls
// other, if not nil, to give another cluster its turn.
func measure(
	ctx context.Context, binary, base string, rounds int, has size, pace time.Duration, other func(ctx context.Context, round int) error,
) ([]time.Duration, load.Verdict, error) {
	var v load.Verdict
	st, err := stage.Up(ctx, binary, base)
	if err != nil {
		return nil, v, err
	}
	defer st.Down()
	began, err := st.Status(ctx)
	if err != nil {
		return nil, v, err
	}
	if err := load.CreateTable(ctx, st.Servers); err != nil {
		return nil, v, err
	}
	if err := fillLogs(ctx, st, has.logMB); err != nil {
		return nil, v, err
	}
	l, err := load.Start(ctx, st.Servers, pace)
	if err != nil {
		return nil, v, err
	}
	defer l.Stop()
	if err := load.Settle(ctx, l); err != nil {
		return nil, v, err
	}
	var gaps []time.Duration
	for round := 1; round <= rounds; round++ {
		old, err := st.Primary(ctx)
		if err != nil {
			return nil, v, err
		}
		free := func() {}
		if has.largeIn(round) {
			if free, err = has.enlarge(ctx, st, old); err != nil {
				return nil, v, err
			}
			if err := load.Settle(ctx, l); err != nil { // not part of the failover
				free()
				return nil, v, err
			}
		}
		f, err := load.Outage(ctx, l, old, func() error {
			_, err := st.Kill(old, sandbox.KillMysqld)
			return err
		})
		free()
		if err != nil {
			return nil, v, fmt.Errorf("round %d: %w", round, err)
		}
		gaps = append(gaps, f.Gap)
		if f.Gap > explainAbove {
			at := f.First.At.Add(-f.Took)
			st.Explain(at, at.Add(-time.Second), f.First.At.Add(2*time.Second))
		}
		began := time.Now()
		if err := recovered(ctx, st, l); err != nil {
			return nil, v, fmt.Errorf("round %d: recovery of %s: %w", round, old, err)
		}
		fmt.Printf("%2d: %s killed, gap %s (from %d ms after the kill), first row from %s after %s; recovered %.1f s later, %d rows so far\n",
			round, old, ms(f.Gap), f.Began.Milliseconds(), f.First.Server, ms(f.Took), time.Since(began).Seconds(), l.Count())
		if other == nil {
			continue
		}
		l.Pause()
		if err := other(ctx, round); err != nil {
			return nil, v, err
		}
		l.Resume()
		if err := load.Settle(ctx, l); err != nil {
			return nil, v, err
		}
	}
	acks := l.Stop()
	end, err := st.Status(ctx)
	if err != nil {
		return nil, v, err
	}
	v, err = load.Check(ctx, st.Servers, acks, int(end.Epoch-began.Epoch), 30*time.Second)
	if err == nil && !v.OK() {
		err = fmt.Errorf("rows were lost, or two servers acknowledged: %s", v)
	}
	return gaps, v, err
}

// fillLogs grows all binary logs by mb MiB.
func fillLogs(ctx context.Context, st *stage.Stage, mb int) error {
	if mb == 0 {
		return nil
	}
	name, err := st.Primary(ctx)
	if err != nil {
		return err
	}
	var primary *sql.DB
	var replicas []*sql.DB
	for _, n := range st.Nodes {
		db, err := st.Root(n.Name)
		if err != nil {
			return err
		}
		defer db.Close()
		if n.Name == name {
			primary = db
		} else {
			replicas = append(replicas, db)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	began := time.Now()
	if err := load.FillLog(ctx, mb, primary, replicas...); err != nil {
		return err
	}
	if _, err := st.AwaitHealthy(ctx, nil); err != nil {
		return err
	}
	fmt.Printf("%d MB of binary log were written in %.0f s\n", mb, time.Since(began).Seconds())
	return nil
}

// recovered waits until the killed server acknowledges again and no replica lags, since lag would
// distort the next failover.
func recovered(ctx context.Context, st *stage.Stage, l *load.Load) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if _, err := st.AwaitHealthy(ctx, nil); err != nil {
		return err
	}
	return load.AwaitCaughtUp(ctx, st.Servers, l)
}
