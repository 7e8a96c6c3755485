package polltest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

var errNotYet = errors.New("not yet")

func TestUntilMeasuresTheWait(t *testing.T) {
	for _, wait := range []time.Duration{0, 100 * time.Millisecond, 3 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			ready := time.Now().Add(wait)
			took := Eventually(t, time.Minute, "the time has come", func() bool { return !time.Now().Before(ready) })
			if took < wait || took > wait+wait/50 {
				t.Errorf("a wait of %s was measured as %s", wait, took)
			}
		})
	}
}

func TestUntilGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		never := func() error { return errNotYet }
		if took, err := Until(t.Context(), time.Second, never); took != time.Second || !errors.Is(err, errNotYet) {
			t.Errorf("at the limit: %v after %s", err, took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if took, err := Until(ctx, time.Hour, never); took != time.Second || !errors.Is(err, errNotYet) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("at the end of the context: %v after %s", err, took)
		}
	})
}

// failure records the message with which a test would have ended.
type failure struct {
	testing.TB
	message string
}

func (f *failure) Fatalf(format string, args ...any) { f.message = fmt.Sprintf(format, args...) }

func TestSucceedsShowsTheLastState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &failure{TB: t}
		Succeeds(f, time.Second, "a primary", Described(func() (bool, string) { return false, "all are replicas" }))
		if want := "a primary: not within 1s: all are replicas"; f.message != want {
			t.Errorf("got %q, want %q", f.message, want)
		}
	})
}
