package observer

import (
	"context"
	"errors"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// ProbeEvery is how often the disk is probed.
	ProbeEvery = time.Second
	// busyProbeEvery is the longer interval between disk probes while mysqld is committing, because a probe delays
	// commits. Probes must continue even then, since their latency decides which replicas acknowledge.
	busyProbeEvery = 10 * time.Second
	// probeWhenStalled is how long a commit must wait before the disk is probed at once.
	probeWhenStalled = 50 * time.Millisecond
	// stalledProbeEvery limits those probes, because a slow server has such commits all the time.
	stalledProbeEvery = 500 * time.Millisecond
)

// RunDiskProbes periodically tests a write to mysqld's disk. It runs on its own, so a stalled disk delays no report.
func (o *Observer) RunDiskProbes(ctx context.Context) error {
	var executed gtid.Set
	var probed time.Duration
	for ctx.Err() == nil {
		requested := false
		select {
		case <-time.After(wait.About(ProbeEvery)):
		case <-o.probeNow:
			requested = true
		case <-ctx.Done():
			continue
		}
		if !o.sup.IsUp() { // the probe file would make an empty data directory look used
			continue
		}
		o.mu.Lock()
		wanted := requested || o.disk != nil || o.speed.suspect() || o.compareDisks
		busy := !wanted && !o.status.Executed.Equal(executed)
		executed = o.status.Executed
		o.mu.Unlock()
		if busy && o.clock.Boottime()-probed < busyProbeEvery && o.md.Monitor.SyncTime() > 0 {
			continue
		}
		probed = o.clock.Boottime()
		limited, cancel := context.WithTimeout(ctx, o.cfg.Slowdown.Stretch(ProbeEvery))
		err := o.md.Monitor.ProbeDisk(limited)
		cancel()
		problem := diskProblem(err)
		o.mu.Lock()
		ended := o.clock.Boottime()
		o.speed.add(ended, ended-probed)
		before := o.disk
		o.disk = problem
		o.probedAt = probed
		if before == nil {
			o.diskAt = ended
		}
		o.mu.Unlock()
		changed := (before == nil) != (problem == nil) || before != nil && before.Code != problem.Code
		if changed && problem != nil {
			o.log.Warn("mysqld's disk is unhealthy", "code", problem.Code, "err", err)
		} else if changed {
			o.log.Info("mysqld's disk is healthy again")
		}
		if changed || requested {
			o.Trigger()
		}
	}
	return ctx.Err()
}

// noticeStall asks for a probe if commits wait and none has completed since the last poll. The caller holds o.mu.
func (o *Observer) noticeStall(st *mysqlctl.Status, now time.Duration) {
	stalled := st.WaitingFor >= probeWhenStalled && st.Source.YesTx == o.status.Source.YesTx
	if stalled && now-o.stalledAt >= stalledProbeEvery {
		o.stalledAt = now
		wait.Signal(o.probeNow)
	}
}

func diskProblem(err error) *raftfsm.Problem {
	code := ""
	switch {
	case errors.Is(err, mysqlctl.ErrDiskFull):
		code = coded.CodeDiskFull
	case errors.Is(err, mysqlctl.ErrDiskReadOnly):
		code = coded.CodeReadOnlyFS
	case errors.Is(err, mysqlctl.ErrDiskHung):
		code = coded.CodeDiskStall
	case errors.Is(err, mysqlctl.ErrDiskWait):
		code = coded.CodeDiskWait
	case errors.Is(err, mysqlctl.ErrDataRemoved):
		code = coded.CodeDataRemoved
	default:
		return nil
	}
	return &raftfsm.Problem{Code: code, Text: err.Error()}
}
