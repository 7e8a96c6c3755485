package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/stage"
)

// cluster is three nodes, a router and a directory for backups.
type cluster struct {
	stage.Stage
	servers map[string]server
	primary string
	// applierErrors are the errors that have stopped an applier.
	applierErrors []string
}

// patientPolicy keeps a busy machine and blocked appliers from causing failovers or asynchronous commits.
var patientPolicy = []string{"lease=40s", "dead_after=8s", "hung_after=20m", "ack_stalled=20m", "acker_gone=20m", "acks_short=20m",
	"max_acker_lag=1h", "max_takeover=1h", "router_drain=15s", "cool_down=0"}

func (c *cluster) start(ctx context.Context, r *run, engine string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	c.Dir = filepath.Join(r.scratch, "cluster")
	o := sandbox.Options{Dir: c.Dir + "/sandbox", DefaultsFile: c.Dir + "/my.cnf", Base: "127.0.0.0", Witnesses: -1,
		Router: true, Binary: c.Dir + "/ha", Mysqld: r.mysqld}
	settings := append(r.flavor.myCnf(engine), "connect_timeout=120\n"...)
	program, err := os.ReadFile(r.ha) // a new build must not change the batch halfway
	err = errors.Join(err, os.MkdirAll(c.store(), 0o700), os.WriteFile(o.Binary, program, 0o700),
		os.WriteFile(o.DefaultsFile, settings, 0o600))
	if err != nil {
		return err
	}
	c.Sandbox, _, err = sandbox.Up(ctx, o)
	if err != nil {
		return err
	}
	c.servers = map[string]server{}
	for _, n := range c.Nodes {
		c.servers[n.Name], err = connect(c.socket(n.Name))
		if err != nil {
			return err
		}
	}
	if err := errors.Join(c.Set(ctx, patientPolicy...), r.linkData(o.Dir), c.findPrimary(ctx)); err != nil {
		return err
	}
	return c.source().setUp(ctx, r.flavor)
}

// stop kills the cluster, and keeps only its logs, in dir.
func (c *cluster) stop(dir string) error {
	defer os.RemoveAll(c.Dir)
	if c.Sandbox == nil {
		return nil
	}
	for _, s := range c.servers {
		s.Close()
	}
	_, err := c.Kill(sandbox.RouterName, sandbox.KillHost)
	for _, what := range []string{sandbox.KillAgent, sandbox.KillMysqld} {
		for _, n := range c.Nodes {
			_, killErr := c.Kill(n.Name, what)
			err = errors.Join(err, killErr)
		}
	}
	logs, _ := filepath.Glob(c.NodeDir("*") + "/*.log")
	for _, file := range logs {
		text, readErr := os.ReadFile(file)
		name := filepath.Base(filepath.Dir(file)) + "-" + filepath.Base(file)
		err = errors.Join(err, readErr, os.WriteFile(filepath.Join(dir, name), text, 0o644))
	}
	return errors.Join(err, stage.CheckSandboxKills(c.Sandbox))
}

func (c *cluster) store() string { return filepath.Join(c.Dir, "backups") }

func (c *cluster) socket(node string) string { return filepath.Join(c.NodeDir(node), "mysqld.sock") }

func (c *cluster) source() server { return c.servers[c.primary] }

func (c *cluster) replicas() []string {
	var names []string
	for _, n := range c.Nodes {
		if n.Name != c.primary {
			names = append(names, n.Name)
		}
	}
	return names
}

var errDistrusted = errors.New("the failover is blocked, because every replica is unverified")

// distrustsAll reports whether a failover waits for an operator, because the replicas' data are in doubt.
func (c *cluster) distrustsAll(ctx context.Context) bool {
	status, err := c.Status(ctx)
	issues := map[string]int{}
	for _, issue := range status.Issues {
		issues[issue.Code]++
	}
	return err == nil && issues[coded.CodeFailoverBlocked] > 0 && issues[coded.CodeUnverified] == len(c.Nodes)-1
}

// findPrimary waits until the cluster has a primary that accepts writes.
func (c *cluster) findPrimary(ctx context.Context) error {
	var blocked error
	err := stage.Await(ctx, patience, func(ctx context.Context) error {
		if c.distrustsAll(ctx) {
			blocked = errDistrusted
			return nil
		}
		name, err := c.Primary(ctx)
		if err != nil {
			return err
		}
		var readOnly bool
		if err := c.servers[name].QueryRowContext(ctx, "SELECT @@read_only").Scan(&readOnly); err != nil {
			return err
		}
		if readOnly {
			return fmt.Errorf("%s is read-only", name)
		}
		c.primary = name
		return nil
	})
	return errors.Join(err, blocked)
}

// applierRecovery is how long ha may take to get a stopped applier going again.
const applierRecovery = time.Minute

// catchUp waits until both replicas have the same transactions as the primary. With a backlog, a server's parallel workers
// can fail on an order that it wrongly allows. Such an error is recorded, and is a failure only if it lasts.
func (c *cluster) catchUp(ctx context.Context) error {
	var replicas []server
	for _, name := range c.replicas() {
		replicas = append(replicas, c.servers[name])
	}
	err := c.source().awaitReplicas(ctx, replicas...)
	if errors.Is(err, errApplier) {
		c.applierErrors = append(c.applierErrors, err.Error())
	}
	for began := time.Now(); errors.Is(err, errApplier) && time.Since(began) < applierRecovery; {
		time.Sleep(time.Second)
		err = c.source().awaitReplicas(ctx, replicas...)
	}
	return err
}

// command returns a command of ha on the primary's host.
func (c *cluster) command(ctx context.Context, args ...string) *exec.Cmd {
	return stage.Command(ctx, c.Binary, append(args, "--config", filepath.Join(c.NodeDir(c.primary), "ha.toml"))...)
}

func (c *cluster) ha(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	return stage.Output(c.command(ctx, args...))
}
