package binlog

import (
	"math/rand/v2"
	"testing"
	"time"
)

// However many jumps a log has, its summary stays small, covers each time, and hides no setback.
func TestRunsHideNothing(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 0))
		var times Times
		var all []TxHeader
		at := time.Unix(1e9, 0)
		for n := range 100 * (seed + 1) {
			at = at.Add(time.Duration(random.IntN(300)-100) * time.Second)
			all = append(all, TxHeader{UUID: "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa", Number: n + 1, At: at})
			times.Add(all[n])
		}
		runs := times.Runs()
		if len(runs) > maxRuns {
			t.Fatalf("seed %d: %d runs", seed, len(runs))
		}
		for i, h := range all {
			run := runs[0]
			hidden := !run.Mixed && !run.First.Equal(h.GTID()) && all[i-1].At.Sub(h.At) > OrdinaryDisorder(false)
			if hidden || h.At.Before(run.From) || h.At.After(run.To) {
				t.Fatalf("seed %d: %+v does not describe %+v", seed, run, h)
			}
			if run.Last.Equal(h.GTID()) {
				runs = runs[1:]
			}
		}
	}
}
