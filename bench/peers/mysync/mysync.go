// Package mysync is three servers that mysync looks after, to be compared with. Neither its program nor
// the ZooKeeper that it needs is built here. It asks for variables of semi-sync that MySQL 9 does not have.
package mysync

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ha/bench/bare"
)

const (
	account = "mysync"
	// askBound is how long its client may take.
	askBound = 30 * time.Second
)

// options are what mysync asks for, and have a replica notice soon that its source is silent: until then
// mysync takes ZooKeeper for the one that is broken. No relay log is synced for each event: mysync stops
// a replica's receiver, and where it does so within a transaction, the applier waits a minute for the rest.
var options = []string{
	"--super-read-only=ON", "--replica-net-timeout=1",
	"--plugin-load-add=semisync_master.so;semisync_slave.so", "--loose-rpl-semi-sync-master-timeout=4294967295000",
	"--default-authentication-plugin=mysql_native_password",
}

// Cluster is such servers.
type Cluster struct {
	*bare.Cluster
	program  string
	programs []*bare.Program
}

// New starts them on the addresses of the network after base, a sandbox's, each with a program beside it
// that looks after it. zkServer is the script of that name that comes with ZooKeeper.
func New(ctx context.Context, base, program, zkServer string) (*Cluster, error) {
	program, err := exec.LookPath(program)
	if err == nil {
		program, err = filepath.Abs(program)
	}
	if err != nil {
		return nil, err
	}
	b, err := bare.Replicating(ctx, base, options)
	if err != nil {
		return nil, err
	}
	c := &Cluster{Cluster: b, program: program}
	if err := c.start(ctx, base, zkServer); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context, base, zkServer string) error {
	if err := c.Servers[0].Exec(ctx, "CREATE USER "+account+"@'%' IDENTIFIED BY '"+account+"'", "GRANT ALL ON *.* TO "+account+"@'%' WITH GRANT OPTION"); err != nil {
		return err
	}
	keeper, err := c.keeper(ctx, base, zkServer)
	if err != nil {
		return err
	}
	for _, s := range c.Servers {
		if err := c.configure(s, keeper); err != nil {
			return err
		}
	}
	for _, s := range c.Servers {
		// The account may not have reached a replica yet.
		err := bare.Await(ctx, func(ctx context.Context) error { _, err := c.ask(ctx, s, "host", "add", s.IP); return err })
		if err != nil {
			return err
		}
	}
	for _, s := range c.Servers {
		p, err := c.Run(c.of(s), c.program, "--config", c.file(s))
		if err != nil {
			return err
		}
		c.programs = append(c.programs, p)
	}
	_, err = c.Well(ctx)
	return err
}

// ask gives mysync a command as somebody on a server's host does, and what it said.
func (c *Cluster) ask(ctx context.Context, s *bare.Server, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, askBound)
	defer cancel()
	out, err := exec.CommandContext(ctx, c.program, append([]string{"--config", c.file(s)}, args...)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("mysync %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// Well waits until two servers follow the third, and mysync would let either take over; it gives the third.
func (c *Cluster) Well(ctx context.Context) (primary *bare.Server, err error) {
	active := "active_nodes:\n"
	for _, s := range c.Servers {
		active += "- " + s.IP + "\n"
	}
	err = bare.Await(ctx, func(ctx context.Context) error {
		if primary, err = c.Whole(ctx); err != nil {
			return err
		}
		said, err := c.ask(ctx, primary, "info", "--short")
		if err == nil && (!strings.Contains(said, active) || !strings.Contains(said, "\nmaster: "+primary.IP+"\n")) {
			err = fmt.Errorf("%s is open, and mysync says %s", primary.Name, said)
		}
		return err
	})
	for _, p := range c.programs {
		err = p.Explain(err)
	}
	return primary, err
}

// SwitchOver has it hand the role over.
func (c *Cluster) SwitchOver(ctx context.Context, old *bare.Server) error {
	_, err := c.ask(ctx, old, "switch", "--from", old.IP, "--wait", "20s")
	return err
}

// Signal sends one to a server and to the program beside it. ZooKeeper runs elsewhere.
func (c *Cluster) Signal(s *bare.Server, sig syscall.Signal) error {
	return errors.Join(c.programs[slices.Index(c.Servers, s)].Signal(sig), s.Signal(sig))
}
