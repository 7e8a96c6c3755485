// Command tutorial creates the four hosts of docs/start/tutorial.md on this machine, prints how to enter them,
// and runs until Ctrl-C. Its tests follow that page and the Xenon guide; start with TestTutorial.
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
	"ha/lab/hosts"
	"ha/lab/stage"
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
	if m := hosts.Missing(); m != "" {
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
	ha := filepath.Join(dir, "ha")
	if err := stage.Build(ctx, ha, "ha"); err != nil {
		return err
	}
	n, err := hosts.NewNetwork()
	if err != nil {
		return err
	}
	defer n.Close()
	fmt.Println("\nEnter each in a terminal of its own, as root:")
	for i := 1; i <= hostCount; i++ {
		config := hostConfig(i, ha, mysqld)
		config.Dir, err = os.MkdirTemp(dir, config.Name)
		if err != nil {
			return err
		}
		h, err := n.Boot(ctx, config)
		if err != nil {
			return err
		}
		defer h.Stop()
		fmt.Printf("  %s  %s\n      %s\n", h.Name, h.Addr, strings.Join(h.Login(ctx, "TERM="+os.Getenv("TERM")).Args, " "))
	}
	fmt.Println("All of it goes with Ctrl-C.")
	<-ctx.Done()
	return nil
}
