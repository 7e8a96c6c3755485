package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"ha/commands/sandbox"
	"ha/internal/wait"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/raftfsm"
)

// wantHostLoss is the most that clients may usually wait when the primary's host is lost.
const wantHostLoss = time.Second

// loseHosts measures failovers in which the primary's host vanishes. Its processes are suspended, so that their
// connections stay open and silent, as after a power failure.
func loseHosts(ctx context.Context, binary, base string, rounds int, pace time.Duration) error {
	st, err := stage.Up(ctx, binary, base)
	if err != nil {
		return err
	}
	defer st.Down()
	if err := load.CreateTable(ctx, st.Servers); err != nil {
		return err
	}
	l, err := load.Start(ctx, st.Servers, pace)
	if err != nil {
		return err
	}
	defer l.Stop()
	var gaps []time.Duration
	for round := 1; round <= rounds; round++ {
		gap, err := loseHost(ctx, st, l)
		if err != nil {
			return fmt.Errorf("lost host, round %d: %w", round, err)
		}
		fmt.Printf("%2d: the primary's host was lost, gap %s\n", round, ms(gap))
		gaps = append(gaps, gap)
	}
	v, err := load.Check(ctx, st.Servers, l.Stop(), -1, 30*time.Second)
	if err != nil {
		return err
	}
	report("ha, where the primary's host is lost", gaps)
	fmt.Println(v)
	if !v.OK() {
		return fmt.Errorf("rows were lost, or two servers acknowledged: %s", v)
	}
	if p50 := stage.Percentile(gaps, 50); p50 > wantHostLoss {
		return stage.Missed("too slow: a lost host costs %s, and the goal is at most %s", ms(p50), ms(wantHostLoss))
	}
	return nil
}

// loseHost returns the clients' gap, after the host has come back.
func loseHost(ctx context.Context, st *stage.Stage, l *load.Load) (time.Duration, error) {
	// For cool_down after a promotion, a silent host is given twice as long.
	if err := errors.Join(wait.For(ctx, raftfsm.DefaultPolicy().CoolDown), load.Settle(ctx, l)); err != nil {
		return 0, err
	}
	old, err := st.Primary(ctx)
	if err != nil {
		return 0, err
	}
	pids := slices.Concat(st.PIDs(old, sandbox.KillAgent), st.PIDs(old, sandbox.KillMysqld))
	f, err := load.Outage(ctx, l, old, func() (err error) {
		for _, pid := range pids {
			err = errors.Join(err, syscall.Kill(pid, syscall.SIGSTOP))
		}
		return err
	})
	if _, killErr := st.Kill(old, sandbox.KillHost); err != nil || killErr != nil {
		return 0, errors.Join(err, killErr)
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	if _, err := st.Start(ctx, old); err != nil {
		return 0, err
	}
	return f.Gap, recovered(ctx, st, l)
}
