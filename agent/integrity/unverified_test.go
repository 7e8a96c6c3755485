package integrity

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOperatorsComparisonEndsThePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sums atomic.Int64
		pause := func() time.Duration {
			began := time.Now()
			if err := awaitRetry(t.Context(), retryAfterDifference, sums.Load); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		if took := pause(); took < retryAfterDifference/2 {
			t.Errorf("without a comparison, the pause took only %s", took)
		}
		const comparison = 30 * time.Second
		go func() {
			for range comparison / time.Second {
				time.Sleep(time.Second)
				sums.Add(1)
			}
		}()
		if took := pause(); took < comparison || took > comparison+4*verifyEvery {
			t.Errorf("with a comparison of %s, the pause took %s", comparison, took)
		}
	})
}
