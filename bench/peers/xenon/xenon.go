// Package xenon is three servers that Xenon looks after, to be compared with. Its programs are not
// built here, and it knows MySQL up to 8.0.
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

	"ha/bench/bare"
	"ha/internal/wait"
)

const (
	account = "xenon"
	port    = "8801"
	// askBound is how long its client may take.
	askBound = 30 * time.Second
	// switches is how often another one is asked to take the role over.
	switches = 20
)

var options = []string{
	"--super-read-only=ON", "--plugin-load-add=semisync_master.so;semisync_slave.so", "--loose-rpl-semi-sync-slave-enabled=ON",
	"--default-authentication-plugin=mysql_native_password",
}

// Cluster is such servers.
type Cluster struct {
	*bare.Cluster
	client   string
	programs []*bare.Program
}

// New starts them on the addresses of the network after base, a sandbox's, each with a program beside it
// that looks after it. The program's client is to be in the same directory, named xenoncli.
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
	if err := c.Servers[0].Exec(ctx, "CREATE USER "+account+"@'%' IDENTIFIED BY '"+account+"'", "GRANT ALL ON *.* TO "+account+"@'%' WITH GRANT OPTION"); err != nil {
		return err
	}
	var all []string
	for _, s := range c.Servers {
		endpoint := net.JoinHostPort(s.IP, port)
		all = append(all, endpoint)
		settings, err := json.Marshal(map[string]any{
			"server": map[string]any{"endpoint": endpoint},
			"raft": map[string]any{"meta-datadir": c.of(s), "heartbeat-timeout": 100, "election-timeout": 300, "admit-defeat-hearbeat-count": 3,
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
		if err := os.Mkdir(c.of(s), 0o700); err != nil {
			return err
		}
		file := filepath.Join(c.of(s), "xenon.json")
		if err := os.WriteFile(file, settings, 0o600); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(c.of(s), "config.path"), []byte(file), 0o600); err != nil {
			return err
		}
		p, err := c.Run(c.of(s), program, "-c", file, "-r", "FOLLOWER")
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
	_, err := c.Well(ctx)
	return err
}

// of is the directory of the program beside a server.
func (c *Cluster) of(s *bare.Server) string { return filepath.Join(c.Dir, "xenon-"+s.Name) }

// ask gives the program beside a server a command, and what it said.
func (c *Cluster) ask(ctx context.Context, s *bare.Server, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, askBound)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.client, args...)
	cmd.Dir = c.of(s)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("xenoncli %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// Well waits until two servers follow the third, whose program all take for their leader, and gives that.
func (c *Cluster) Well(ctx context.Context) (primary *bare.Server, err error) {
	err = bare.Await(ctx, func(ctx context.Context) error {
		if primary, err = c.Whole(ctx); err != nil {
			return err
		}
		for _, s := range c.Servers {
			if said, err := c.ask(ctx, s, "raft", "status"); err != nil || !strings.Contains(said, fmt.Sprintf("%q:%q", "leader", net.JoinHostPort(primary.IP, port))) {
				return errors.Join(fmt.Errorf("%s is open, and %s says %s", primary.Name, s.Name, said), err)
			}
		}
		return nil
	})
	for _, p := range c.programs {
		err = p.Explain(err)
	}
	return primary, err
}

// SwitchOver has another one than the primary take the role. It is asked again and again: the others
// do not vote for one that lacks a row.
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
			return errors.Join(errors.New("xenon: nobody takes the role over"), refused)
		}
	}
}

// Signal sends one to a server and to the program beside it.
func (c *Cluster) Signal(s *bare.Server, sig syscall.Signal) error {
	return errors.Join(c.programs[slices.Index(c.Servers, s)].Signal(sig), s.Signal(sig))
}
