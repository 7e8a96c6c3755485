package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The verdicts are actions of go test -json.
const (
	passed  = "pass"
	failed  = "fail"
	skipped = "skip"
)

// result is the outcome of a run.
type result struct {
	Package, Test, Variant string
	Verdict                string
	Reason                 string `json:",omitempty"` // the last message of a test that was skipped or has failed
	Seconds                float64
	// CPU is the processor time of the test and of the servers that it waited for. It is known only for a test that
	// had a process of its own.
	CPU float64 `json:",omitempty"`

	// These are set only in the record of a release: see record.go.
	Reads  []string `json:",omitempty"`
	Inputs string   `json:",omitempty"`
}

func (r run) result(verdict, reason string) result {
	return result{Package: r.pkg, Test: r.test, Variant: r.variant(), Verdict: verdict, Reason: reason}
}

func (r result) key() string { return r.Package + " " + r.Test + " " + r.Variant }

// outcome is what one process did.
type outcome struct {
	results []result
	output  string // without what the passed and skipped tests wrote
	reads   []string
	took    time.Duration
}

// event is a line of go test -json.
type event struct {
	Action, Test, Output string
	Elapsed              float64
}

var messageLine = regexp.MustCompile(`^ +\w+\.go:\d+: (.*)`)

// parse reads the events of a process. failure is the error of its exit. A test that has no verdict has failed, and so
// have all tests of a process that fails without naming one.
func (o *outcome) parse(j job, events []byte, failure error) error {
	ended, messages := map[string]event{}, map[string]string{}
	var lines []event
	for line := range bytes.Lines(events) {
		var e event
		if err := json.Unmarshal(line, &e); err != nil {
			return err
		}
		test, _, isSubtest := strings.Cut(e.Test, "/")
		switch e.Action {
		case "output":
			lines = append(lines, event{Test: test, Output: e.Output})
			if m := messageLine.FindStringSubmatch(e.Output); m != nil {
				messages[e.Test] = m[1]
			}
		case passed, failed, skipped:
			if e.Action == failed && isSubtest && messages[test] == "" {
				messages[test] = messages[e.Test]
			}
			ended[e.Test] = e
		}
	}
	blamed := slices.ContainsFunc(j, func(r run) bool { return ended[r.test].Action == failed || ended[r.test].Action == "" })
	for _, r := range j {
		e := ended[r.test]
		if e.Action == "" || failure != nil && !blamed {
			e.Action, messages[r.test] = failed, fmt.Sprint("its process has ended early or failed: ", failure)
		}
		if e.Action == passed {
			messages[r.test] = ""
		}
		ended[r.test] = e
		result := r.result(e.Action, messages[r.test])
		result.Seconds = e.Elapsed
		o.results = append(o.results, result)
	}
	var kept strings.Builder
	for _, line := range lines {
		if line.Test == "" || ended[line.Test].Action == failed {
			kept.WriteString(line.Output)
		}
	}
	o.output = kept.String()
	return nil
}

// shownFrom is how long a process must take to get a line of its own if it passes.
const shownFrom = 5 * time.Second

func (o *outcome) print(out io.Writer, j job) {
	what := j[0].key()
	if len(j) > 1 {
		what = j[0].pkg + " " + j[0].variant()
	}
	switch {
	case slices.ContainsFunc(o.results, func(r result) bool { return r.Verdict == failed }):
		fmt.Fprintf(out, "%sFAIL\t%s\t%.1fs\n", o.output, what, o.took.Seconds())
	case o.took >= shownFrom:
		fmt.Fprintf(out, "ok  \t%s\t%.1fs\n", what, o.took.Seconds())
	}
}

// appendResults adds one line of JSON for each result. It writes once, because several processes may share the file.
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

// readResults leaves out lines that are incomplete, as after a power loss. Their runs then count as missing.
func readResults(file string) (results []result, err error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range bytes.Lines(text) {
		var r result
		if json.Unmarshal(line, &r) == nil {
			results = append(results, r)
		}
	}
	return results, err
}

// slowestShown is how many tests the summary names.
const slowestShown = 20

// printSummary prints the slowest runs, the reasons for skips, the failures, and the totals.
func printSummary(out io.Writer, results []result) (failures int) {
	results = slices.Clone(results)
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(b.Seconds, a.Seconds) })
	fmt.Fprintln(out, "== the slowest tests:")
	for _, r := range results[:min(slowestShown, len(results))] {
		fmt.Fprintf(out, "%7.1f s  %s\n", r.Seconds, r.key())
	}
	count, skips := map[string]int{}, map[string][]string{}
	for _, r := range results {
		count[r.Verdict]++
		if r.Verdict == skipped {
			skips[r.Reason] = append(skips[r.Reason], r.Test)
		}
	}
	if len(skips) > 0 {
		fmt.Fprintln(out, "== skipped, by reason:")
	}
	for _, reason := range slices.Sorted(maps.Keys(skips)) {
		fmt.Fprintf(out, "%7d    %s (such as %s)\n", len(skips[reason]), reason, skips[reason][0])
	}
	for _, r := range results {
		if r.Verdict == failed {
			fmt.Fprintf(out, "== FAILED: %s: %.240s\n", r.key(), r.Reason)
		}
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", count[passed], count[failed], count[skipped])
	return count[failed]
}
