package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"ha/lab/stage"
)

// turnTimeout limits one turn: building ha, starting a cluster, a failover and the recovery from it.
const turnTimeout = 15 * time.Minute

// awaitTurn waits until the other side passes the turn (true) or ends (false).
func awaitTurn(ctx context.Context, turn <-chan struct{}, timeout time.Duration) (bool, error) {
	select {
	case _, passed := <-turn:
		return passed, nil
	case <-ctx.Done():
		return false, ctx.Err()
	case <-time.After(timeout):
		return false, fmt.Errorf("the other cluster has not finished its turn within %s", timeout)
	}
}

// compareBuilds measures two builds of ha, each with its defaults. Their clusters take turns, so
// that whatever else the machine does slows both.
func compareBuilds(ctx context.Context, binary, other, base string, rounds int, pace time.Duration, most float64) error {
	first, err := netip.ParseAddr(base)
	if err != nil || !first.Is4() {
		return fmt.Errorf("-base-address %q is not an IPv4 address", base)
	}
	second := first.As4()
	second[2]++

	// A side that fails ends the other one, which may be stuck in its turn.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// Each side closes its channel when it ends, so that the other one goes on alone.
	ourTurn, theirTurn := make(chan struct{}, rounds), make(chan struct{}, rounds)
	pass := func(to chan<- struct{}, back <-chan struct{}) func(context.Context, int) error {
		return func(ctx context.Context, _ int) error {
			to <- struct{}{}
			_, err := awaitTurn(ctx, back, turnTimeout)
			return err
		}
	}
	var theirs []time.Duration
	ended := make(chan error, 1)
	go func() {
		defer close(ourTurn)
		begun, err := awaitTurn(ctx, theirTurn, turnTimeout)
		if begun {
			theirs, _, err = measure(ctx, other, netip.AddrFrom4(second).String(), rounds, size{}, pace, pass(ourTurn, theirTurn))
		}
		if err != nil {
			cancel()
		}
		ended <- err
	}()
	ours, verdict, err := measure(ctx, binary, base, rounds, size{}, pace, pass(theirTurn, ourTurn))
	if err != nil {
		cancel()
	}
	close(theirTurn)
	if err := errors.Join(err, <-ended); err != nil {
		return err
	}
	report("ha", ours)
	fmt.Println(verdict)
	report(other, theirs)
	ratio := stage.Compare(ours, theirs)
	fmt.Printf("ratio of p50: %s\n", ratio)
	return ratio.AtMost(most, "the other build's p50")
}
