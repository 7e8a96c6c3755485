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
	Reason                 string `json:",omitempty"` // why the test was skipped, or its first error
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

	interrupted bool
}

// event is a line of go test -json.
type event struct {
	Action, Test       string
	Output, OutputType string
	Elapsed            float64
}

var messageLine = regexp.MustCompile(`^ +\w+\.go:\d+: (.*)`)

// causeShown is how many bytes of its first error are shown for a test that has failed.
const causeShown = 800

// testEvents is what the events say about a top-level test.
type testEvents struct {
	event                        // the last one that began or ended it
	message               string // the first line of the last message
	cause                 string // the first error; what follows it is often only a log that a fixture prints
	errors                int
	subtests, subtestsRan bool
}

func (t *testEvents) addOutput(e event) {
	if m := messageLine.FindStringSubmatch(e.Output); m != nil {
		t.message = m[1]
	}
	if e.OutputType == "error" {
		t.errors++
	}
	switch {
	case t.errors != 1 || len(t.cause) >= causeShown:
	case e.OutputType == "error":
		t.cause = strings.TrimSpace(e.Output)
	case e.OutputType == "error-continue":
		t.cause += " | " + strings.TrimSpace(e.Output)
	}
}

func (t *testEvents) add(e event) {
	isSubtest := strings.Contains(e.Test, "/")
	switch {
	case e.Action == "output":
		t.addOutput(e)
	case !slices.Contains([]string{"run", passed, failed, skipped}, e.Action):
	case !isSubtest:
		t.event = e
	case e.Action != "run":
		t.subtests, t.subtestsRan = true, t.subtestsRan || e.Action != skipped
	}
}

// parse reads the events of a process. failure is the error of its exit, which fails the tests that were running, or
// else all. A test that has not begun gets no result. After an interruption or a crash only failures count, because the
// process has not listed the files that it has read.
func (o *outcome) parse(j job, events []byte, failure error) error {
	tests := map[string]*testEvents{}
	for _, r := range j {
		tests[r.test] = new(testEvents)
	}
	var lines []event
	crashed := failure != nil // unless it has printed its overall verdict
	for line := range bytes.Lines(events) {
		var e event
		if err := json.Unmarshal(line, &e); err != nil {
			return err
		}
		name, _, _ := strings.Cut(e.Test, "/")
		if t := tests[name]; t != nil {
			t.add(e)
		}
		if e.Test == "" && (e.Output == "PASS\n" || e.Output == "FAIL\n") {
			crashed = false
		}
		lines = append(lines, event{Test: name, Output: e.Output})
	}
	blamed := slices.ContainsFunc(j, func(r run) bool { return tests[r.test].Action == failed || tests[r.test].Action == "run" })
	for _, r := range j {
		t := tests[r.test]
		switch {
		case o.interrupted && t.Action != failed:
			continue
		case t.Action == "run", failure != nil && !blamed:
			t.Action, t.message = failed, fmt.Sprint("its process has ended early or failed: ", failure)
		case t.Action == "", crashed && t.Action != failed:
			continue
		case t.Action == passed && t.subtests && !t.subtestsRan:
			t.Action = skipped
		case t.Action == passed:
			t.message = ""
		case t.Action == failed:
			t.message = cmp.Or(t.cause, t.message)
		}
		result := r.result(t.Action, t.message)
		result.Seconds = t.Elapsed
		o.results = append(o.results, result)
	}
	var kept strings.Builder
	for _, line := range lines {
		if t := tests[line.Test]; t == nil || t.Action == failed {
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
	case o.took >= shownFrom && !o.interrupted:
		fmt.Fprintf(out, "ok  \t%s\t%.1fs\n", what, o.took.Seconds())
	}
}

// appendResults adds one line of JSON for each result. It writes once, because several processes may share the file.
func appendResults(file string, results []result) error {
	text := bytes.NewBufferString("\n") // ends a line that a power loss has left incomplete
	for _, r := range results {
		if err := json.NewEncoder(text).Encode(r); err != nil {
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
			fmt.Fprintf(out, "== FAILED: %s: %.*s\n", r.key(), causeShown, r.Reason)
		}
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", count[passed], count[failed], count[skipped])
	return count[failed]
}
