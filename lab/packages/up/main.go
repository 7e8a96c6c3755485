// Command up boots hosts with systemd and a server package, to try the installation by hand. It needs root.
//
//	up -root ROOT -dir DIR [-share DIR] db1 db2 db3
//
// `scripts/deps.sh systemd` makes ROOT. The hosts get the addresses 10.0.0.1, 10.0.0.2 and so on. `DIR/db1 'COMMANDS'`
// runs commands on a host, and opens a shell if there are none. `kill -9 $(cat DIR/db1.pid)` cuts a host's power: it
// boots again with its files once DIR/db1.off does not exist. An interrupt or SIGTERM stops all hosts.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"ha/internal/fsutil"
	"ha/internal/wait"
	"ha/lab/hosts"
)

const enter = `#!/bin/sh
exec nsenter -t %d -a -r -w env -i HOME=/root USER=root TERM="$TERM" PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin bash -c "cd; ${*:-bash}"
`

func main() {
	root := flag.String("root", "", "the hosts' root `directory`")
	dir := flag.String("dir", "", "a `directory` for the hosts' files")
	share := flag.String("share", "", "a `directory` that all hosts see as /srv")
	flag.Parse()
	if !filepath.IsAbs(*root) || !filepath.IsAbs(*dir) || *share != "" && !filepath.IsAbs(*share) || flag.NArg() == 0 {
		log.Fatal("usage: up -root /ROOT -dir /DIR [-share /DIR] NAME...")
	}
	network, err := hosts.NewNetwork()
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var running sync.WaitGroup
	for i, name := range flag.Args() {
		script := filepath.Join(*dir, name)
		c := hosts.Config{Name: name, Addr: fmt.Sprint("10.0.0.", i+1), Dir: script + ".disk", Root: *root, Setup: hosts.OwnServerUUID}
		if *share != "" {
			c.Setup += fmt.Sprintf("\nmount --bind %q srv", *share)
		}
		running.Go(func() {
			for wait.Sleep(ctx, time.Second) {
				if fsutil.Exists(script + ".off") {
					continue
				}
				if err := run(ctx, network, c, script); err != nil {
					log.Print(err)
					stop()
				}
			}
		})
	}
	running.Wait()
}

// run boots a host and returns when it has stopped.
func run(ctx context.Context, network *hosts.Network, c hosts.Config, script string) (err error) {
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return err
	}
	c.Cgroup, err = hosts.NewCgroup()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, hosts.RemoveCgroup(c.Cgroup)) }()
	h, err := network.Boot(ctx, c)
	if err != nil {
		return err
	}
	defer h.Stop()
	defer os.Remove(script) // another process may get the id
	defer os.Remove(script + ".pid")
	if err := errors.Join(os.WriteFile(script, fmt.Appendf(nil, enter, h.PID()), 0o700),
		os.WriteFile(script+".pid", fmt.Appendln(nil, h.PID()), 0o600)); err != nil {
		return err
	}
	if h.Shell(ctx, hosts.AwaitSystemd).Run() == nil {
		log.Printf("%s is up at %s", script, c.Addr)
	}
	select {
	case <-ctx.Done():
	case <-h.Exited():
	}
	return nil
}
