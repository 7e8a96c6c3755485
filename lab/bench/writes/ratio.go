package main

import (
	"fmt"
	"math"
)

// ratio is an estimate with its 90% confidence interval.
type ratio struct{ is, low, high float64 }

func (r ratio) String() string { return fmt.Sprintf("%.2f (%.2f to %.2f)", r.is, r.low, r.high) }

// student has the 95th percentiles of Student's t, from one degree of freedom. The last also serves for more.
var student = []float64{6.314, 2.920, 2.353, 2.132, 2.015, 1.943, 1.895, 1.860, 1.833, 1.812, 1.796, 1.782, 1.771, 1.761}

// pairedRatio returns the geometric mean of a[i]/b[i]. Pairing removes the drift between rounds, and unlike the
// bootstrap of stage.Compare, the interval is wide enough for a few rounds.
func pairedRatio(a, b []float64) ratio {
	n := float64(len(a))
	var mean, squares float64
	for i := range a {
		mean += math.Log(a[i]/b[i]) / n
	}
	for i := range a {
		off := math.Log(a[i]/b[i]) - mean
		squares += off * off
	}
	if len(a) < 2 || math.IsNaN(squares) { // or a round without commits
		return ratio{math.Exp(mean), 0, math.Inf(1)}
	}
	half := student[min(len(a)-1, len(student))-1] * math.Sqrt(squares/(n-1)/n)
	return ratio{math.Exp(mean), math.Exp(mean - half), math.Exp(mean + half)}
}
