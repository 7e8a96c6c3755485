package load

import (
	"context"
	"fmt"
	"time"
)

// serveBound is how long an acknowledged row is waited for.
const serveBound = 30 * time.Second

// ErrNobody is that none came.
var ErrNobody = fmt.Errorf("no row is acknowledged for %s", serveBound)

// Takeover is one change of the primary as the writers saw it.
type Takeover struct {
	Gap   time.Duration // the longest time without an acknowledged row around it
	Began time.Duration // of the gap, since the strike
	Took  time.Duration // from the strike to the successor's first OK
	First Ack           // that OK
}

// Outage strikes the primary and waits for its successor.
func Outage(ctx context.Context, l *Load, old string, strike func() error) (Takeover, error) {
	var f Takeover
	at := time.Now()
	if err := strike(); err != nil {
		return f, err
	}
	wctx, cancel := context.WithTimeout(ctx, serveBound)
	defer cancel()
	var err error
	if f.First, err = l.AwaitOther(wctx, old, at); err != nil {
		if ctx.Err() == nil {
			err = fmt.Errorf("%w by another server than %s", ErrNobody, old)
		}
		return f, err
	}
	// What follows the first OK belongs to it: a successor that stops again.
	if err := Settle(ctx, l); err != nil {
		return f, err
	}
	gap, began := LongestGap(l.Acks(), at.Add(-100*time.Millisecond), f.First.At.Add(time.Second))
	f.Gap, f.Began, f.Took = gap, began.Sub(at), f.First.At.Sub(at)
	return f, nil
}

// Settle lets the writers run for a moment and sees that they get somewhere.
func Settle(ctx context.Context, l *Load) error {
	before := l.Count()
	deadline := time.After(serveBound)
	for pause := time.After(1500 * time.Millisecond); ; pause = time.After(100 * time.Millisecond) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return ErrNobody
		case <-pause:
		}
		if l.Count() > before+10 {
			return nil
		}
	}
}
