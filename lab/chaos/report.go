package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ha/lab/stage"
)

// outage is how long a step kept clients of the virtual IP waiting.
type outage struct {
	step step
	gap  time.Duration
}

// report summarizes the run on one cluster. err is the error that ended it, if any.
func (c *chaos) report(seed uint64, err error) string {
	verdict := "none lost; " + c.history.String()
	if c.heavy != nil {
		verdict += "; " + c.heavy.String()
	}
	if c.routed != nil {
		verdict += "; " + c.routed.String()
	}
	if err != nil {
		verdict = "**FAILED**: " + err.Error()
	}
	return fmt.Sprintf("\n## %s\n\nSeed %d: %d faults, %d rows acknowledged, %s\n\n%s", c.layout.name, seed, c.steps, c.rows, verdict, tables(c.outages))
}

// tables formats the outages by fault and by overlapping pair. A pair's outage counts for both faults.
func tables(all []outage) string {
	alone, together, pairs := map[string][]time.Duration{}, map[string][]time.Duration{}, map[string][]time.Duration{}
	names := map[string]bool{}
	for _, o := range all {
		names[o.step.first.name] = true
		if o.step.second == nil {
			alone[o.step.name()] = append(alone[o.step.name()], o.gap)
			continue
		}
		pairs[o.step.name()] = append(pairs[o.step.name()], o.gap)
		both := []string{o.step.first.name, o.step.second.name}
		for _, name := range slices.Compact(both) {
			names[name] = true
			together[name] = append(together[name], o.gap)
		}
	}
	var b strings.Builder
	b.WriteString("How long clients of the virtual IP waited:\n\n| fault | alone | p50 | max | with another | p50 | max |\n|---|---|---|---|---|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(names)) {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", name, cells(alone[name]), cells(together[name]))
	}
	if len(pairs) > 0 {
		b.WriteString("\n| faults that overlapped | times | p50 | max |\n|---|---|---|---|\n")
	}
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		fmt.Fprintf(&b, "| %s | %s |\n", name, cells(pairs[name]))
	}
	return b.String()
}

// cells formats the count, median and maximum.
func cells(gaps []time.Duration) string {
	if len(gaps) == 0 {
		return "0 | – | –"
	}
	return fmt.Sprintf("%d | %s | %s", len(gaps), stage.Percentile(gaps, 50).Round(time.Millisecond), slices.Max(gaps).Round(time.Millisecond))
}
