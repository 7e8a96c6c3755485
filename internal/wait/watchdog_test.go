package wait

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchdog(t *testing.T) {
	stalled := errors.New("stalled")
	for name, c := range map[string]struct {
		work func(*Watchdog)
		want time.Duration
	}{
		"armed": {func(w *Watchdog) {
			w.Arm()
			time.Sleep(30 * time.Second)
			_, _ = w.Reader(strings.NewReader("x")).Read(make([]byte, 1))
		}, 90 * time.Second},
		"observed": {func(w *Watchdog) {
			time.Sleep(time.Hour) // a phase without reports
			w.Observe(true)
			for Sleep(w.ctx, 25*time.Second) {
				w.Observe(false)
			}
		}, time.Hour + 75*time.Second},
		"polled": {func(w *Watchdog) {
			calls := 0
			w.Poll(10*time.Second, func() bool { calls++; return calls == 5 })
		}, 110 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, w := NewWatchdog(t.Context(), time.Minute, stalled)
			go c.work(w)
			<-ctx.Done()
			if err := w.Because(ctx.Err()); time.Since(began) != c.want || !errors.Is(err, stalled) || errors.Is(err, context.Canceled) {
				t.Errorf("%s: after %s: %v", name, time.Since(began), err)
			}
		})
	}
}
