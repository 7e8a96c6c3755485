package main

import (
	"context"
	"fmt"
	"math"
	"time"

	"ha/api"
	"ha/raftfsm"
)

const (
	// catchUpStep is the time within which the replicas' backlog must shrink.
	catchUpStep = 30 * time.Second
	// catchUpSteps limits how often the wait for a recovery is extended.
	catchUpSteps = 8
)

// awaitRecovery waits for healthyTimeout, and longer while replicas are catching up. After a full disk, mysqld pauses
// for a minute, and the time to apply that backlog under load depends on the machine.
func awaitRecovery(ctx context.Context, awaitHealthy func(context.Context, time.Duration) (api.Status, error)) error {
	st, err := awaitHealthy(ctx, healthyTimeout)
	before := uint64(math.MaxUint64)
	for range catchUpSteps {
		left := backlog(st)
		if err == nil || left < raftfsm.NegligibleBacklog || left >= before {
			break
		}
		fmt.Printf("    waiting for the replicas to apply %d transactions\n", left)
		before = left
		st, err = awaitHealthy(ctx, catchUpStep)
	}
	return err
}

// backlog returns how many transactions the replicas have yet to apply, in total.
func backlog(st api.Status) (total uint64) {
	for _, n := range st.Nodes {
		if n.Missing != nil {
			total += *n.Missing
		}
	}
	return total
}
