package node

import (
	"context"
	"errors"
	"time"

	"ha/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// probeEvery is how often the disk is tried.
	probeEvery = time.Second
	// busyProbeEvery is the same while transactions come. mysqld has just synced the disk then, and commits
	// would wait for the probe. But who acknowledges goes by how long probes take.
	busyProbeEvery = 10 * time.Second
)

// syncTimer is a server that finds out by its probes how long a sync takes.
type syncTimer interface {
	SyncTime() time.Duration // 0: it needs more of them
}

// syncTimed says that no more probes are needed for that.
func (n *Node) syncTimed() bool {
	t, ok := As[syncTimer](n.md)
	return !ok || t.SyncTime() > 0
}

// keepProbing tries the disk. A disk that hangs holds up nothing but this.
func (n *Node) keepProbing(ctx context.Context) error {
	var executed gtid.Set
	var probed time.Duration
	for wait.Idle(ctx, probeEvery) == nil {
		if !n.isUp() { // the probe's file would make an empty directory a used one
			continue
		}
		n.obs.mu.Lock()
		busy := n.obs.disk == nil && !n.obs.status.Executed.Equal(executed)
		executed = n.obs.status.Executed
		n.obs.mu.Unlock()
		if busy && n.clock.Boottime()-probed < busyProbeEvery && n.syncTimed() {
			continue
		}
		probed = n.clock.Boottime()
		limited, cancel := context.WithTimeout(ctx, probeEvery)
		err := n.md.ProbeDisk(limited)
		cancel()
		problem := diskProblem(err)
		n.obs.mu.Lock()
		before := n.obs.disk
		n.obs.disk = problem
		if before == nil {
			n.obs.diskAt = n.clock.Boottime()
		}
		n.obs.mu.Unlock()
		if (before == nil) != (problem == nil) || before != nil && before.Code != problem.Code {
			if problem != nil {
				n.log.Warn("disk of mysqld is not well", "code", problem.Code, "err", err)
			} else {
				n.log.Info("disk of mysqld works again")
			}
			n.Trigger()
		}
	}
	return ctx.Err()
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
