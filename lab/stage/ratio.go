package stage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// Ratio is the ratio of two medians from the same run. Low and High are its 90% confidence interval.
type Ratio struct{ Is, Low, High float64 }

// resamples is the number of bootstrap samples.
const resamples = 2000

// Compare returns the ratio of a's median to b's.
func Compare[T ~int64 | ~float64](a, b []T) Ratio {
	if len(a) == 0 || len(b) == 0 {
		return Ratio{}
	}
	r := rand.New(rand.NewPCG(1, 2)) // fixed seed, for reproducible results
	again := func(all []T) T {
		out := make([]T, len(all))
		for i := range out {
			out[i] = all[r.IntN(len(all))]
		}
		return Median(out)
	}
	others := make([]float64, resamples)
	for i := range others {
		others[i] = float64(again(a)) / float64(again(b))
	}
	slices.Sort(others)
	return Ratio{float64(Median(a)) / float64(Median(b)), others[resamples/20], others[resamples-1-resamples/20]}
}

// AtMost returns an error if the ratio's whole confidence interval is above most.
func (r Ratio) AtMost(most float64, of string) error {
	if r.Low <= most {
		return nil
	}
	return Missed("too slow: %s times %s, and at most %.2f is promised", r, of, most)
}

// enough is the least number of measurements whose p95 is not their maximum.
const enough = 20

// Steady returns an error if the p95 exceeds most times the p50.
func Steady(d []time.Duration, most float64) error {
	p50, p95 := Percentile(d, 50), Percentile(d, 95)
	if r := float64(p95) / float64(p50); len(d) >= enough && r > most {
		return Missed("too uneven: p95 is %.2f times p50 (%d and %d ms), and at most %.1f is promised", r, p95.Milliseconds(), p50.Milliseconds(), most)
	}
	return nil
}

func (r Ratio) String() string {
	return fmt.Sprintf("%.2f (other runs: %.2f to %.2f)", r.Is, r.Low, r.High)
}

// Median returns the middle value, or the smaller of the two middle values.
func Median[T ~int64 | ~float64](all []T) T {
	return slices.Sorted(slices.Values(all))[(len(all)-1)/2]
}
