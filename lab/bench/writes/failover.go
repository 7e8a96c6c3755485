package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ha/commands/sandbox"
	"ha/internal/wait"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/raftfsm"
)

const (
	failoverClients = 32
	// slowReplicas is how many times longer the replicas' syncs take in every other failover. That overloads the
	// appliers even where they would keep up.
	slowReplicas = 10
	// maxSpread is the goal for the ratio of the 99th percentile to the median of the commit times.
	maxSpread = 4
)

var takeoverLimit = new(raftfsm.DefaultPolicy()).TakeoverLimit()

// overload is the result of a failover at full load.
type overload struct {
	gap    time.Duration
	spread float64
	acks   []load.Ack
}

// measureFailovers kills the primary's mysqld at full load, and then checks that no acknowledged row is lost.
func measureFailovers(ctx context.Context, p plan, d *disk, st *stage.Stage) (verdicts []verdict, err error) {
	if err := load.CreateTable(ctx, st.Servers); err != nil {
		return nil, err
	}
	var acks []load.Ack
	for _, delay := range p.disks {
		c := cell{delay, failover, failoverClients}
		fmt.Printf("\n%s\n", c)
		var gap time.Duration
		var spread float64
		for i := range 2 * p.kills {
			if err := d.prepare(ctx, delay); err != nil {
				return verdicts, err
			}
			onReplicas := delay
			if i%2 == 1 {
				onReplicas = slowReplicas * max(delay, slowDisk)
			}
			o, err := killAtFullLoad(ctx, st, d, onReplicas, p.killAfter)
			if err != nil {
				return verdicts, fmt.Errorf("%s: %w", c, err)
			}
			gap, spread = max(gap, o.gap), max(spread, o.spread)
			acks = append(acks, o.acks...)
			d.set(noSync)
			if err := checkRows(ctx, st, acks); err != nil {
				return verdicts, fmt.Errorf("%s: %w", c, err)
			}
		}
		verdicts = append(verdicts,
			verdictOf(gap <= takeoverLimit,
				"%s: the longest of %d took %.0f ms, and no row was lost; the goal is at most %s", c, 2*p.kills, ms(gap), takeoverLimit),
			verdictOf(spread <= maxSpread, "%s: p99 was up to %.1f times the median; the goal is at most %d", c, spread, maxSpread))
	}
	return verdicts, nil
}

func verdictOf(good bool, format string, args ...any) verdict {
	if good {
		return verdict{met, fmt.Sprintf(format, args...)}
	}
	return verdict{missed, fmt.Sprintf(format, args...)}
}

func killAtFullLoad(ctx context.Context, st *stage.Stage, d *disk, onReplicas, after time.Duration) (o overload, err error) {
	old, err := st.Primary(ctx)
	if err != nil {
		return o, err
	}
	for _, n := range st.Nodes {
		if n.Name != old {
			defer d.override(st.PIDs(n.Name, sandbox.KillMysqld), onReplicas)()
		}
	}
	l, err := load.Roam(ctx, st.Servers, failoverClients, 0)
	if err != nil {
		return o, err
	}
	defer l.Stop()
	if err := wait.For(ctx, after); err != nil {
		return o, err
	}
	took := commitTimes(l.Acks(), time.Now().Add(-after/2))
	p50, p99 := stage.Percentile(took, 50), stage.Percentile(took, 99)
	f, err := load.Outage(ctx, l, old, func() error { _, err := st.Kill(old, sandbox.KillMysqld); return err })
	var steps stage.Timeline
	if (err != nil || f.Gap > takeoverLimit) && steps.Note(ctx, st) == nil {
		fmt.Print(&steps)
	}
	if err != nil {
		return o, err
	}
	fmt.Printf("  replicas with %s: %.0f rows/s, p50 %.1f ms, p99 %.1f ms; %s killed: gap %.0f ms, first row from %s after %.0f ms\n",
		diskName(onReplicas), float64(len(took))/(after/2).Seconds(), ms(p50), ms(p99), old, ms(f.Gap), f.First.Server, ms(f.Took))
	return overload{f.Gap, float64(p99) / float64(p50), l.Stop()}, nil
}

// commitTimes returns how long the rows took that were sent after a time.
func commitTimes(acks []load.Ack, after time.Time) (took []time.Duration) {
	for _, a := range acks {
		if a.Sent.After(after) {
			took = append(took, a.At.Sub(a.Sent))
		}
	}
	return took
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
