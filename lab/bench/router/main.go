// Command router measures what `ha router` costs. Its arguments select the cases: throughput, idle, or by default both.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"ha/lab/stage"
)

var (
	rounds   = flag.Int("rounds", 15, "throughput: number of rounds")
	seconds  = flag.Int("seconds", 1, "throughput: length of a path's turn in a round")
	threads  = flag.Int("threads", 8, "throughput: number of connections")
	sessions = flag.Int("sessions", 10000, "idle: number of idle sessions")
	moves    = flag.Int("moves", 3, "idle: number of switchovers")
	base     = flag.String("base-address", "127.0.62.0", "base address of the sandbox")
	binary   = flag.String("ha", "", "path of ha; built if empty")
)

// stepTimeout limits each step of a case.
const stepTimeout = 5 * time.Minute

var cases = map[string]func(context.Context) error{"throughput": throughput, "idle": idle}

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	flag.Parse()
	if min(*rounds, *seconds, *threads, *sessions, *moves) < 1 {
		return errors.New("-rounds, -seconds, -threads, -sessions and -moves must be at least 1")
	}
	names := flag.Args()
	if len(names) == 0 {
		names = []string{"throughput", "idle"}
	}
	for _, name := range names {
		if cases[name] == nil {
			return fmt.Errorf("unknown case %q: use throughput or idle, after any flags", name)
		}
	}
	var errs []error
	for _, name := range names {
		if err := cases[name](ctx); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
