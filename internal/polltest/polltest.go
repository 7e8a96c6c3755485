// Package polltest waits for a condition in tests, in the lab and in benchmarks. It is the only polling loop that they
// need: use [Eventually] or [Succeeds] in a test, and [Until] in a program. It also works in virtual time.
package polltest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Until calls try until it returns nil, and returns how long that took. It gives up when limit has passed or ctx
// ends, and its error then wraps try's last one. try is called at least once, and must not block for long.
func Until(ctx context.Context, limit time.Duration, try func() error) (time.Duration, error) {
	began := time.Now()
	for {
		called := time.Now()
		err := try()
		elapsed := time.Since(began)
		if err == nil {
			return elapsed, nil
		}
		if called.Sub(began) >= limit { // only an attempt that began after the limit is the last one
			return elapsed, fmt.Errorf("not within %s: %w", limit, err)
		}
		select {
		case <-time.After(min(pause(elapsed, time.Since(called)), limit-elapsed)):
		case <-ctx.Done():
			return time.Since(began), fmt.Errorf("%w: %w", context.Cause(ctx), err)
		}
	}
}

// pause returns the time between two attempts. It is a small part of the time that has elapsed, so that short waits
// are measured precisely, and at least as long as an attempt, so that a costly one leaves the processors to the servers.
func pause(elapsed, attempt time.Duration) time.Duration {
	return max(time.Millisecond, min(elapsed/50, 50*time.Millisecond), min(attempt, 200*time.Millisecond))
}

// Succeeds calls try until it returns nil, and returns how long that took. After limit it fails the test with what and
// try's last error, which should describe the state that it saw.
func Succeeds(t testing.TB, limit time.Duration, what string, try func() error) time.Duration {
	t.Helper()
	// The test's own context has ended when its cleanup functions run, and they wait too.
	took, err := Until(context.Background(), limit, try)
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	return took
}

var errFalse = errors.New("the condition is false")

// Eventually is like [Succeeds] for a condition that has no state to show.
func Eventually(t testing.TB, limit time.Duration, what string, ok func() bool) time.Duration {
	t.Helper()
	return Succeeds(t, limit, what, func() error {
		if ok() {
			return nil
		}
		return errFalse
	})
}

// Described turns a condition that also describes the state that it saw into an argument for [Succeeds] or [Until].
func Described(condition func() (ok bool, state string)) func() error {
	return func() error {
		if ok, state := condition(); !ok {
			return errors.New(state)
		}
		return nil
	}
}
