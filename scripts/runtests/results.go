package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The verdicts are those that a test binary prints.
const (
	passed  = "PASS"
	failed  = "FAIL"
	skipped = "SKIP"
)

// result is the outcome of a top-level test.
type result struct {
	Verdict, Job, Test string
	Seconds            float64
	// CPU is the processor time of the test and of the servers that it waited for. It is known only for a test that
	// had a process of its own.
	CPU float64 `json:",omitempty"`
}

var (
	verdictLine = regexp.MustCompile(`^--- (PASS|FAIL|SKIP): (\w+) \(([\d.]+)s\)`)
	// headerLine announces the test that writes the following lines.
	headerLine = regexp.MustCompile(`^=== [A-Z]+ +(\w+)`)
)

// parseOutput reads the output of a binary that ran with -test.v. It also returns the output without the lines of
// tests that passed or were skipped.
func parseOutput(job, output string) (results []result, rest string) {
	type line struct{ test, text string }
	var lines []line
	harmless := map[string]bool{}
	test := ""
	for text := range strings.Lines(output) {
		if m := verdictLine.FindStringSubmatch(text); m != nil {
			seconds, _ := strconv.ParseFloat(m[3], 64)
			results = append(results, result{Verdict: m[1], Job: job, Test: m[2], Seconds: seconds})
			test, harmless[m[2]] = m[2], m[1] != failed
		} else if m := headerLine.FindStringSubmatch(text); m != nil {
			test = m[1]
		} else if !strings.HasPrefix(text, " ") {
			test = "" // a panic, a race report, or the output of TestMain
		}
		lines = append(lines, line{test, text})
	}
	var kept strings.Builder
	for _, l := range lines {
		if !harmless[l.test] {
			kept.WriteString(l.text)
		}
	}
	return results, kept.String()
}

// appendResults adds one line of JSON for each result. It writes once, because several runs may share the file.
func appendResults(file string, results []result) error {
	var text bytes.Buffer
	for _, r := range results {
		if err := json.NewEncoder(&text).Encode(r); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(text.Bytes())
	return errors.Join(err, f.Close())
}

// slowestShown is how many tests the summary names.
const slowestShown = 20

// printSummary prints the slowest tests and the totals.
func printSummary(out io.Writer, file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var results []result
	count := map[string]int{}
	for line := range bytes.Lines(text) {
		var r result
		if err := json.Unmarshal(line, &r); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		results = append(results, r)
		count[r.Verdict]++
	}
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(b.Seconds, a.Seconds) })
	fmt.Fprintln(out, "== the slowest tests:")
	for _, r := range results[:min(slowestShown, len(results))] {
		cpu := ""
		if r.CPU > 0 {
			cpu = fmt.Sprintf(" (CPU %.0f s)", r.CPU)
		}
		fmt.Fprintf(out, "%7.1f s  %s %s%s\n", r.Seconds, r.Job, r.Test, cpu)
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", count[passed], count[failed], count[skipped])
	return nil
}
