// Corpus plays the functional tests of MySQL's or MariaDB's own suite against a cluster. See lab/README.md.
//
// Start at run.go. A test is selected (suite.go, rules.go), rewritten (rewrite.go), and played on two stock servers
// (control.go). Batches of the tests that pass there then take four journeys on a cluster (batch.go, journey_*.go).
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"ha/lab/stage"
)

type options struct {
	seed      uint64
	size      int
	batchSize int
	cpuLimit  time.Duration
	only      regexp.Regexp
	batches   regexp.Regexp
	resume    bool
	ha        string
	out       string
}

// scratchVariable names the directory for all data. It is set only inside the namespaces.
const scratchVariable = "HA_CORPUS_SCRATCH"

func main() {
	stage.Main(func(ctx context.Context) error {
		var o options
		flag.Uint64Var(&o.seed, "seed", 1, "chooses the tests, their protocol, and where switchovers interrupt them")
		flag.IntVar(&o.size, "size", 500, "number of tests to play on clusters")
		flag.IntVar(&o.batchSize, "batch", 100, "number of tests on one cluster")
		flag.DurationVar(&o.cpuLimit, "cpu", 500*time.Millisecond, "leave out tests that cost a stock server more CPU time")
		flag.TextVar(&o.only, "tests", regexp.MustCompile(""), "play only tests whose names match this `regexp`")
		flag.TextVar(&o.batches, "batches", regexp.MustCompile(""),
			"play only batches whose numbers match this `regexp`, and report what the others have recorded")
		flag.BoolVar(&o.resume, "resume", false, "keep the results of batches that have passed")
		flag.StringVar(&o.ha, "ha", "./ha", "the program to test")
		flag.StringVar(&o.out, "out", "artifacts/corpus", "directory for the results")
		flag.Parse()
		if o.size < 1 || o.batchSize < 1 {
			return errors.New("-size and -batch must be at least 1")
		}
		scratch := os.Getenv(scratchVariable)
		if scratch == "" {
			return restartIsolated(ctx)
		}
		if err := syscall.Mount("tmpfs", scratch, "tmpfs", 0, ""); err != nil {
			return fmt.Errorf("mount %s: %w", scratch, err)
		}
		if _, err := stage.Output(stage.Command(ctx, "ip", "link", "set", "lo", "up")); err != nil {
			return err
		}
		r, err := newRun(ctx, o, scratch)
		if err != nil {
			return err
		}
		return r.playAll(ctx)
	})
}

// restartIsolated runs this program in network and mount namespaces of its own. The tests log in to localhost as root,
// and must not reach another server there.
func restartIsolated(ctx context.Context) error {
	if os.Geteuid() != 0 {
		return errors.New("the suite needs a network namespace: run it as root")
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "corpus")
	if err != nil {
		return err
	}
	defer os.Remove(scratch)

	cmd := stage.Command(ctx, self, os.Args[1:]...)
	cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNET | syscall.CLONE_NEWNS
	cmd.SysProcAttr.Pdeathsig = syscall.SIGTERM
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Env = append(os.Environ(), scratchVariable+"="+scratch, "TMPDIR="+scratch, "XDG_STATE_HOME="+filepath.Join(scratch, "state"))
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	return cmd.Run()
}
