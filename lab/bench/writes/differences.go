package main

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/internal/wait"
	"ha/lab/bench/bare"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/flavor/detect"
	"ha/raftfsm"
)

// differences are columns that differ from xenon or from ha in one thing.
var differences = []kind{
	{"xenon+tls", onMariaDB, "as in xenon, replicated with TLS", xenonWith(bare.Settings{TLS: true}, xenonReplica)},
	{"xenon+ps", onMariaDB, "as in xenon, with ha's Performance Schema", xenonWith(bare.Settings{Options: instruments}, xenonReplica)},
	{"xenon+streams", onBoth, "as in xenon, with a second stream of the log for each replica", xenonBeside(readStreams)},
	{"xenon+polls", onBoth, "as in xenon, with an agent's polls of each server", xenonBeside(pollServers)},
	{"xenon+appliers", onBoth, "as in xenon, with ha's appliers", xenonWith(bare.Settings{Options: appliers}, xenonReplica)},
	{"xenon+syncs", onBoth, "as in xenon+appliers, whose replicas sync their commits", xenonWith(bare.Settings{Options: appliers})},
	{"ha-agent-syncs", onBoth, "as in ha, if the agents' syncs took no time", haWithoutSyncsOf(onAgents)},
	{"ha-replica-syncs", onBoth, "as in ha, if the replicas' syncs took no time", haWithoutSyncsOf(onReplicas)},
	{"ha-mysqld", onBoth, "as in ha, with acks_by=mysqld", startAcksByMysqld},
}

var (
	instruments = []string{"--performance-schema=ON", "--performance-schema-instrument=wait/lock/metadata/sql/mdl=ON",
		"--performance-schema-consumer-events-statements-current=ON"}
	appliers = []string{"--loose-replica-parallel-workers=16", "--loose-slave-parallel-threads=16", "--loose-slave-parallel-mode=minimal"}
)

// xenonBeside starts the column xenon, with more work during its turns.
func xenonBeside(work func(context.Context, *column, site) error) func(context.Context, *column, site) error {
	return func(ctx context.Context, c *column, at site) error {
		c.beside = func(ctx context.Context) error { return work(ctx, c, at) }
		return xenonWith(bare.Settings{}, xenonReplica)(ctx, c, at)
	}
}

// readStreams saves the primary's new events once more for each replica, until ctx ends.
func readStreams(ctx context.Context, c *column, at site) error {
	primary := c.servers[0].db
	if _, err := primary.ExecContext(ctx, "FLUSH LOCAL BINARY LOGS"); err != nil {
		return err
	}
	logs, err := load.Table(ctx, primary, "SHOW BINARY LOGS")
	if err != nil {
		return err
	}
	host, _, err := net.SplitHostPort(c.login.Addr)
	if err != nil {
		return err
	}
	reader, idOption := "mysqlbinlog", "--connection-server-id"
	if at.flavor == onMariaDB {
		reader, idOption = "mariadb-binlog", "--stop-never-slave-server-id"
	}
	all, ctx := errgroup.WithContext(ctx)
	for i := range c.servers[1:] {
		all.Go(func() error {
			_, err := stage.Output(stage.Command(ctx, filepath.Join(filepath.Dir(at.ha.stage.Mysqld), reader), "--no-defaults",
				"--read-from-remote-server", "--host="+host, "--user=repl", "--password=repl", "--raw", "--stop-never",
				fmt.Sprintf("%s=%d", idOption, 100+i), fmt.Sprintf("--result-file=%s.%d.", at.cnf, i), logs[len(logs)-1]["Log_name"]))
			return err
		})
	}
	return all.Wait()
}

// pollEvery is how often the agent of a busy server reads its status.
const pollEvery = 200 * time.Millisecond

// pollServers reads each server's status with an agent's queries, until ctx ends.
func pollServers(ctx context.Context, c *column, _ site) error {
	all, ctx := errgroup.WithContext(ctx)
	for _, s := range c.servers {
		all.Go(func() error { return poll(ctx, s.db) })
	}
	return all.Wait()
}

func poll(ctx context.Context, root *sql.DB) error {
	var socket string
	if err := root.QueryRowContext(ctx, "SELECT @@socket").Scan(&socket); err != nil {
		return err
	}
	db, err := sql.Open("mysql", "root@unix("+socket+")/?multiStatements=true&interpolateParams=true&sql_mode=ANSI_QUOTES")
	if err != nil {
		return err
	}
	defer db.Close()
	read := func(ctx context.Context, scan func(*sql.Rows) error, query string, args ...any) error {
		rows, err := db.QueryContext(ctx, query, args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		if err := scan(rows); err != nil {
			return err
		}
		return rows.Err()
	}
	info, err := detect.Inspect(ctx, read, nil)
	for err == nil && wait.Sleep(ctx, pollEvery) {
		_, err = info.Flavor.Status(ctx, read)
	}
	return err
}

// haWithoutSyncsOf returns a column that uses ha's servers, while the syncs of some processes return at once.
func haWithoutSyncsOf(role int) func(context.Context, *column, site) error {
	return func(_ context.Context, c *column, at site) error {
		c.login = at.ha.login
		c.servers = at.ha.servers
		c.agents = at.ha.agents
		c.semisync, c.borrowed = true, true
		c.unsynced = c.pids()[role]
		return nil
	}
}

func startAcksByMysqld(ctx context.Context, c *column, at site) error {
	if err := startHA(ctx, c, at); err != nil {
		return err
	}
	return c.stage.AcksBy(ctx, raftfsm.AcksByMysqld)
}
