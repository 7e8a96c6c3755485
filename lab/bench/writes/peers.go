package main

import (
	"context"
	"slices"

	"ha/lab/bench/bare"
	"ha/lab/bench/peers/galera"
	"ha/lab/bench/peers/group"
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
	flavor int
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

var kinds = slices.Concat(peers, differences)

// xenonReplica has the settings that Xenon's sample configuration gives a replica.
const xenonReplica = "SET GLOBAL sync_binlog = 1000, GLOBAL innodb_flush_log_at_trx_commit = 2"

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
