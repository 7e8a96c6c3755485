package main

import (
	"fmt"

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

// ratio compares ha with another column.
func (r results) ratio(c cell, other string) ratio {
	return pairedRatio(r.values(byHA, c.figure), r.values(other, c.figure))
}

// figure returns the number by which the columns are compared.
func (c cell) figure(s sample) float64 {
	if c.workload == bulk {
		return s.longest
	}
	return s.applied
}

func (c cell) figureName() string {
	if c.workload == bulk {
		return "longest commit"
	}
	return "applied/s"
}

// print prints the medians of each column, and the ratios.
func (r results) print(c cell) {
	if len(r) == 0 {
		return
	}
	fmt.Printf("\n%s (times in ms; a/b/c is primary/both replicas/all agents)\n", c)
	fmt.Printf("  %-9s %9s %9s %6s %6s %6s %6s  %-16s %-16s %s\n", "", "applied/s", "primary/s", "lag", "p50", "p99", "max", "syncs/commit", "time/sync", "CPU/commit")
	var ratios string
	for _, name := range columnNames {
		if r[name] == nil {
			continue
		}
		median := func(of func(sample) float64) float64 { return stage.Median(r.values(name, of)) }
		byRole := func(of func(sample) [roles]float64) string {
			one := func(role int) float64 { return median(func(s sample) float64 { return of(s)[role] }) }
			return fmt.Sprintf("%.2f/%.2f/%.2f", one(onPrimary), one(onReplicas), one(onAgents))
		}
		fmt.Printf("  %-9s %9.0f %9.0f %6.0f %6.1f %6.1f %6.0f  %-16s %-16s %s\n", name,
			median(func(s sample) float64 { return s.applied }),
			median(func(s sample) float64 { return s.committed }),
			median(func(s sample) float64 { return s.lag }),
			median(func(s sample) float64 { return s.p50 }),
			median(func(s sample) float64 { return s.p99 }),
			median(func(s sample) float64 { return s.longest }),
			byRole(func(s sample) [roles]float64 { return s.syncs }),
			byRole(func(s sample) [roles]float64 { return s.syncTime }),
			byRole(func(s sample) [roles]float64 { return s.cpu }))
		if name != byHA {
			ratios += fmt.Sprintf("  %s, ha to %s: %s, from %.0f and %.0f\n", c.figureName(), name, r.ratio(c, name), r.values(byHA, c.figure), r.values(name, c.figure))
		}
	}
	fmt.Print(ratios)
}
