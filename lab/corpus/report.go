package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/internal/fsutil"
)

// result is the record of one batch.
type result struct {
	Name     string
	Tests    []string
	Counts   map[string]int
	Notes    []string // refusals, and differences that are no failures
	Failures []string
}

// report writes report.md and tests.tsv. It returns an error if a batch has failed.
func (r *run) report(tests []*test, results []result) error {
	counts := map[string]int{}
	batchOf := map[string]string{}
	var notes, failures []string
	for _, batch := range results {
		for what, n := range batch.Counts {
			counts[what] += n
		}
		for _, name := range batch.Tests {
			batchOf[name] = batch.Name
		}
		notes = append(notes, batch.Notes...)
		failures = append(failures, batch.Failures...)
	}
	var lines []string
	for _, t := range tests {
		fate := "played"
		if batchOf[t.name] == "" {
			fate = "left out: " + cmp.Or(t.direct.LeftOut, "is not in the sample")
		}
		counts["tests "+fate]++
		lines = append(lines, fmt.Sprintf("%s\t%s\t%s\t%q\n", t.name, t.schema, fate, cmp.Or(batchOf[t.name], t.direct.Detail)))
	}
	slices.Sort(lines)

	var text strings.Builder
	fmt.Fprintf(&text, "# %s, seed %d\n\n| what | count |\n|---|---|\n", r.server, r.seed)
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&text, "| %s | %d |\n", what, counts[what])
	}
	text.WriteString(section("Failures", failures))
	fmt.Printf("\n%s\nSee report.md and tests.tsv in %s\n", &text, r.dir)
	text.WriteString(section("Notes", notes))
	err := errors.Join(
		os.WriteFile(filepath.Join(r.dir, "report.md"), []byte(text.String()), 0o644),
		os.WriteFile(filepath.Join(r.dir, "tests.tsv"), []byte(strings.Join(lines, "")), 0o644))
	switch {
	case len(failures) > 0:
		return errors.Join(err, fmt.Errorf("%d failures", len(failures)))
	case len(batchOf) == 0:
		return errors.Join(err, errors.New("no test was played"))
	}
	return err
}

func section(title string, items []string) string {
	if len(items) == 0 {
		return ""
	}
	return "\n## " + title + "\n\n- " + strings.Join(items, "\n- ") + "\n"
}

func readJSON(file string, value any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, value)
}

func writeJSON(file string, value any) error {
	text, err := json.MarshalIndent(value, "", " ")
	if err != nil {
		return err
	}
	return fsutil.Replace(file, text, 0o644)
}
