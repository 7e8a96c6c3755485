// Command chaos injects random faults into a lab cluster while clients write and read, and checks
// the guarantees after each fault. The seed determines the sequence of faults. Start with chaos.go; faults.go
// lists the faults.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ha/commands/sandbox"
	"ha/lab"
	"ha/mysqlctl/flavor"
)

func main() {
	lab.Main()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(1)
	}
}

// layout is a kind of cluster.
type layout struct {
	name            string
	data, witnesses int
	keepLog         bool
	byMysqld        bool // mysqld acknowledges instead of the agent
	heavy           bool // the load has large transactions and long statements
	routers         bool // some clients connect through routers
	privileged      bool // some accounts ignore read_only
}

var layouts = []layout{
	{name: "3 data hosts", data: 3},
	{name: "2 data hosts and a witness", data: 2, witnesses: 1},
	{name: "2 data hosts and a witness that keeps the log", data: 2, witnesses: 1, keepLog: true},
	{name: "5 data hosts", data: 5},
	{name: "3 hosts with acks_by=mysqld", data: 3, byMysqld: true},
}

func run(ctx context.Context) error {
	minutes := flag.Float64("minutes", 3, "total duration for all layouts")
	seed := flag.Uint64("seed", uint64(time.Now().Unix()), "seed for the choice of faults")
	heavy := flag.Bool("heavy", false, "add large transactions and long statements to the load")
	routers := flag.Bool("routers", true, "add routers, with their own clients and faults")
	onlyFaults := flag.String("faults", "", "only the faults whose names contain this")
	only := flag.String("layout", "", "only the layout whose name contains this")
	mysqld := flag.String("mysqld", os.Getenv("HA_MYSQLD"), "path of mysqld")
	report := flag.String("report", "", "write the report to this file as well")
	keep := flag.String("keep", "", "directory for logs; they are removed if empty and nothing was wrong")
	flag.Parse()
	if m := lab.Missing(); m != "" {
		fmt.Printf("NOT TESTED: chaos: %s\n", m)
		return nil
	}
	if *mysqld == "" {
		return errors.New("no mysqld: give -mysqld, or set HA_MYSQLD")
	}
	fl, err := sandbox.FlavorOf(ctx, *mysqld)
	if err != nil {
		return err
	}
	chosen, err := chooseLayouts(*only, *heavy)
	if err != nil {
		return err
	}
	var more []fault
	privileged := !fl.Has(flavor.SuperReadOnly)
	if privileged {
		more = privilegedFaults
	}
	faults, err := chooseFaults(*onlyFaults, *routers, more...)
	if err != nil {
		return err
	}
	total := time.Duration(*minutes * float64(time.Minute))
	fmt.Printf("chaos: %s %s, seed %d, %s, %d layouts\n", fl.Product(), fl.Series(), *seed, total, len(chosen))
	var errs []error
	out := fmt.Sprintf("# Chaos of seed %d, %s\n", *seed, total)
	for i, l := range chosen {
		l.routers, l.privileged = *routers, privileged
		c, err := newChaos(ctx, l, *seed+uint64(i)*1_000_003, *mysqld, *keep)
		if err == nil {
			err = c.play(ctx, faults, total/time.Duration(len(chosen)))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w (seed %d)", l.name, err, *seed))
		}
		if c != nil {
			c.end(err != nil && ctx.Err() == nil)
			out += c.report(*seed, err)
		}
		if ctx.Err() != nil {
			break
		}
	}
	fmt.Print(out)
	if *report != "" {
		errs = append(errs, write(*report, out))
	}
	return errors.Join(errs...)
}

// chooseLayouts returns the layouts whose names contain only.
func chooseLayouts(only string, heavy bool) ([]layout, error) {
	var chosen []layout
	for _, l := range layouts {
		l.heavy = heavy
		if strings.Contains(l.name, only) {
			chosen = append(chosen, l)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("no layout is called %q", only)
	}
	return chosen, nil
}

func write(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}
