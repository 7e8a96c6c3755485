// Command writer is the demo application. It writes rows through the sandbox's router
// and prints the count every second. On SIGINT or SIGTERM it checks every acknowledged row on
// every server, and exits with status 1 if one is missing.
package main

import (
	"context"
	"flag"
	"fmt"
	"time"

	"ha/commands/sandbox"
	"ha/lab/load"
	"ha/lab/stage"
)

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	dir := flag.String("dir", "", "directory of the sandbox")
	pace := flag.Duration("pace", time.Millisecond, "time between two rows")
	noErrors := flag.Bool("no-errors", false, "also fail if a statement got an error")
	flag.Parse()
	s, err := sandbox.Find(*dir, "")
	if err != nil {
		return err
	}
	if s.Router == nil {
		return fmt.Errorf("the sandbox in %s has no router", s.Dir)
	}
	var servers []load.Server
	for _, n := range s.Nodes {
		if dsn, err := s.DSN(n.Name); err == nil {
			servers = append(servers, load.Server{Name: n.Name, DSN: dsn})
		}
	}
	if err := load.CreateTable(ctx, servers); err != nil {
		return err
	}
	l, err := load.Start(ctx, []load.Server{{Name: sandbox.RouterName, DSN: s.Router.DSN()}}, *pace)
	if err != nil {
		return err
	}
	var last int64
	began := time.Now()
	for tick := time.NewTicker(time.Second); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-tick.C:
			now := l.Count()
			fmt.Printf("writer: %4d rows acknowledged in this second, %6d in all, errors: %d\n", now-last, now, l.Failed())
			last = now
		}
	}
	acks := l.Stop()
	fmt.Printf("writer: longest time without an acknowledged row: %d ms\n", load.Gap(acks, began, time.Now()).Milliseconds())
	v, err := load.Check(context.Background(), servers, acks, -1, 30*time.Second)
	if err != nil {
		return err
	}
	fmt.Printf("writer: %d rows acknowledged, %d rows lost (checked on %d servers), errors: %d\n", v.Acked, v.Lost(), len(servers), l.Failed())
	if *noErrors && l.Failed() > 0 {
		return fmt.Errorf("%d statements got an error", l.Failed())
	}
	if !v.OK() || v.Acked == 0 {
		return fmt.Errorf("%s", v)
	}
	return nil
}
