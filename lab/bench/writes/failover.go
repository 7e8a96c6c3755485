package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ha/commands/sandbox"
	"ha/internal/wait"
	"ha/lab/load"
	"ha/lab/stage"
)

const (
	failoverClients = 64
	// maxGap is the goal for the slowest failover.
	maxGap = time.Second
)

// measureFailovers kills the primary's mysqld at full load, and then checks that no acknowledged row is lost.
func measureFailovers(ctx context.Context, p plan, d *disk, st *stage.Stage) (verdicts []verdict, err error) {
	if err := load.CreateTable(ctx, st.Servers); err != nil {
		return nil, err
	}
	var acks []load.Ack
	for _, delay := range p.disks {
		c := cell{delay, failover, failoverClients}
		fmt.Printf("\n%s\n", c)
		var gaps []time.Duration
		for range p.kills {
			if err := d.prepare(ctx, delay); err != nil {
				return verdicts, err
			}
			gap, more, err := killAtFullLoad(ctx, st, p.killAfter)
			if err != nil {
				return verdicts, fmt.Errorf("%s: %w", c, err)
			}
			gaps, acks = append(gaps, gap), append(acks, more...)
			d.set(noSync)
			if err := checkRows(ctx, st, acks); err != nil {
				return verdicts, fmt.Errorf("%s: %w", c, err)
			}
		}
		v := verdict{met, fmt.Sprintf("%s: gap p50 %.0f ms, max %.0f ms of %d, no row lost; the goal is at most %s",
			c, ms(stage.Median(gaps)), ms(slices.Max(gaps)), len(gaps), maxGap)}
		if slices.Max(gaps) > maxGap {
			v.outcome = missed
		}
		verdicts = append(verdicts, v)
	}
	return verdicts, nil
}

func killAtFullLoad(ctx context.Context, st *stage.Stage, after time.Duration) (time.Duration, []load.Ack, error) {
	old, err := st.Primary(ctx)
	if err != nil {
		return 0, nil, err
	}
	l, err := load.Roam(ctx, st.Servers, failoverClients, 0)
	if err != nil {
		return 0, nil, err
	}
	defer l.Stop()
	if err := wait.For(ctx, after); err != nil {
		return 0, nil, err
	}
	rate := float64(l.Count()) / after.Seconds()
	f, err := load.Outage(ctx, l, old, func() error { _, err := st.Kill(old, sandbox.KillMysqld); return err })
	if err != nil {
		return 0, nil, err
	}
	fmt.Printf("  %s killed at %.0f rows/s: gap %.0f ms, first row from %s after %.0f ms\n", old, rate, ms(f.Gap), f.First.Server, ms(f.Took))
	var steps stage.Timeline
	if f.Gap > maxGap && steps.Note(ctx, st) == nil {
		fmt.Print(&steps)
	}
	return f.Gap, l.Stop(), nil
}

// checkRows waits until the killed server is back and every server has all acknowledged rows.
func checkRows(ctx context.Context, st *stage.Stage, acks []load.Ack) error {
	if _, err := st.HealthyPrimary(ctx); err != nil {
		return err
	}
	v, err := load.Check(ctx, st.Servers, acks, -1, time.Minute)
	if err == nil && !v.OK() {
		err = errors.New("rows were lost, or two servers acknowledged: " + v.String())
	}
	return err
}
