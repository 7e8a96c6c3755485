// Package orchestrator runs three semi-sync servers managed by Orchestrator, for comparison. It does
// not build Orchestrator.
package orchestrator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"ha/lab/bench/bare"
)

const (
	account = "orchestrator"
	port    = 3306
	// requestTimeout limits one API request.
	requestTimeout = 30 * time.Second
)

// Cluster is three servers managed by Orchestrator.
type Cluster struct {
	*bare.Cluster
	api     string
	program *bare.Program
}

// New starts the servers in the network that follows base, a sandbox's base address, and starts
// Orchestrator with the settings for the fastest failover.
func New(ctx context.Context, base, program string) (*Cluster, error) {
	b, err := bare.New(ctx, base)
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
	primary := c.Servers[0]
	if err := primary.Exec(ctx, "CREATE USER "+account+"@'%' IDENTIFIED BY '"+account+"'", "GRANT ALL ON *.* TO "+account+"@'%'"); err != nil {
		return err
	}
	if err := c.tune(ctx, primary); err != nil {
		return err
	}
	listen := net.JoinHostPort(primary.IP, "3000")
	c.api = "http://" + listen + "/api/"
	settings, err := json.Marshal(map[string]any{
		"ListenAddress": listen, "BackendDB": "sqlite", "SQLite3DataFile": filepath.Join(c.Dir, "orchestrator.db"),
		"MySQLTopologyUser": account, "MySQLTopologyPassword": account, "ReplicationCredentialsQuery": "SELECT 'repl', 'repl'",
		"HostnameResolveMethod": "none", "MySQLHostnameResolveMethod": "none",
		"InstancePollSeconds": 1, "RecoverMasterClusterFilters": []string{"*"}, "DelayMasterPromotionIfSQLThreadNotUpToDate": true,
	})
	if err != nil {
		return err
	}
	file := filepath.Join(c.Dir, "orchestrator.conf.json")
	if err := os.WriteFile(file, settings, 0o600); err != nil {
		return err
	}
	c.program, err = c.Run(c.Dir, program, "--config="+file, "http")
	if err != nil {
		return err
	}
	_, err = c.AwaitHealthy(ctx)
	return err
}

// tune makes any new primary wait for acknowledgements only once a replica is attached (otherwise
// appliers would wait too), and makes replicas detect a silent source quickly.
func (c *Cluster) tune(ctx context.Context, primary *bare.Server) error {
	var errs []error
	for _, s := range c.Servers {
		errs = append(errs, s.Exec(ctx, "SET GLOBAL rpl_semi_sync_source_wait_no_replica=OFF", "SET GLOBAL rpl_semi_sync_source_enabled=ON",
			"SET GLOBAL replica_net_timeout=2"))
		if s != primary {
			errs = append(errs, s.Exec(ctx, "STOP REPLICA IO_THREAD", "START REPLICA IO_THREAD"))
		}
	}
	return errors.Join(errs...)
}

// ask sends an API request to Orchestrator.
func (c *Cluster) ask(ctx context.Context, what string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.api+what, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	var said struct{ Code, Message string }
	if err := json.Unmarshal(body, &said); err != nil || said.Code != "OK" {
		return fmt.Errorf("orchestrator: %s: %s: %s", what, resp.Status, body)
	}
	return nil
}

// AwaitHealthy waits until Orchestrator sees a primary with two replicas, and returns the primary.
func (c *Cluster) AwaitHealthy(ctx context.Context) (primary *bare.Server, err error) {
	err = bare.Await(ctx, func(ctx context.Context) error {
		if primary, err = c.Whole(ctx); err != nil {
			return err
		}
		for _, s := range c.Servers {
			if err := c.ask(ctx, fmt.Sprintf("discover/%s/%d", s.IP, port)); err != nil {
				return err
			}
		}
		return nil
	})
	return primary, c.program.Explain(err)
}

// SwitchOver requests a graceful takeover.
func (c *Cluster) SwitchOver(ctx context.Context, old *bare.Server) error {
	return c.ask(ctx, fmt.Sprintf("graceful-master-takeover-auto/%s/%d", old.IP, port))
}

// Signal sends a signal to a server, but not to Orchestrator.
func (c *Cluster) Signal(s *bare.Server, sig syscall.Signal) error { return s.Signal(sig) }
