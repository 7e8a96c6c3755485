package main

import (
	"fmt"
	"strings"

	"ha/lab/stage"
)

// results has the samples of one cell, by column and round.
type results map[string][]sample

func (r results) values(column string, of func(sample) float64) (all []float64) {
	for _, s := range r[column] {
		all = append(all, of(s))
	}
	return all
}

// figure is a number by which the columns are compared.
type figure struct {
	name string
	of   func(sample) float64
}

var (
	sustained = figure{"the sustained rate", func(s sample) float64 { return s.sustained }}
	burst     = figure{"the rate of a burst", func(s sample) float64 { return s.burst }}
	longest   = figure{"the longest commit", func(s sample) float64 { return s.longest }}
)

// ratio compares ha with another column.
func (r results) ratio(f figure, other string) ratio {
	return pairedRatio(r.values(byHA, f.of), r.values(other, f.of))
}

// print prints the medians of each column, and ha's ratios to it.
func (r results) print(c cell) {
	fmt.Printf("\n%s (times in ms; a/b/c is primary/both replicas/all agents)\n", c)
	fmt.Printf("  %-16s %9s %6s %6s %6s %6s %6s  %-15s %-15s %-15s %-20s %s\n", "", "sustained", "burst", "lag", "p50", "p99", "max",
		"syncs/commit", "time/sync", "CPU/commit", "ha to it, sustained", "burst")
	for _, k := range kinds {
		if r[k.name] == nil {
			continue
		}
		median := func(of func(sample) float64) float64 { return stage.Median(r.values(k.name, of)) }
		byRole := func(of func(sample) [roles]float64) string {
			one := func(role int) float64 { return median(func(s sample) float64 { return of(s)[role] }) }
			return fmt.Sprintf("%.2f/%.2f/%.2f", one(onPrimary), one(onReplicas), one(onAgents))
		}
		fmt.Printf("  %-16s %9.0f %6.0f %6.0f %6.1f %6.1f %6.0f  %-15s %-15s %-15s", k.name,
			median(sustained.of), median(burst.of),
			median(func(s sample) float64 { return s.lag }),
			median(func(s sample) float64 { return s.p50 }),
			median(func(s sample) float64 { return s.p99 }),
			median(longest.of),
			byRole(func(s sample) [roles]float64 { return s.syncs }),
			byRole(func(s sample) [roles]float64 { return s.syncTime }),
			byRole(func(s sample) [roles]float64 { return s.cpu }))
		if k.name != byHA {
			fmt.Printf(" %-20s %s", r.ratio(sustained, k.name), r.ratio(burst, k.name))
		}
		if strings.HasPrefix(k.name, byXenon+"+") && r[byXenon] != nil {
			fmt.Printf("; sustained to xenon %s", pairedRatio(r.values(k.name, sustained.of), r.values(byXenon, sustained.of)))
		}
		fmt.Println()
	}
}
