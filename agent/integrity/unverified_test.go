package integrity

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ha/api"
)

func TestOperatorsComparisonEndsThePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sums atomic.Int64
		pause := func() time.Duration {
			began := time.Now()
			if err := awaitRetry(t.Context(), retryAfterDifference, sums.Load, func() question { return question{} }); err != nil {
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

func TestRebuildOrFailoverEndsThePause(t *testing.T) {
	for name, next := range map[string]question{"rebuild": {markedAt: 1}, "failover": {primary: "b"}} {
		synctest.Test(t, func(t *testing.T) {
			changes := time.Now().Add(10 * time.Second)
			current := func() question {
				if time.Now().Before(changes) {
					return question{}
				}
				return next
			}
			if err := awaitRetry(t.Context(), retryAfterDifference, func() int64 { return 0 }, current); err != nil {
				t.Fatal(err)
			}
			if late := time.Since(changes); late < 0 || late > 2*verifyEvery {
				t.Errorf("the pause ended %s after the %s", late, name)
			}
		})
	}
}

func TestEqualToSource(t *testing.T) {
	whole, both := api.AskVerify{Outside: true}, []string{"n1", "n2"}
	for name, c := range map[string]struct {
		ask    api.AskVerify
		result api.VerifyResult
		want   bool
	}{
		"another node differs": {whole, api.VerifyResult{Nodes: both, Differences: []api.Difference{{Node: "n2"}}}, true},
		"it differs":           {whole, api.VerifyResult{Nodes: both, Differences: []api.Difference{{Node: "n1"}}}, false},
		"a table is left open": {whole, api.VerifyResult{Nodes: both, Open: []api.Difference{{Node: "n1"}}}, false},
		"it was the reference": {whole, api.VerifyResult{Nodes: []string{"n2"}}, false},
		"one table":            {api.AskVerify{Outside: true, Tables: []string{"a.b"}}, api.VerifyResult{Nodes: both}, false},
	} {
		if got := equalToSource("n1", c.ask, c.result); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
