// Package bench_test checks that the benchmarks work. Each directory below this one that has a main.go is a benchmark,
// which `make bench NAME=` runs; docs/design/benchmarks.md has their methods and results.
package bench_test

import (
	"context"
	"flag"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/lab"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

var runAll = flag.Bool("all", false, "run every benchmark briefly")

// briefly has the smallest run of each way to use each benchmark.
var briefly = map[string][]string{
	"backup":     {"-size 0.01", "-case files -files 20", "-case large -large 0.05"},
	"checks":     {"-for 1s -rate 500"},
	"clients":    {"-switchovers 2 -crashes 1 -jobs 1"},
	"failover":   {"-rounds 1 -bare 1 -hosts 1", "-stop 1 -stop-all 1"},
	"idle":       {"-for 1s"},
	"outage":     {"-rounds 1 -only switchover"},
	"peers":      {"-rounds 1 -by switchover"},
	"rebuild":    {"-size 0.05 -rounds 1"},
	"router":     {"-rounds 1 -sessions 50 -moves 1"},
	"size":       {"-clients 50 -tables 50"},
	"switchover": {"-rounds 2 -bare 1 -writers 8"},
	"writes":     {"-rounds 1 -for 1s -kills 1 -kill-after 2s", "-rounds 1 -for 1s -workloads bulk -columns xenon+syncs,ha-agent-syncs,ha-mysqld"},
}

// needs lists the programs that make deps-benchmarks installs only for root.
var needs = map[string][]string{
	"backup":  {"restic", "sysbench"},
	"clients": {"node", "php", "javac"},
	"router":  {"sysbench"},
	"writes":  {"sysbench"},
}

func TestEveryBenchmarkIsListed(t *testing.T) {
	programs, err := filepath.Glob("*/main.go")
	if err != nil || len(programs) == 0 {
		t.Fatal("no benchmarks", err)
	}
	for _, program := range programs {
		if name := filepath.Dir(program); briefly[name] == nil && name != "writer" { // that is the client of make demo
			t.Errorf("the benchmark %s has no brief run", name)
		}
	}
}

//ha:run mysql=release alone -all
func TestBenchmarksRun(t *testing.T) {
	if !*runAll {
		t.Skip("with -all")
	}
	mysqltest.Mysqld(t)
	t.Chdir("../..")
	for name, runs := range briefly {
		t.Run(name, func(t *testing.T) {
			if missing := lab.Missing(); name == "outage" && missing != "" {
				t.Skip("NOT TESTED: no lab can be made here: " + missing)
			}
			for _, program := range needs[name] {
				if _, err := exec.LookPath(program); err != nil {
					t.Skip("NOT TESTED: ", err)
				}
			}
			program := filepath.Join(t.TempDir(), name)
			if err := stage.Build(t.Context(), program, "ha/lab/bench/"+name); err != nil {
				t.Fatal(err)
			}
			for _, args := range runs {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				cmd := exec.CommandContext(ctx, program, strings.Fields("-goals=false "+args)...)
				cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, time.Minute // it stops its servers
				out, err := cmd.CombinedOutput()
				cancel()
				if t.Logf("%s %s:\n%s", name, args, out); err != nil {
					t.Errorf("%s %s: %v", name, args, err)
				}
			}
		})
	}
}
