package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/commands/sandbox"
	"ha/lab/load"
	"ha/lab/stage"
)

// wantStop limits the outage of a clean shutdown of the primary's mysqld, relative to the p50 of
// its crashes in the same run.
const wantStop = 1.5

// stops alternately kills and shuts down the primary's mysqld, then shuts down all servers at once.
func stops(ctx context.Context, binary, base string, rounds, all int, pace time.Duration) error {
	st, err := stage.Up(ctx, binary, base)
	if err != nil {
		return err
	}
	defer st.Down()
	began, err := st.Status(ctx)
	if err != nil {
		return err
	}
	if err := load.CreateTable(ctx, st.Servers); err != nil {
		return err
	}
	l, err := load.Start(ctx, st.Servers, pace)
	if err != nil {
		return err
	}
	defer l.Stop()
	if err := load.Settle(ctx, l); err != nil {
		return err
	}
	var killed, stopped []time.Duration
	for round := range 2 * rounds {
		old, err := st.Primary(ctx)
		if err != nil {
			return err
		}
		what, gaps := "killed", &killed
		how := func() error { _, err := st.Kill(old, sandbox.KillMysqld); return err }
		if round%2 == 1 {
			what, gaps = "shut down", &stopped
			how = func() error { return shutDown(ctx, st, old) }
		}
		f, err := load.Outage(ctx, l, old, how)
		if err != nil {
			return fmt.Errorf("round %d: %w", round, err)
		}
		*gaps = append(*gaps, f.Gap)
		if f.Gap > explainAbove {
			at := f.First.At.Add(-f.Took)
			st.Explain(at, at.Add(-time.Second), f.First.At.Add(2*time.Second))
		}
		fmt.Printf("%2d: %s %s, gap %s, first row from %s\n", round+1, old, what, ms(f.Gap), f.First.Server)
		if err := recovered(ctx, st, l); err != nil {
			return fmt.Errorf("round %d: recovery of %s: %w", round, old, err)
		}
	}
	for round := range all {
		if err := stopAll(ctx, st, l, time.Duration(round%5)*15*time.Millisecond); err != nil {
			return fmt.Errorf("all at once, round %d: %w", round+1, err)
		}
	}
	acks := l.Stop()
	end, err := st.Status(ctx)
	if err != nil {
		return err
	}
	v, err := load.Check(ctx, st.Servers, acks, int(end.Epoch-began.Epoch), 30*time.Second)
	if err != nil {
		return err
	}
	fmt.Println(v)
	if !v.OK() {
		err = fmt.Errorf("rows were lost, or two servers acknowledged: %s", v)
	}
	if rounds == 0 {
		return err
	}
	report("killed", killed)
	report("shut down", stopped)
	ratio := stage.Compare(stopped, killed)
	fmt.Printf("ratio of p50: %s\n", ratio)
	return errors.Join(err, ratio.AtMost(wantStop, "the p50 of a crash"))
}

// shutDown is what mysqladmin shutdown does.
func shutDown(ctx context.Context, st *stage.Stage, node string) error {
	db, err := st.Root(node)
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if _, err = db.ExecContext(ctx, "SHUTDOWN"); errors.Is(err, mysql.ErrInvalidConn) {
		return nil // the server exited before it could respond
	}
	return err
}

// stopAll shuts down the replicas and, after a delay, the primary. It waits until all are back.
func stopAll(ctx context.Context, st *stage.Stage, l *load.Load, later time.Duration) error {
	primary, err := st.Primary(ctx)
	if err != nil {
		return err
	}
	before, began := l.Count(), time.Now()
	errs := make(chan error, len(st.Nodes))
	for _, n := range st.Nodes {
		go func() {
			if n.Name == primary {
				time.Sleep(later)
			}
			errs <- shutDown(ctx, st, n.Name)
		}()
	}
	for range st.Nodes {
		if err := <-errs; err != nil {
			return err
		}
	}
	if err := recovered(ctx, st, l); err != nil {
		return err
	}
	if err := load.Settle(ctx, l); err != nil {
		return err
	}
	now, err := st.Primary(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("all shut down, the primary %s %s after the others; %s is the primary after %.1f s, %d rows before, %d now\n",
		primary, ms(later), now, time.Since(began).Seconds(), before, l.Count())
	return nil
}
