// Command tutorial makes the four hosts of docs/start/tutorial.md on this machine, says how to enter them,
// and keeps them until Ctrl-C.
//
//	sudo go run ./lab/tutorial
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"ha/commands/sandbox"
	"ha/lab"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, "tutorial:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if m := lab.Missing(); m != "" {
		return fmt.Errorf("no hosts can be made here: %s", m)
	}
	here, err := filepath.Abs("ha")
	if err != nil {
		return err
	}
	mysqld, err := sandbox.FindMysqld("", here)
	if err != nil {
		return err
	}
	dir, err := lab.Scratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	fmt.Println("making db1 to db4 ...")
	w, err := newWorld(ctx, dir, mysqld)
	if err != nil {
		return err
	}
	defer w.end()
	fmt.Println("\nEnter each in a terminal of its own, as root:")
	for i, h := range w.hosts {
		fmt.Printf("  %s  %s%d\n      %s\n", h.name, network, i+1, strings.Join(h.enter(), " "))
	}
	fmt.Println("All of it goes with Ctrl-C.")
	<-ctx.Done()
	return nil
}
