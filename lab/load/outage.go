package load

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"ha/internal/polltest"
	"ha/internal/wait"
)

// ackTimeout is how long to wait for an acknowledged row.
const ackTimeout = 30 * time.Second

// ErrNoAck means that no server acknowledged a row in time.
var ErrNoAck = fmt.Errorf("no row is acknowledged for %s", ackTimeout)

// Takeover is one change of the primary as the writers saw it.
type Takeover struct {
	Gap   time.Duration // the longest time without an acknowledged row around it
	Began time.Duration // from the fault to the start of the gap
	Took  time.Duration // from the fault to the successor's first OK
	First Ack           // that OK
}

// Outage injects a fault into the primary and waits for its successor.
func Outage(ctx context.Context, l *Load, old string, strike func() error) (Takeover, error) {
	var f Takeover
	at := time.Now()
	if err := strike(); err != nil {
		return f, err
	}
	wctx, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()
	var err error
	f.First, err = l.AwaitOther(wctx, old, at)
	if err != nil {
		if ctx.Err() == nil {
			err = fmt.Errorf("%w by another server than %s", ErrNoAck, old)
		}
		return f, err
	}
	// Include the time after the first OK, in case the successor stalls again.
	if err := Settle(ctx, l); err != nil {
		return f, err
	}
	gap, began := LongestGap(l.Acks(), at.Add(-100*time.Millisecond), f.First.At.Add(time.Second))
	f.Gap, f.Began, f.Took = gap, began.Sub(at), f.First.At.Sub(at)
	return f, nil
}

// Settle lets the writers run briefly and checks that they make progress.
func Settle(ctx context.Context, l *Load) error {
	const briefly = 1500 * time.Millisecond
	before := l.Count()
	if err := wait.For(ctx, briefly); err != nil {
		return err
	}
	_, err := polltest.Until(ctx, ackTimeout-briefly, func() error {
		if l.Count() > before+10 {
			return nil
		}
		return cmp.Or(ctx.Err(), ErrNoAck)
	})
	return err
}
