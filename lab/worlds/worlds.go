// Package worlds checks the guarantees on servers with realistic settings. It packs a table of
// settings into the my.cnf of small clusters (worlds) and runs each through every operation
// (journey) in a seeded order under load. A failure is reduced to the settings that cause it.
// Start with [Run]; table.go has the settings.
package worlds

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"ha/lab/stage"
)

// Setting is one aspect of a site's server configuration.
type Setting struct {
	Cnf string // lines of my.cnf, below [mysqld]
	SQL string // statements run on the primary, and replicated
	On  string // statements run on each server, and not replicated
	// App holds the session settings of the application and of operators.
	App string
	// Alone gives the setting a world of its own.
	Alone bool
	// Only limits the setting to one flavor. If it is empty, both have the setting.
	Only Product
}

// Product is the name of a flavor.
type Product string

// These are the flavors.
const (
	MySQL   Product = "MySQL"
	MariaDB Product = "MariaDB"
)

// For returns the settings of [Table] that a flavor has.
func For(p Product) []Setting {
	return slices.DeleteFunc(slices.Clone(Table), func(s Setting) bool { return s.Only != "" && s.Only != p })
}

func (s Setting) String() string {
	var said []string
	for _, part := range []string{s.Cnf, s.SQL, s.On} {
		if part != "" {
			said = append(said, strings.ReplaceAll(strings.TrimSpace(part), "\n", " "))
		}
	}
	return strings.Join(said, "; ")
}

// variables are the names of what it sets.
func (s Setting) variables() (names []string) {
	for line := range strings.Lines(s.Cnf) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		name = strings.TrimPrefix(strings.ToLower(strings.ReplaceAll(name, "-", "_")), "loose_")
		if name == "plugin_load_add" { // it may be given again and again
			name += value
		}
		names = append(names, name)
	}
	for _, sql := range []string{s.SQL, s.On} {
		for statement := range strings.SplitSeq(sql, ";") {
			words := strings.Fields(strings.ToLower(statement))
			switch {
			case len(words) == 0:
			case words[0] == "set" && len(words) > 2:
				name, _, _ := strings.Cut(words[2], "=")
				names = append(names, name)
			default:
				names = append(names, strings.Join(words, " "))
			}
		}
	}
	return names
}

// touches reports whether two settings cannot share a world.
func (s Setting) touches(other Setting) bool {
	return s.Alone || other.Alone || slices.ContainsFunc(s.variables(), func(name string) bool {
		return slices.Contains(other.variables(), name)
	})
}

// Options configure [Run].
type Options struct {
	Settings []Setting
	Size     int           // most settings in one world
	Seed     uint64        // of how they are packed, and of the order of the journeys
	Worlds   int           // maximum number; 0: all
	Journeys int           // maximum per world, including its bootstrap; 0: all
	Bound    time.Duration // for each journey; 0: 3 minutes
	ByMysqld bool          // mysqld acknowledges instead of its agent
	Binary   string        // ha
	Mysqld   string
	Out      io.Writer // receives progress
}

// Report is the result of [Run].
type Report struct {
	Settings, Worlds int
	Lost             int     // acknowledged rows that a server lacks
	Faults           []Fault // one for each world that failed
	gaps             [journeys][]time.Duration
	passed           [journeys]int // settings
}

// Fault describes why a world failed.
type Fault struct {
	Guilty  []Setting // the fewest that fail
	Journey string
	Err     error
	Once    bool // it did not fail again
}

func (f Fault) String() string {
	var said []string
	for _, s := range f.Guilty {
		said = append(said, s.String())
	}
	again := ""
	if f.Once {
		again = " (once; not again with the same seed)"
	}
	return fmt.Sprintf("%s: %s%s: %s", f.Journey, strings.Join(said, " + "), again, f.Err)
}

// Run runs all journeys with the settings.
func Run(ctx context.Context, o Options) (Report, error) {
	var r Report
	packed := pack(o.Settings, o.Size, rand.New(rand.NewPCG(o.Seed, 1)))
	if o.Worlds > 0 {
		packed = packed[:min(o.Worlds, len(packed))]
	}
	if o.Bound == 0 {
		o.Bound = bound
	}
	if o.Journeys == 0 {
		o.Journeys = int(journeys)
	}
	for i, settings := range packed {
		if ctx.Err() != nil {
			return r, ctx.Err()
		}
		began := time.Now()
		t := play(ctx, o, settings, o.Seed+uint64(i), "")
		r.Worlds++
		r.Settings += len(settings)
		r.Lost += t.lost
		for _, leg := range t.legs {
			r.gaps[leg.journey] = append(r.gaps[leg.journey], leg.gap)
			r.passed[leg.journey] += len(settings)
		}
		fmt.Fprintf(o.Out, "world %d of %d: %d settings, %s, %.0f s: %s\n", i+1, len(packed), len(settings), t, time.Since(began).Seconds(), t.verdict())
		if t.err == nil || ctx.Err() != nil {
			continue
		}
		fmt.Fprintf(o.Out, "%s\n", t.detail)
		f := Fault{Journey: t.failed.String(), Err: t.err}
		again := 0
		f.Guilty = shrink(settings, func(some []Setting) bool {
			t := play(ctx, o, some, o.Seed+uint64(i), f.Journey)
			fmt.Fprintf(o.Out, "  with %d of them: %s\n", len(some), t.verdict())
			if t.err != nil {
				again++
				f.Err = t.err
			}
			return t.err != nil && ctx.Err() == nil
		})
		f.Once = again == 0 && len(settings) > 1
		fmt.Fprintf(o.Out, "FAULT in %s\n", f)
		r.Faults = append(r.Faults, f)
	}
	return r, ctx.Err()
}

// Table prints a line for each journey and a total.
func (r Report) Table(w io.Writer) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "journey\tsettings\tclients waited: p50\tmax")
	for j, gaps := range r.gaps {
		if len(gaps) > 0 {
			fmt.Fprintf(t, "%s\t%d\t%d ms\t%d ms\n", journey(j), r.passed[j], stage.Percentile(gaps, 50).Milliseconds(), slices.Max(gaps).Milliseconds())
		}
	}
	_ = t.Flush() // it writes to the terminal
	for _, f := range r.Faults {
		fmt.Fprintln(w, "FAULT in", f)
	}
	fmt.Fprintf(w, "%d settings by %d journeys in %d worlds: failures %d, rows lost %d\n", r.Settings, int(journeys), r.Worlds, len(r.Faults), r.Lost)
}
