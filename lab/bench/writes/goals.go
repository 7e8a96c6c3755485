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

// goalFor returns the goal for ha's ratio to another column, or 0 if there is none. It is a maximum for a bulk
// insert, and otherwise a minimum.
func goalFor(c cell, other string) float64 {
	switch {
	case c.workload == bulk:
		if other == bySemisync && c.clients == 16 {
			return 2
		}
	case other == bySemisync && c.disk == slowDisk && (c.clients == 16 || c.clients == 64):
		return 0.9
	case other == byGroup && c.clients == 16:
		return 1.2
	}
	return 0
}

func judge(c cell, found results) (verdicts []verdict) {
	for _, other := range columnNames {
		goal := goalFor(c, other)
		if goal == 0 || found[other] == nil {
			continue
		}
		r := found.ratio(c, other)
		bound, good, bad := "least", r.low >= goal, r.high < goal
		if c.workload == bulk {
			bound, good, bad = "most", r.high <= goal, r.low > goal
		}
		v := verdict{unclear, fmt.Sprintf("%s: %s is %s times that of %s; the goal is at %s %.1f", c, c.figureName(), r, other, bound, goal)}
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
