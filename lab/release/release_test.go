// Package release_test makes the suites that are programs a part of CI and of make release-check. Start at release_test.go.
package release_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"ha/lab"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

// run runs a program in the module's directory. At the end of the test's time, it lets the program remove its hosts.
func run(t *testing.T, program string, args ...string) {
	ctx := t.Context()
	if deadline, limited := t.Deadline(); limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-2*time.Minute))
		defer cancel()
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = "../..", t.Output(), t.Output()
	cmd.Env = append(os.Environ(), "MAKEFLAGS=") // the variables of make release-check are not meant for this target
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, time.Minute
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s %v: %v", filepath.Base(program), args, err)
	}
}

func needHosts(t *testing.T) {
	mysqltest.Mysqld(t)
	if missing := lab.Missing(); missing != "" {
		t.Skip("NOT TESTED: no lab can be made here: " + missing)
	}
}

func build(t *testing.T, pkg string) string {
	program := filepath.Join(t.TempDir(), filepath.Base(pkg))
	if err := stage.Build(t.Context(), program, pkg); err != nil {
		t.Fatal(err)
	}
	return program
}

func chaos(t *testing.T, args ...string) {
	needHosts(t)
	run(t, build(t, "ha/lab/chaos"), append(args, "-seed", "1")...)
}

//ha:run mysql=ci mariadb=long alone
func TestBriefChaos(t *testing.T) { chaos(t, "-minutes", "2", "-layout", "3 data") }

//ha:run mysql=release mariadb=release alone
func TestChaos(t *testing.T) { chaos(t, "-heavy", "-minutes", "15") }

const lastRelease = "cb30f977"

// Two clusters take turns, so that the machine's speed affects both. Equal builds would miss a goal of 1 in one run of twenty.
//
//ha:run mysql=release mariadb=release alone
func TestFailoverIsAsFastAsInTheLastRelease(t *testing.T) {
	mysqltest.Mysqld(t)
	run(t, build(t, "ha/lab/bench/failover"), "-against", stage.BuildRelease(t, lastRelease), "-at-most", "1.1")
}

//ha:run mysql=release mariadb=release alone
func TestSwitchoverIsAsFastAsInTheLastRelease(t *testing.T) {
	mysqltest.Mysqld(t)
	run(t, build(t, "ha/lab/bench/switchover"), "-against", stage.BuildRelease(t, lastRelease), "-at-most", "1.1", "-writers", "8")
}

//ha:run mysql=release mariadb=release alone
func TestCorpus(t *testing.T) {
	needHosts(t)
	run(t, "make", "corpus", "SIZE=100", "FLAVOR="+mysqltest.ByFlavor(t, "mysql", "mariadb"))
}

//ha:run mysql=release mariadb=release alone
func TestRouterDrivers(t *testing.T) {
	mysqltest.Mysqld(t)
	run(t, "make", "router-drivers")
}

//ha:run mysql=release mariadb=release alone
func TestDemo(t *testing.T) {
	mysqltest.Mysqld(t)
	run(t, "make", "demo")
}

//ha:run mysql=release alone
func TestFuzz(t *testing.T) {
	mysqltest.Mysqld(t)
	run(t, "make", "fuzz")
}
