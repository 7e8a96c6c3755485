package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// job is one line of the input:
//
//	[VARIABLE=VALUE...] PACKAGE [each] [TEST...] [!TEST...] [-FLAG...]
//
// A TEST is a regular expression for whole names. Without one, all tests run, except those after an exclamation
// mark. With the word each, every test gets a process of its own. Flags go to the test binary.
type job struct {
	env, only, skip, flags []string
	pkg                    string
	each                   bool
}

func readJobs(in io.Reader) (jobs []job, err error) {
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		var j job
		for word := range strings.FieldsSeq(lines.Text()) {
			switch {
			case j.pkg == "" && strings.Contains(word, "="):
				j.env = append(j.env, word)
			case j.pkg == "":
				j.pkg = word
			case word == "each":
				j.each = true
			case word[0] == '!':
				j.skip = append(j.skip, word[1:])
			case word[0] == '-':
				j.flags = append(j.flags, word)
			default:
				j.only = append(j.only, word)
			}
		}
		if j.pkg != "" {
			jobs = append(jobs, j)
		}
	}
	return jobs, lines.Err()
}

// String names the package, and the server if the job chooses one.
func (j job) String() string {
	for _, v := range j.env {
		if mysqld, ok := strings.CutPrefix(v, "HA_MYSQLD="); ok {
			return j.pkg + "@" + filepath.Base(filepath.Dir(filepath.Dir(mysqld)))
		}
	}
	return j.pkg
}

func anyOf(patterns []string) string { return "^(" + strings.Join(patterns, "|") + ")$" }

func (j job) command(ctx context.Context, binary string, flags ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, flags...)
	cmd.Dir = j.pkg
	cmd.Env = append(cmd.Environ(), j.env...)
	return cmd
}

// parts returns a job for each process that j needs. It is an error if a pattern of j selects no test, because a
// renamed test would otherwise drop out of its suite unnoticed.
func (j job) parts(ctx context.Context, binary string) ([]job, error) {
	if !j.each && len(j.only) == 0 {
		return []job{j}, nil
	}
	list := j.command(ctx, binary, "-test.list=^(Test|Fuzz|Example)")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the tests of %s: %w", j.pkg, err)
	}
	names := strings.Fields(string(out))
	for _, pattern := range j.only {
		if !slices.ContainsFunc(names, func(name string) bool { return matches(name, pattern) }) {
			return nil, fmt.Errorf("package %s has no test %s", j.pkg, pattern)
		}
	}
	if !j.each {
		return []job{j}, nil
	}
	var parts []job
	for _, name := range names {
		if (len(j.only) == 0 || matches(name, j.only...)) && !matches(name, j.skip...) {
			part := j
			part.only = []string{name}
			parts = append(parts, part)
		}
	}
	return parts, nil
}

func matches(name string, patterns ...string) bool {
	ok, _ := regexp.MatchString(anyOf(patterns), name) // the test binary reports a bad pattern
	return ok
}

// outcome is what one process did.
type outcome struct {
	results []result
	output  string // without what the passed and skipped tests wrote
	took    time.Duration
	err     error
}

func (j job) run(ctx context.Context, binary string) outcome {
	flags := []string{"-test.v", "-test.paniconexit0", "-test.timeout=40m"}
	if len(j.only) > 0 {
		flags = append(flags, "-test.run="+anyOf(j.only))
	}
	if len(j.skip) > 0 {
		flags = append(flags, "-test.skip="+anyOf(j.skip))
	}
	cmd := j.command(ctx, binary, append(flags, j.flags...)...)
	cmd.WaitDelay = 10 * time.Second // for a process that a test left behind with its output open
	began := time.Now()
	out, err := cmd.CombinedOutput()
	o := outcome{took: time.Since(began)}
	o.results, o.output = parseOutput(j.String(), string(out))
	if err != nil {
		o.err = errFailed
		o.output += err.Error() + "\n"
		if !slices.ContainsFunc(o.results, func(r result) bool { return r.Verdict == failed }) { // it crashed or timed out
			o.results = append(o.results, result{Verdict: failed, Job: j.String(), Test: strings.Join(j.only, ","), Seconds: o.took.Seconds()})
		}
	}
	if j.each && len(o.results) == 1 && cmd.ProcessState != nil {
		o.results[0].CPU = (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	}
	return o
}

// progress prints the failures of a job at once, and one line when its last process has ended.
type progress struct {
	job    job
	left   int
	took   time.Duration
	failed bool
}

func (p *progress) add(out io.Writer, o outcome) {
	p.took += o.took
	if o.err != nil {
		p.failed = true
		fmt.Fprint(out, o.output)
	}
	if p.left--; p.left > 0 {
		return
	}
	verdict := "ok  "
	if p.failed {
		verdict = "FAIL"
	}
	fmt.Fprintf(out, "%s\t%s\t%.1fs\n", verdict, p.job, p.took.Seconds())
}
