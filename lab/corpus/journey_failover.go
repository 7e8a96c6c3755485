package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"ha/commands/sandbox"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// failover plays the tests while the replicas apply nothing. It then kills the primary's host and takes the transactions
// out of the relay logs, so that only the agents have them. It begins with the backup that the restore will need.
func (b *batch) failover(ctx context.Context) error {
	c := &b.cluster
	if _, err := c.ha(ctx, "backup", "config", "to="+c.store(), "verify=never", "interval=1s", "--timeout=1m"); err != nil {
		return err
	}
	if err := errors.Join(c.backUp(ctx), c.AcksBy(ctx, raftfsm.AcksByAgent), c.catchUp(ctx)); err != nil {
		return err
	}
	var blocked []*blockedReplica
	for _, name := range c.replicas() {
		replica, err := c.blockApplier(ctx, name)
		if err != nil {
			return err
		}
		defer mysqltest.DiscardSession(replica.lock)
		blocked = append(blocked, replica)
	}
	if err := b.playRouted(ctx, 0); err != nil {
		return err
	}
	want, err := c.source().snapshot(ctx)
	if err != nil {
		return err
	}
	b.compareRowCounts(want)

	old := c.primary
	if err := b.loseRelayLogsAndPrimary(ctx, blocked); err != nil {
		return err
	}
	if err := c.findPrimary(ctx); err != nil {
		return err
	}
	got, err := c.source().snapshot(ctx)
	if err != nil {
		return err
	}
	b.compare("tables on the new primary", want, got)
	if err := c.Revive(ctx, old); err != nil {
		return err
	}
	return b.compareReplicas(ctx)
}

// compareRowCounts compares the primary with the direct runs. The values can differ, because they include times.
func (b *batch) compareRowCounts(got snapshot) {
	for _, t := range b.tests {
		for name, want := range t.direct.Tables {
			table, exists := got[name]
			if !exists || table.Rows != want.Rows {
				b.fail("%s is missing or has %d rows, and %d after a direct run", b.describe(name), table.Rows, want.Rows)
			}
			b.count("rows left by the tests", table.Rows)
		}
	}
}

// blockedReplica is a replica whose applier waits for a global read lock.
type blockedReplica struct {
	lock    *sql.Conn
	server  server
	pid     int
	pattern string           // matches its relay logs
	sizes   map[string]int64 // of the relay logs when it was blocked
}

func (c *cluster) blockApplier(ctx context.Context, node string) (*blockedReplica, error) {
	r := &blockedReplica{server: c.servers[node], pattern: c.NodeDir(node) + "/data/relay-bin.[0-9]*"}
	var pidFile string // the node may also run the temporary server of a backup
	if err := r.server.QueryRowContext(ctx, "SELECT @@pid_file").Scan(&pidFile); err != nil {
		return nil, err
	}
	text, err := os.ReadFile(pidFile)
	if err != nil {
		return nil, err
	}
	r.pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return nil, err
	}
	r.sizes, err = fileSizes(r.pattern)
	if err != nil {
		return nil, err
	}
	r.lock, err = r.server.Conn(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := r.lock.ExecContext(ctx, "FLUSH TABLES WITH READ LOCK"); err != nil {
		return nil, errors.Join(err, r.lock.Close())
	}
	return r, nil
}

func (b *batch) loseRelayLogsAndPrimary(ctx context.Context, replicas []*blockedReplica) error {
	for _, r := range replicas {
		schemas, err := r.server.schemas(ctx)
		if err != nil {
			return err
		}
		if len(schemas) > 0 {
			return fmt.Errorf("a blocked replica has applied transactions: it has the schema %s", schemas[0])
		}
	}
	for _, r := range replicas {
		if err := freeze(ctx, r.pid); err != nil {
			return err
		}
	}
	if _, err := b.cluster.Kill(b.cluster.primary, sandbox.KillHost); err != nil {
		return err
	}
	for _, r := range replicas {
		sizes, err := fileSizes(r.pattern)
		for file, size := range sizes {
			b.count("kB removed from relay logs", int(size-r.sizes[file])/1000)
			err = errors.Join(err, os.Truncate(file, r.sizes[file]))
		}
		if err := errors.Join(err, syscall.Kill(r.pid, syscall.SIGKILL)); err != nil {
			return err
		}
	}
	return nil
}

func freeze(ctx context.Context, pid int) error {
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return err
	}
	return stage.Await(ctx, patience, func(context.Context) error {
		if !mysqltest.AllStopped(pid) {
			return errors.New("mysqld still runs")
		}
		return nil
	})
}

func fileSizes(pattern string) (map[string]int64, error) {
	files, _ := filepath.Glob(pattern)
	if len(files) == 0 {
		return nil, fmt.Errorf("no file matches %s", pattern)
	}
	sizes := map[string]int64{}
	for _, file := range files {
		info, err := os.Stat(file)
		if err != nil {
			return nil, err
		}
		sizes[file] = info.Size()
	}
	return sizes, nil
}
