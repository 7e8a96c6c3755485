package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"ha/internal/wait"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/gtid"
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
	// margin keeps the last reading ahead of the end of the load.
	margin = 100 * time.Millisecond
)

// reading is the state of a column's counters.
type reading struct {
	at                 time.Time
	committed, applied float64 // on the primary, and on the slowest replica
	syncs              [roles]int64
	syncTime, cpu      [roles]time.Duration
}

// sample is the result of one turn. Times are in milliseconds.
type sample struct {
	committed, applied float64 // per second
	lag                float64 // transactions, at the end
	p50, p99, longest  float64
	syncs, cpu         [roles]float64 // per commit
	syncTime           [roles]float64 // per sync
}

// turn runs a workload on the column, and leaves it idle.
func (c *column) turn(ctx context.Context, d *disk, what cell, period time.Duration) (s sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, period+turnTimeout)
	defer cancel()
	if err := d.prepare(ctx, what.disk); err != nil {
		return s, err
	}
	warm := period / 4
	var end finish
	if what.workload == sysbench {
		end, err = c.startSysbench(ctx, what.clients, period)
	} else {
		end, err = c.startInserts(ctx, what.clients, warm)
	}
	if err != nil {
		return s, err
	}
	s, watchErr := c.watch(ctx, d, warm, period-margin, what.workload == bulk)
	took, err := end()
	if err := errors.Join(err, watchErr); err != nil {
		return s, err
	}
	if c.name == byHA && s.syncs[onAgents] == 0 || s.syncs[onPrimary] == 0 {
		return s, errors.New("no sync of the primary or of the agents was counted: commits stalled, or the syncs bypass the benchmark")
	}
	s.p50, s.p99, s.longest = ms(stage.Percentile(took, 50)), ms(stage.Percentile(took, 99)), ms(stage.Percentile(took, 100))
	d.set(noSync)
	return s, errors.Join(c.checkAcknowledged(ctx), c.catchUp(ctx))
}

// watch measures a running load between two times, both counted from now.
func (c *column) watch(ctx context.Context, d *disk, from, to time.Duration, withBulk bool) (sample, error) {
	until := time.Now().Add(to)
	if err := wait.For(ctx, from); err != nil {
		return sample{}, err
	}
	before, err := c.read(ctx, d)
	if err == nil && withBulk {
		err = c.insertBulk(ctx)
	}
	if err := errors.Join(err, wait.For(ctx, time.Until(until))); err != nil {
		return sample{}, err
	}
	after, err := c.read(ctx, d)
	return between(before, after), err
}

func (c *column) read(ctx context.Context, d *disk) (r reading, err error) {
	counts := make([]float64, len(c.servers))
	pids := [roles][]int{onAgents: c.agents}
	for i, s := range slices.Backward(c.servers) {
		if i == 0 {
			r.at = time.Now() // just after the replicas' answers
		}
		set, err := load.Executed(ctx, s.db)
		if err != nil {
			return r, err
		}
		role := min(i, onReplicas)
		counts[i], pids[role] = float64(transactions(set)), append(pids[role], s.pid)
	}
	r.committed, r.applied = counts[0], slices.Min(counts[1:])
	for role := range roles {
		for _, pid := range pids[role] {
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

// transactions returns how many transactions a server of either flavor has executed.
func transactions(executed gtid.Set) (n uint64) {
	for _, last := range executed.Latest() {
		n += last.Number
	}
	if n == 0 {
		return executed.Count()
	}
	return n
}

// between returns the rates and costs between two readings. The replicas' costs are per applied commit.
func between(a, b reading) sample {
	seconds := b.at.Sub(a.at).Seconds()
	committed, applied := b.committed-a.committed, b.applied-a.applied
	s := sample{committed: committed / seconds, applied: applied / seconds, lag: max(0, b.committed-b.applied)}
	for role, commits := range [roles]float64{onPrimary: committed, onReplicas: applied, onAgents: committed} {
		syncs := float64(b.syncs[role] - a.syncs[role])
		s.syncs[role] = syncs / max(1, commits)
		s.cpu[role] = ms(b.cpu[role]-a.cpu[role]) / max(1, commits)
		s.syncTime[role] = ms(b.syncTime[role]-a.syncTime[role]) / max(1, syncs)
	}
	return s
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
