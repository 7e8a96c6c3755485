package main

import (
	"context"
	"slices"

	"ha/lab/bench/bare"
	"ha/lab/bench/peers/galera"
	"ha/lab/bench/peers/group"
	"ha/raftfsm"
)

// The columns that have goals.
const (
	byHA     = "ha"
	byXenon  = "xenon"
	byGalera = "galera"
	byGroup  = "group"
)

// The flavors on which a column runs.
const (
	onMySQL = 1 << iota
	onMariaDB
	onBoth = onMySQL | onMariaDB
)

// site is where and from what a column is started.
type site struct {
	base   string  // the base address
	cnf    string  // the my.cnf of all servers
	binary string  // ha
	ha     *column // already started
}

// kind describes a column.
type kind struct {
	name    string
	flavors int
	holds   string // where an acknowledged commit is, or what the column measures
	start   func(ctx context.Context, c *column, at site) error
}

// peers are what people run, each with its own usual settings.
var peers = []kind{
	{byHA, onBoth, "on the primary's disk and on another host's", startHA},
	{"single", onBoth, "on the only server's disk", startSingle},
	{byXenon, onBoth, "on the primary's disk and in another host's memory", xenonWith(bare.Settings{}, xenonReplica)},
	{byGalera, onMariaDB, "on one disk and in the memory of all nodes", galeraWith(nil)},
	{"galera-fast", onMariaDB, "in the memory of all nodes, and on no disk", galeraWith(galera.Unsynced)},
	{byGroup, onMySQL, "on the primary's disk and in the memory of a majority", startGroup},
}

// differences are columns that differ from xenon or from ha in one thing.
var differences = []kind{
	{"xenon+tls", onMariaDB, "as in xenon, replicated with TLS", xenonWith(bare.Settings{TLS: true}, xenonReplica)},
	{"xenon+ps", onMariaDB, "as in xenon, with ha's Performance Schema", xenonWith(bare.Settings{Options: instruments}, xenonReplica)},
	{"xenon+appliers", onBoth, "as in xenon, with ha's appliers", xenonWith(bare.Settings{Options: appliers}, xenonReplica)},
	{"xenon+syncs", onBoth, "as in xenon+appliers, whose replicas sync their commits", xenonWith(bare.Settings{Options: appliers})},
	{"ha-agent-syncs", onBoth, "as in ha, if the agents' syncs took no time", haWithoutSyncsOf(onAgents)},
	{"ha-replica-syncs", onBoth, "as in ha, if the replicas' syncs took no time", haWithoutSyncsOf(onReplicas)},
	{"ha-mysqld", onBoth, "as in ha, with acks_by=mysqld", startAcksByMysqld},
}

var kinds = slices.Concat(peers, differences)

// xenonReplica has the settings that Xenon's sample configuration gives a replica.
const xenonReplica = "SET GLOBAL sync_binlog = 1000, GLOBAL innodb_flush_log_at_trx_commit = 2"

var (
	instruments = []string{"--performance-schema=ON", "--performance-schema-instrument=wait/lock/metadata/sql/mdl=ON",
		"--performance-schema-consumer-events-statements-current=ON"}
	appliers = []string{"--loose-replica-parallel-workers=16", "--loose-slave-parallel-threads=8", "--loose-slave-parallel-mode=minimal"}
)

func startSingle(ctx context.Context, c *column, at site) error {
	b, err := bare.Single(ctx, at.base, bare.Settings{Cnf: at.cnf})
	if err == nil {
		c.adopt(b.Servers, b.Close)
	}
	return err
}

// xenonWith starts stock semi-sync, and runs the statements on its replicas.
func xenonWith(settings bare.Settings, onReplicas ...string) func(context.Context, *column, site) error {
	return func(ctx context.Context, c *column, at site) error {
		settings.Cnf = at.cnf
		settings.Options = append(slices.Clone(settings.Options), "--sync-relay-log=10000") // the default of both flavors
		b, err := bare.NewWith(ctx, at.base, settings)
		if err != nil {
			return err
		}
		c.adopt(b.Servers, b.Close)
		c.semisync = true
		for _, s := range b.Servers[1:] {
			if err := s.Exec(ctx, onReplicas...); err != nil {
				return err
			}
		}
		return nil
	}
}

func galeraWith(options []string) func(context.Context, *column, site) error {
	return func(ctx context.Context, c *column, at site) error {
		b, err := galera.New(ctx, at.base, bare.Settings{Cnf: at.cnf, Options: options}, "")
		if err == nil {
			c.adopt(b.Servers, b.Close)
			c.count = countWriteSets
		}
		return err
	}
}

func startGroup(ctx context.Context, c *column, at site) error {
	g, err := group.New(ctx, at.base, bare.Settings{Cnf: at.cnf})
	if err == nil {
		c.adopt(g.Servers, g.Close)
	}
	return err
}

// haWithoutSyncsOf returns a column that uses ha's servers, while the syncs of some processes return at once.
func haWithoutSyncsOf(role int) func(context.Context, *column, site) error {
	return func(_ context.Context, c *column, at site) error {
		c.login, c.servers, c.agents = at.ha.login, at.ha.servers, at.ha.agents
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
