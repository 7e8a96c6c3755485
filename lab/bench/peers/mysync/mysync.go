// Package mysync runs three servers managed by mysync, for comparison. It builds neither mysync nor
// ZooKeeper. mysync needs semi-sync variables that MySQL 9 does not have.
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

	"ha/lab/bench/bare"
)

const (
	account = "mysync"
	// requestTimeout limits one mysync command.
	requestTimeout = 30 * time.Second
)

// options are those that mysync requires, plus a short replica_net_timeout: until a replica notices
// a silent source, mysync blames ZooKeeper. The relay log is not synced per event, because if mysync
// stops a receiver in mid-transaction, the applier waits a minute for the rest.
var options = []string{
	"--super-read-only=ON", "--replica-net-timeout=1",
	"--plugin-load-add=semisync_master.so;semisync_slave.so", "--loose-rpl-semi-sync-master-timeout=4294967295000",
	"--default-authentication-plugin=mysql_native_password",
}

// Cluster is three servers managed by mysync.
type Cluster struct {
	*bare.Cluster
	program  string
	programs []*bare.Program
}

// New starts the servers, each with a mysync process, in the network that follows base, a sandbox's
// base address. zkServer is the path of ZooKeeper's zkServer script.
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
	if err := c.Servers[0].Exec(ctx,
		"CREATE USER "+account+"@'%' IDENTIFIED BY '"+account+"'", "GRANT ALL ON *.* TO "+account+"@'%' WITH GRANT OPTION"); err != nil {
		return err
	}
	zooKeeper, err := c.startZooKeeper(ctx, base, zkServer)
	if err != nil {
		return err
	}
	for _, s := range c.Servers {
		if err := c.configure(s, zooKeeper); err != nil {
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
		p, err := c.Run(c.dirOf(s), c.program, "--config", c.file(s))
		if err != nil {
			return err
		}
		c.programs = append(c.programs, p)
	}
	_, err = c.AwaitHealthy(ctx)
	return err
}

// ask runs a mysync command for a server's host and returns its output.
func (c *Cluster) ask(ctx context.Context, s *bare.Server, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, c.program, append([]string{"--config", c.file(s)}, args...)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("mysync %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// AwaitHealthy waits until mysync could promote either of two replicas, and returns the primary.
func (c *Cluster) AwaitHealthy(ctx context.Context) (primary *bare.Server, err error) {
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
			err = fmt.Errorf("%s is writable, but mysync reports %s", primary.Name, said)
		}
		return err
	})
	for _, p := range c.programs {
		err = p.Explain(err)
	}
	return primary, err
}

// SwitchOver requests a switchover.
func (c *Cluster) SwitchOver(ctx context.Context, old *bare.Server) error {
	_, err := c.ask(ctx, old, "switch", "--from", old.IP, "--wait", "20s")
	return err
}

// Signal sends a signal to a server and its mysync process, but not to ZooKeeper.
func (c *Cluster) Signal(s *bare.Server, sig syscall.Signal) error {
	return errors.Join(c.programs[slices.Index(c.Servers, s)].Signal(sig), s.Signal(sig))
}
