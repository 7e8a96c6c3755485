// Command size times an agent's operations on a normal server and on one at least ten times as
// large: polling, disconnecting clients, starting and cloning.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/lab/stage"
)

// Targets for the large server.
const (
	maxPoll  = 50 * time.Millisecond // a quarter of a core at five polls a second
	maxEnd   = time.Second           // what a fence allows
	maxQuiet = 30 * time.Second      // without progress in a clone, which is aborted after 2 minutes
)

type options struct {
	clients int
	tables  int
	prepare time.Duration
	dir     string
}

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	var o options
	flag.IntVar(&o.clients, "clients", 10_000, "connections of the large server; 0 skips this")
	flag.IntVar(&o.tables, "tables", 10_000, "tablespaces of the large server: a table has one, or one for each partition; 0 skips this")
	flag.DurationVar(&o.prepare, "prepare", 75*time.Second, "time limit for creating the tablespaces; those created by then are measured")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "where the servers have their data: 120 kB for each tablespace, twice")
	flag.Parse()
	dir, err := os.MkdirTemp(o.dir, "ha-bench-size-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	b := &bench{options: o, dir: dir}
	fmt.Printf("%-32s %12s %12s %8s\n", "", "usual", "large", "ratio")
	err = errors.Join(b.measureClients(ctx), b.measureTables(ctx))
	if err == nil && len(b.over) > 0 {
		err = stage.Missed("over the limit: %s", strings.Join(b.over, ", "))
	}
	return err
}

type bench struct {
	options
	dir  string
	over []string
}

// count prints how large the two servers are.
func (b *bench) count(what string, usual, large int) {
	fmt.Printf("%-32s %12d %12d %8s\n", what, usual, large, ratio(float64(usual), float64(large)))
}

// took prints a duration for both servers and records it if it exceeds limit. 0 means no limit.
func (b *bench) took(what string, usual, large, limit time.Duration) {
	fmt.Printf("  %-30s %12s %12s %8s\n", what, short(usual), short(large), ratio(float64(usual), float64(large)))
	if limit > 0 && large > limit {
		b.over = append(b.over, fmt.Sprintf("%s took %s, and the limit is %s", what, short(large), limit))
	}
}

func ratio(usual, large float64) string { return fmt.Sprintf("%.1f", large/usual) }

func short(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%.1f ms", float64(d)/float64(time.Millisecond))
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
