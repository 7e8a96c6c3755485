// Package xenon runs three servers managed by Xenon, for comparison. It does not build Xenon, which
// supports MySQL up to 8.0.
package xenon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ha/internal/wait"
	"ha/lab/bench/bare"
)

const (
	account = "xenon"
	port    = "8801"
	// requestTimeout limits one xenoncli command.
	requestTimeout = 30 * time.Second
	// switches is the number of attempts at a switchover.
	switches = 20
)

var options = []string{
	"--super-read-only=ON", "--plugin-load-add=semisync_master.so;semisync_slave.so", "--loose-rpl-semi-sync-slave-enabled=ON",
	"--default-authentication-plugin=mysql_native_password",
}

// Cluster is three servers managed by Xenon.
type Cluster struct {
	*bare.Cluster
	client   string
	programs []*bare.Program
}

// New starts the servers, each with a Xenon process, in the network that follows base, a sandbox's
// base address. xenoncli must be in the same directory as program.
func New(ctx context.Context, base, program string) (*Cluster, error) {
	b, err := bare.Replicating(ctx, base, options)
	if err != nil {
		return nil, err
	}
	c := &Cluster{Cluster: b}
	if program, err = filepath.Abs(program); err == nil {
		err = c.start(ctx, program)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context, program string) error {
	c.client = filepath.Join(filepath.Dir(program), "xenoncli")
	if err := c.Servers[0].Exec(ctx,
		"CREATE USER "+account+"@'%' IDENTIFIED BY '"+account+"'", "GRANT ALL ON *.* TO "+account+"@'%' WITH GRANT OPTION"); err != nil {
		return err
	}
	var all []string
	for _, s := range c.Servers {
		endpoint := net.JoinHostPort(s.IP, port)
		all = append(all, endpoint)
		settings, err := json.Marshal(map[string]any{
			"server": map[string]any{"endpoint": endpoint},
			"raft": map[string]any{"meta-datadir": c.dirOf(s), "heartbeat-timeout": 100, "election-timeout": 300, "admit-defeat-hearbeat-count": 3,
				"leader-start-command": "true", "leader-stop-command": "true"},
			"mysql": map[string]any{"admin": account, "passwd": account, "host": s.IP, "port": 3306, "version": "mysql80", "monitor-disabled": true,
				"ping-timeout": 100, "admit-defeat-ping-count": 2},
			"replication": map[string]any{"user": "repl", "passwd": "repl"},
			"rpc":         map[string]any{"request-timeout": 500},
			"log":         map[string]any{"level": "INFO"},
		})
		if err != nil {
			return err
		}
		if err := os.Mkdir(c.dirOf(s), 0o700); err != nil {
			return err
		}
		file := filepath.Join(c.dirOf(s), "xenon.json")
		if err := os.WriteFile(file, settings, 0o600); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(c.dirOf(s), "config.path"), []byte(file), 0o600); err != nil {
			return err
		}
		p, err := c.Run(c.dirOf(s), program, "-c", file, "-r", "FOLLOWER")
		if err != nil {
			return err
		}
		c.programs = append(c.programs, p)
	}
	for _, s := range c.Servers {
		err := bare.Await(ctx, func(ctx context.Context) error {
			_, err := c.ask(ctx, s, "cluster", "add", strings.Join(all, ","))
			return err
		})
		if err != nil {
			return err
		}
	}
	_, err := c.AwaitHealthy(ctx)
	return err
}

// dirOf returns the directory of a server's Xenon process.
func (c *Cluster) dirOf(s *bare.Server) string { return filepath.Join(c.Dir, "xenon-"+s.Name) }

// ask runs a xenoncli command for a server and returns its output.
func (c *Cluster) ask(ctx context.Context, s *bare.Server, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.client, args...)
	cmd.Dir = c.dirOf(s)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("xenoncli %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// AwaitHealthy waits until all nodes agree on a leader and replicate from it, and returns it.
func (c *Cluster) AwaitHealthy(ctx context.Context) (primary *bare.Server, err error) {
	err = bare.Await(ctx, func(ctx context.Context) error {
		if primary, err = c.Whole(ctx); err != nil {
			return err
		}
		for _, s := range c.Servers {
			if said, err := c.ask(ctx, s, "raft", "status"); err != nil ||
				!strings.Contains(said, fmt.Sprintf("%q:%q", "leader", net.JoinHostPort(primary.IP, port))) {
				return errors.Join(fmt.Errorf("%s is writable, but %s reports %s", primary.Name, s.Name, said), err)
			}
		}
		return nil
	})
	for _, p := range c.programs {
		err = p.Explain(err)
	}
	return primary, err
}

// SwitchOver asks a replica to become the leader. It retries, because the others do not vote for
// a node that lacks a row.
func (c *Cluster) SwitchOver(ctx context.Context, old *bare.Server) error {
	for i := 0; ; i++ {
		next := c.Servers[i%len(c.Servers)]
		if next == old {
			continue
		}
		_, refused := c.ask(ctx, next, "raft", "trytoleader")
		ended := time.Now().Add(time.Second)
		for time.Now().Before(ended) {
			if open, err := c.Open(ctx); err == nil && open != old {
				return nil
			}
			if err := wait.For(ctx, 20*time.Millisecond); err != nil {
				return err
			}
		}
		if i > switches {
			return errors.Join(errors.New("xenon: no node has become the leader"), refused)
		}
	}
}

// Signal sends a signal to a server and its Xenon process.
func (c *Cluster) Signal(s *bare.Server, sig syscall.Signal) error {
	return errors.Join(c.programs[slices.Index(c.Servers, s)].Signal(sig), s.Signal(sig))
}
