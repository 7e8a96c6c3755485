// Command runtests runs tests as their comments declare, for scripts/test.sh. Unlike go test, it links a binary only when
// its code has changed, gives each test on real servers a process of its own, and can resume from a record.
// Start at declare.go and job.go.
//
// Usage:
//
//	runtests -results FILE [FLAG...] STEP [PACKAGE...]
//
// The steps are link, run, idle (which runs the tests in virtual time) and report.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// options are the flags of the command.
type options struct {
	selection
	results string
	resume  bool
	until   time.Time
}

func main() {
	var o options
	flag.Func("tier", "run this tier and those before it: test (the default), ci, long or release", func(name string) error {
		o.tier = tier(slices.Index(tierNames[:tierManual], name))
		if o.tier < 0 {
			return errors.New("unknown tier")
		}
		return nil
	})
	flag.StringVar(&o.share, "share", "", "add the share of the long tier that this `text` picks")
	flag.StringVar(&o.suite, "suite", "", "run the tests that name this suite, instead of a tier")
	flag.StringVar(&o.server, "server", "", "run only the tests on this server")
	flag.BoolVar(&o.short, "short", false, "start no server")
	flag.BoolVar(&o.race, "race", false, "run only the tests with the race detector")
	flag.StringVar(&o.results, "results", "", "the `file` that collects the results")
	flag.BoolVar(&o.resume, "resume", false, "do not repeat the results in that file whose inputs are unchanged")
	until := flag.Int64("until", 0, "stop at this Unix `time`")
	flag.Parse()
	if flag.NArg() == 0 || o.results == "" {
		flag.Usage()
		os.Exit(2)
	}
	o.packages = flag.Args()[1:]
	if *until > 0 {
		o.until = time.Unix(*until, 0)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := o.do(ctx, flag.Arg(0), os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "runtests:", err)
		os.Exit(1)
	}
}

var errIncomplete = errors.New("some tests have failed or are missing")

// do carries out a step. Failed tests are an error only of the step report.
func (o options) do(ctx context.Context, step string, out io.Writer) error {
	m, err := readModule(ctx)
	if err != nil {
		return err
	}
	todo, err := o.pick(m.runs)
	if err != nil {
		return err
	}
	results, err := readResults(o.results)
	if err != nil {
		return err
	}
	var rec *record
	if o.resume {
		if rec, err = openRecord(ctx, m, o.selection); err != nil {
			return err
		}
		results, todo = rec.review(todo, results)
	} else {
		todo = withoutResults(todo, results)
	}
	switch step {
	case "link":
		_, err := m.link(ctx, todo)
		return err
	case "run", "idle":
		todo = slices.DeleteFunc(todo, func(r run) bool { return r.idle != (step == "idle") })
		return o.run(ctx, m, rec, todo, out)
	case "report":
		if len(todo) > 0 {
			printMissing(out, todo)
		}
		if printSummary(out, results)+len(todo) > 0 {
			return errIncomplete
		}
		return nil
	}
	return fmt.Errorf("unknown step %q", step)
}

func withoutResults(runs []run, results []result) []run {
	done := map[string]bool{}
	for _, r := range results {
		done[r.key()] = true
	}
	return slices.DeleteFunc(runs, func(r run) bool { return done[r.key()] })
}

// run runs tests until the time is up. rec is nil unless the results are kept for later.
func (o options) run(ctx context.Context, m *module, rec *record, runs []run, out io.Writer) (err error) {
	x := &runner{selection: o.selection, out: out, installed: map[string]error{}}
	x.binaries, err = m.link(ctx, runs)
	if err != nil {
		return err
	}
	x.test2json, err = output(ctx, "go", "tool", "-n", "test2json")
	if err != nil {
		return err
	}
	x.report = func(j job, results []result, reads []string) error {
		if rec != nil {
			rec.sign(j, results, reads)
		}
		return appendResults(o.results, results)
	}
	if !o.until.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, o.until)
		defer cancel()
	}
	return x.runAll(ctx, runs)
}
