package wait

import (
	"testing"
	"testing/synctest"
	"time"
)

// Waits of any length and start time end on the same beats, close to the requested duration.
func TestIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(Next())
		first := time.Now()
		for _, d := range []time.Duration{600 * time.Millisecond, time.Second, 10 * time.Second} {
			for _, late := range []time.Duration{0, time.Microsecond, 70 * time.Millisecond, 130 * time.Millisecond, 199 * time.Millisecond} {
				time.Sleep(late)
				from := time.Now()
				if err := Idle(t.Context(), d); err != nil {
					t.Fatal(err)
				}
				if past := time.Since(first) % Beat; past != 0 {
					t.Errorf("a wait for %s ends %s after a beat", d, past)
				}
				if off := time.Since(from) - d; off.Abs() > Beat/2 {
					t.Errorf("a wait for %s takes %s more", d, off)
				}
			}
		}
		for _, d := range []time.Duration{0, Beat / 2, Beat, Beat * 5 / 2} {
			if got := Within(d); got != d-d%Beat {
				t.Errorf("the last beat in %s is in %s", d, got)
			}
		}
		time.Sleep(time.Millisecond)
		Align() // the next beat is settle late
		if got := Next(); got != settle+Beat {
			t.Errorf("right before a beat the next one is said to be in %s", got)
		}
		time.Sleep(Next())
		from := time.Now()
		time.Sleep(Next())
		if took := time.Since(from); took != Beat {
			t.Errorf("the next beat is %s after the last", took)
		}
	})
}
