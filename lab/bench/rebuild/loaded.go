package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"ha/internal/wait"
	"ha/lab/load"
	"ha/lab/stage"
)

// copying is a rebuild or backup that should not affect clients.
type copying struct {
	name string
	run  func(ctx context.Context) (time.Duration, error)
}

// loaded rebuilds a node and takes a backup under load, with a throttle.
func (b *bench) loaded(ctx context.Context) error {
	if b.throttle == "" {
		return nil
	}
	to, _, primary, err := b.roles(ctx)
	if err != nil {
		return err
	}
	rebuild := copying{"ha rebuild", func(ctx context.Context) (time.Duration, error) {
		return b.rebuild(ctx, to, primary, "--throttle", b.throttle)
	}}
	return errors.Join(b.measureImpact(ctx, rebuild), b.same(ctx, to, primary), b.measureImpact(ctx, copying{"ha backup", b.backup}))
}

// backup takes a backup and returns its duration.
func (b *bench) backup(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	out, err := exec.CommandContext(ctx, b.st.Binary,
		"backup", "--config", b.st.ClientConfig(), "--to", filepath.Join(b.st.Dir, "backups"), "--throttle", b.throttle).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("ha backup: %w: %s", err, bytes.TrimSpace(out))
	}
	return time.Since(began), nil
}

// measureImpact compares the clients' performance during c with that before and after it.
func (b *bench) measureImpact(ctx context.Context, c copying) error {
	l, err := load.Roam(ctx, b.st.Servers, b.writers, b.pace)
	if err != nil {
		return err
	}
	defer l.Stop()
	if err := wait.For(ctx, 5*time.Second); err != nil { // to warm up
		return err
	}
	began := time.Now()
	if err := wait.For(ctx, 20*time.Second); err != nil {
		return err
	}
	at := time.Now()
	took, err := c.run(ctx)
	if err != nil {
		return err
	}
	end := time.Now()
	if err := b.well(ctx); err != nil {
		return err
	}
	// The longest wait grows with the length of the observation, especially when three servers
	// share a disk.
	rested := time.Now()
	if err := wait.For(ctx, took); err != nil {
		return err
	}
	acks := l.Stop()
	before, during := rate(acks, began, at), rate(acks, at, end)
	gap, gapAt := load.LongestGap(acks, at, end)
	quiet := load.Gap(acks, rested, rested.Add(took))
	share := during / before
	fmt.Printf("under load (%d writers, %s between two rows), %s: %s %s; "+
		"longest time without an acknowledged row %d ms, %s after its start (%d ms in an equal period afterwards); %.0f rows/s, %.0f %% of the %.0f before\n",
		b.writers, b.pace, b.throttle, c.name, sec(took), gap.Milliseconds(), sec(gapAt.Sub(at)), quiet.Milliseconds(), during, 100*share, before)
	if gap > wantGap {
		b.st.Explain(at, gapAt.Add(-time.Second), gapAt.Add(gap+time.Second))
	}
	v, err := load.Check(ctx, b.st.Servers, acks, -1, time.Minute)
	if err != nil {
		return err
	}
	fmt.Println(v)
	switch {
	case !v.OK():
		return fmt.Errorf("rows were lost: %s", v)
	case quiet > wantGap:
		return stage.Missed("the machine is too busy for a result: %d ms without a row, even without %s", quiet.Milliseconds(), c.name)
	case gap > wantGap || share < wantShare:
		return stage.Missed("clients noticed %s: %d ms without a row (at most %d), %.0f %% of the rows (at least %.0f)",
			c.name, gap.Milliseconds(), wantGap.Milliseconds(), 100*share, 100*wantShare)
	}
	return nil
}

func rate(acks []load.Ack, from, to time.Time) float64 {
	n := 0
	for _, a := range acks {
		if a.At.After(from) && a.At.Before(to) {
			n++
		}
	}
	return float64(n) / to.Sub(from).Seconds()
}
