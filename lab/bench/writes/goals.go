package main

import (
	"fmt"

	"ha/lab/stage"
)

// The outcomes of a goal.
const (
	met     = "met"
	unclear = "unclear" // the interval includes the goal
	missed  = "missed"
)

type verdict struct{ outcome, text string }

// goal is a limit for ha's ratio to another column.
type goal struct {
	figure figure
	other  string
	ratio  float64
	atMost bool
}

// goalsFor returns the goals of a cell.
func goalsFor(c cell) []goal {
	switch {
	case c.workload == bulk:
		return []goal{{longest, byXenon, 2, true}}
	case c.disk == slowDisk && c.clients == 32 && (c.workload == insert || c.workload == sysbench):
		return []goal{{sustained, byGalera, 1.2, false}, {sustained, byGroup, 1, false}, {sustained, byXenon, 0.8, false}, {burst, byXenon, 0.8, false}}
	}
	return nil
}

func judge(c cell, found results) (verdicts []verdict) {
	for _, g := range goalsFor(c) {
		if found[g.other] == nil {
			continue
		}
		r := found.ratio(g.figure, g.other)
		bound, good, bad := "least", r.low >= g.ratio, r.high < g.ratio
		if g.atMost {
			bound = "most"
			good = r.high <= g.ratio
			bad = r.low > g.ratio
		}
		v := verdict{unclear, fmt.Sprintf("%s: %s is %s times that of %s; the goal is at %s %.1f", c, g.figure.name, r, g.other, bound, g.ratio)}
		if good {
			v.outcome = met
		} else if bad {
			v.outcome = missed
		}
		verdicts = append(verdicts, v)
	}
	return verdicts
}

// printVerdicts returns an error if a goal was missed.
func printVerdicts(verdicts []verdict) error {
	count := 0
	for _, v := range verdicts {
		fmt.Printf("%-8s %s\n", v.outcome, v.text)
		if v.outcome == missed {
			count++
		}
	}
	if count > 0 {
		return stage.Missed("missed %d of %d goals", count, len(verdicts))
	}
	return nil
}
