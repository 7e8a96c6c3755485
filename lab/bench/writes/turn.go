package main

import (
	"context"
	"errors"
	"time"

	"ha/internal/wait"
	"ha/lab/stage"
)

// The groups of processes in a profile.
const (
	onPrimary = iota
	onReplicas
	onAgents
	roles
)

const (
	// turnTimeout is how much longer than planned a turn may take.
	turnTimeout = 3 * time.Minute
	// burstLength is the part of a turn that counts as a burst.
	burstLength = 3 * time.Second
)

// reading is the state of a column's counters.
type reading struct {
	at            time.Time
	committed     float64 // on the primary
	syncs         [roles]int64
	syncTime, cpu [roles]time.Duration
}

// sample is the result of one turn. Times are in milliseconds.
type sample struct {
	sustained, burst  float64 // commits per second
	lag               float64 // how long the slowest replica needed after the load had ended
	p50, p99, longest float64
	syncs, cpu        [roles]float64 // per commit
	syncTime          [roles]float64 // per sync
}

// turn runs a workload on the idle column, and ends when all its servers have executed it.
func (c *column) turn(ctx context.Context, d *disk, what cell, period time.Duration) (s sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, period+turnTimeout)
	defer cancel()
	if err := d.prepare(ctx, what.disk); err != nil {
		return s, err
	}
	defer d.set(noSync)
	defer d.override(c.unsynced, noSync)()
	if c.beside != nil {
		stop := startBeside(ctx, c.beside)
		defer func() { err = errors.Join(err, stop()) }()
	}
	first, err := c.read(ctx, d)
	if err != nil {
		return s, err
	}
	end, err := c.startLoad(ctx, what, period)
	if err != nil {
		return s, err
	}
	first.at = time.Now() // the clients have connected
	var burst reading
	var watchErr error
	if what.workload != dump {
		burst, watchErr = c.watch(ctx, d, min(burstLength, period), what.workload == bulk)
	}
	took, err := end()
	ended := time.Now()
	if err := errors.Join(err, watchErr, c.catchUp(ctx)); err != nil {
		return s, err
	}
	last, err := c.read(ctx, d)
	if err != nil {
		return s, err
	}
	s = between(first, burst, last)
	if what.workload == dump { // the columns count DDL in different ways
		s.sustained = dumpRows / last.at.Sub(first.at).Seconds()
		s.burst = dumpRows / ended.Sub(first.at).Seconds()
	}
	s.lag = ms(last.at.Sub(ended))
	s.p50, s.p99, s.longest = ms(stage.Percentile(took, 50)), ms(stage.Percentile(took, 99)), ms(stage.Percentile(took, 100))
	if c.name == byHA && (s.syncs[onAgents] == 0 || s.syncs[onPrimary] == 0) {
		return s, errors.New("no sync of the primary or of the agents was counted: commits stalled, or the syncs bypass the benchmark")
	}
	return s, c.checkAcknowledged(ctx)
}

// startBeside runs work until stop is called, which returns an error if work had ended before.
func startBeside(ctx context.Context, work func(context.Context) error) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		err := work(ctx)
		if ctx.Err() != nil {
			ended <- nil
			return
		}
		ended <- errors.Join(errors.New("the work beside the load has ended early"), err)
	}()
	return func() error {
		cancel()
		return <-ended
	}
}

// watch reads the counters of a running load after some time.
func (c *column) watch(ctx context.Context, d *disk, after time.Duration, withBulk bool) (reading, error) {
	until := time.Now().Add(after)
	if withBulk {
		if err := errors.Join(wait.For(ctx, after/3), c.insertBulk(ctx)); err != nil {
			return reading{}, err
		}
	}
	if err := wait.For(ctx, time.Until(until)); err != nil {
		return reading{}, err
	}
	return c.read(ctx, d)
}

func (c *column) read(ctx context.Context, d *disk) (r reading, err error) {
	committed, err := c.count(ctx, c.servers[0].db)
	if err != nil {
		return r, err
	}
	r.at, r.committed = time.Now(), float64(committed)
	for role, pids := range c.pids() {
		for _, pid := range pids {
			used, err := stage.UsedBy(pid)
			if err != nil {
				return r, err
			}
			count, took := d.syncs(pid)
			r.cpu[role] += used.CPU
			r.syncs[role] += count
			r.syncTime[role] += took
		}
	}
	return r, nil
}

// between returns the rates and costs of a turn. Its last reading is from when the slowest replica had caught up.
func between(first, burst, last reading) sample {
	commits := last.committed - first.committed
	s := sample{
		sustained: commits / last.at.Sub(first.at).Seconds(),
		burst:     (burst.committed - first.committed) / burst.at.Sub(first.at).Seconds(),
	}
	for role := range roles {
		syncs := float64(last.syncs[role] - first.syncs[role])
		s.syncs[role] = syncs / max(1, commits)
		s.cpu[role] = ms(last.cpu[role]-first.cpu[role]) / max(1, commits)
		s.syncTime[role] = ms(last.syncTime[role]-first.syncTime[role]) / max(1, syncs)
	}
	return s
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
