// Command runtests runs test binaries side by side for scripts/test.sh. Unlike go test, it links a binary only when its
// code has changed, can run each test of a package in a process of its own, and records how long each test took.
// It never reuses the result of a test. Start at job.go.
//
// Usage:
//
//	runtests [-p N] [-race] -results FILE < JOBS
//	runtests -link
//	runtests -summary -results FILE
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/sync/errgroup"
)

func main() {
	var (
		processes = flag.Int("p", 1, "how many processes run at a time")
		race      = flag.Bool("race", false, "use the race detector")
		link      = flag.Bool("link", false, "only link the test binaries of all packages")
		summary   = flag.Bool("summary", false, "only print the slowest tests and the totals")
		results   = flag.String("results", os.DevNull, "the file that collects the results")
	)
	flag.Parse()
	ctx := context.Background()
	var err error
	switch {
	case *link:
		_, err = linkTests(ctx, nil, *race)
	case *summary:
		err = printSummary(os.Stdout, *results)
	default:
		err = run(ctx, os.Stdin, os.Stdout, *processes, *race, *results)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "runtests:", err)
		os.Exit(1)
	}
}

var errFailed = errors.New("some tests failed")

// run runs the jobs in their order, and appends the outcome of each test to the file results.
func run(ctx context.Context, in io.Reader, out io.Writer, processes int, race bool, results string) error {
	jobs, err := readJobs(in)
	if err != nil || len(jobs) == 0 {
		return err
	}
	var packages []string
	for _, j := range jobs {
		packages = append(packages, j.pkg)
	}
	binaries, err := linkTests(ctx, packages, race)
	if err != nil {
		return err
	}
	var group errgroup.Group
	var printing sync.Mutex
	group.SetLimit(processes)
	for _, j := range jobs {
		parts, err := j.parts(ctx, binaries[j.pkg])
		if err != nil {
			return errors.Join(err, group.Wait())
		}
		total := &progress{job: j, left: len(parts)}
		for _, part := range parts {
			group.Go(func() error {
				outcome := part.run(ctx, binaries[j.pkg])
				printing.Lock()
				defer printing.Unlock()
				total.add(out, outcome)
				return errors.Join(appendResults(results, outcome.results), outcome.err)
			})
		}
	}
	return group.Wait()
}
