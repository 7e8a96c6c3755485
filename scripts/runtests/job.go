// This file runs the selected tests in processes, several at a time.

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// phase is a kind of test that does not run beside the other kinds.
type phase int

const (
	phaseUnit phase = iota
	phaseRace
	phaseServers
	phaseClusters
	phaseAlone
	phaseIdle
)

// processes is how many run at a time in each phase. Tests mostly wait, for timers or for their servers.
var processes = []int{phaseUnit: 4, phaseRace: 3, phaseServers: 5, phaseClusters: 2, phaseAlone: 1, phaseIdle: 2}

func (r run) phase() phase {
	switch {
	case r.idle:
		return phaseIdle
	case r.alone:
		return phaseAlone
	case r.race:
		return phaseRace
	case r.server == noServer:
		return phaseUnit
	case r.inLab():
		return phaseClusters
	}
	return phaseServers
}

// job is the runs of one process. They differ only in their test.
type job []run

// groupBy groups elements with equal keys, and keeps their order.
func groupBy[T any](all []T, key func(T) string) (groups [][]T) {
	index := map[string]int{}
	for _, element := range all {
		k := key(element)
		if _, known := index[k]; !known {
			index[k], groups = len(groups), append(groups, nil)
		}
		groups[index[k]] = append(groups[index[k]], element)
	}
	return groups
}

// jobKey gives each test that starts servers, or takes long, a process of its own.
func jobKey(r run) string {
	if r.phase() == phaseUnit || r.phase() == phaseRace {
		return r.pkg + " " + r.variant()
	}
	return r.key()
}

// queueKey is equal for the jobs that must not overlap, because they may use the same addresses: the clusters of one
// file, and the runs of one test on different servers.
func queueKey(j []run) string {
	switch r := j[0]; r.phase() {
	case phaseClusters:
		return r.pkg + " " + r.file
	case phaseServers:
		return r.pkg + " " + r.test
	default:
		return jobKey(r)
	}
}

// runner runs jobs, and reports their results.
type runner struct {
	selection
	binaries  map[binaryKey]string
	test2json string
	out       io.Writer
	// report gets the results of each process, and the files that it has read.
	report func(j job, results []result, reads []string) error

	mu        sync.Mutex
	installed map[string]error // by the arguments of deps.sh
}

// runAll stops early, and without an error, when ctx ends.
func (x *runner) runAll(ctx context.Context, runs []run) error {
	runs = slices.Clone(runs)
	slices.SortStableFunc(runs, func(a, b run) int { return cmp.Or(cmp.Compare(a.phase(), b.phase()), cmp.Compare(b.tier, a.tier)) })
	for _, ofPhase := range groupBy(runs, func(r run) string { return fmt.Sprint(r.phase()) }) {
		var group errgroup.Group
		group.SetLimit(processes[ofPhase[0].phase()])
		for _, queue := range groupBy(groupBy(ofPhase, jobKey), queueKey) {
			group.Go(func() error {
				for _, j := range queue {
					if err := x.runJob(ctx, j); err != nil && ctx.Err() == nil {
						return err
					}
				}
				return nil
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func (x *runner) runJob(ctx context.Context, j job) error {
	var o outcome
	if lack := x.lack(ctx, j[0]); ctx.Err() != nil {
		return ctx.Err()
	} else if lack != nil {
		for _, r := range j {
			o.results = append(o.results, r.result(skipped, notInstalled+lack.Error()))
		}
	} else if err := x.execute(ctx, j, &o); err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	o.print(x.out, j)
	return x.report(j, o.results, o.reads)
}

// notInstalled begins the reason for a run that could not be tried.
const notInstalled = "NOT INSTALLED: "

// lack installs what a run needs, and returns what is still missing.
func (x *runner) lack(ctx context.Context, r run) error {
	if program := x.program(r.server); program != "" {
		if _, err := os.Stat(program); err != nil {
			return errors.New("the server " + r.server)
		}
	}
	if len(r.needs) == 0 {
		return nil
	}
	args := r.expand(r.needs)
	command := strings.Join(args, " ")
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, tried := x.installed[command]; !tried {
		_, x.installed[command] = output(ctx, "scripts/deps.sh", args...)
	}
	return x.installed[command]
}

// expand replaces $DEPS, and $FLAVOR with mysql or mariadb.
func (r run) expand(words []string) (expanded []string) {
	flavor, _, _ := strings.Cut(r.server, "-")
	replacer := strings.NewReplacer("$DEPS", depsDir(), "$FLAVOR", flavor)
	for _, word := range words {
		expanded = append(expanded, replacer.Replace(word))
	}
	return expanded
}

// timeouts limit one process in each tier.
var timeouts = []string{tierTest: "40m", tierCI: "40m", tierLong: "40m", tierRelease: "4h", tierManual: "4h"}

func (x *runner) command(ctx context.Context, j job, readLog string) *exec.Cmd {
	r := j[0]
	var names []string
	for _, each := range j {
		names = append(names, each.test)
	}
	args := []string{"-test.v=test2json", "-test.paniconexit0", "-test.timeout=" + timeouts[r.tier],
		"-test.testlogfile=" + readLog, "-test.run=^(" + strings.Join(names, "|") + ")$"}
	cmd := exec.CommandContext(ctx, x.binaries[binaryKey{r.pkg, r.race}], append(args, r.expand(r.flags)...)...)
	cmd.Dir = r.pkg
	cmd.Env = append(cmd.Environ(), "HA_MYSQLD="+x.program(r.server))
	if memory := os.Getenv("HA_TEST_MEMORY"); memory != "" && r.phase() == phaseServers && !r.disk {
		cmd.Env = append(cmd.Env, "TMPDIR="+memory)
	}
	cmd.Env = append(cmd.Env, r.expand(r.env)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second // also for a process that a test has left behind with its output open
	return cmd
}

// execute runs the process of a job, and converts its output as go test -json does.
func (x *runner) execute(ctx context.Context, j job, o *outcome) error {
	dir, err := os.MkdirTemp("", "runtests")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	readLog := filepath.Join(dir, "reads")
	cmd, began := x.command(ctx, j, readLog), time.Now()
	text, failure := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		return failure
	}
	o.took = time.Since(began)

	o.interrupted = ctx.Err() != nil
	convert := exec.CommandContext(context.WithoutCancel(ctx), x.test2json, "-t")
	convert.Stdin = bytes.NewReader(text)
	events, err := convert.Output()
	err = errors.Join(err, o.parse(j, events, failure))
	if len(o.results) == 1 {
		o.results[0].CPU = (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	}
	o.reads = filesRead(readLog, j[0].pkg)
	return err
}
