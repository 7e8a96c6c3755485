package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"sync"

	"ha/commands/sandbox"
	"ha/lab/bench/bare"
	"ha/lab/bench/peers/group"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// The columns.
const (
	byHA       = "ha"
	bySemisync = "semisync"
	byGroup    = "group"
	byMysqld   = "ha-mysqld"
)

var columnNames = []string{byHA, bySemisync, byGroup, byMysqld}

// column is one of the clusters that are compared.
type column struct {
	name    string
	login   stage.Login // at the primary
	servers []server    // the primary is the first
	agents  []int       // process IDs
	stage   *stage.Stage
	stop    func()
}

type server struct {
	db  *sql.DB // as root
	pid int
}

// startColumns starts ha, and then the other columns with the options of ha's servers. The caller closes the
// columns even after an error.
func startColumns(ctx context.Context, p plan, binary string) ([]*column, error) {
	ha := &column{name: byHA}
	columns := []*column{ha}
	if err := ha.startHA(ctx, binary, p.base); err != nil {
		return columns, err
	}
	version, err := mysqlctl.InstalledVersion(ctx, ha.stage.Mysqld)
	fmt.Println("server version:", version)
	if err != nil || len(p.cells()) == 0 {
		return columns, err
	}
	options, err := optionsOf(ha.servers[0].pid)
	if err != nil {
		return columns, err
	}
	for _, name := range columnNames[1:] {
		if slices.Contains(p.columns, name) && (name != byGroup || !mysqltest.IsMariaDB(version)) {
			columns = append(columns, &column{name: name})
		}
	}
	errs := make([]error, len(columns))
	var all sync.WaitGroup
	for i, c := range columns {
		all.Go(func() {
			err := c.startBeside(ctx, binary, p.base, options)
			if err == nil {
				err = c.createTables(ctx, p.workloads)
			}
			if err != nil {
				errs[i] = fmt.Errorf("%s: %w", c.name, err)
			}
		})
	}
	all.Wait()
	return columns, errors.Join(errs...)
}

// startBeside starts a column other than ha, in one of the three networks after base.
func (c *column) startBeside(ctx context.Context, binary, base string, options []string) error {
	next, err := bare.Address(base, 0)
	if err != nil {
		return err
	}
	switch c.name {
	case bySemisync:
		b, err := bare.New(ctx, base, slices.Concat(options, []string{"--sync-relay-log=10000"})...) // the default of both flavors
		if err != nil {
			return err
		}
		c.adopt(b.Servers, b.Close)
	case byGroup:
		g, err := group.New(ctx, next, slices.Concat(options, []string{"--loose-group-replication-ssl-mode=REQUIRED"}))
		if err != nil {
			return err
		}
		c.adopt(g.Servers, g.Close)
	case byMysqld:
		last, err := bare.Address(next, 256)
		if err != nil {
			return err
		}
		if err := c.startHA(ctx, binary, last); err != nil {
			return err
		}
		return c.stage.AcksBy(ctx, raftfsm.AcksByMysqld)
	}
	return nil
}

func (c *column) adopt(servers []*bare.Server, stop func()) {
	c.stop, c.login = stop, stage.Login{Addr: servers[0].IP + ":3306", User: "app", Password: "app"}
	for _, s := range servers {
		c.servers = append(c.servers, server{s.DB, s.PID()})
	}
}

func (c *column) startHA(ctx context.Context, binary, base string) error {
	st, err := stage.Up(ctx, binary, base)
	if err != nil {
		return err
	}
	c.stage, c.stop = st, st.Down
	primary, err := st.HealthyPrimary(ctx)
	if err != nil {
		return err
	}
	c.login = stage.App(primary.MySQL)
	for _, n := range st.Nodes {
		pids := st.PIDs(n.Name, sandbox.KillMysqld)
		if len(pids) != 1 {
			return fmt.Errorf("%s has %d servers", n.Name, len(pids))
		}
		db, err := st.Root(n.Name)
		if err != nil {
			return err
		}
		at := len(c.servers)
		if n.Name == primary.Name {
			at = 0
		}
		c.servers = slices.Insert(c.servers, at, server{db, pids[0]})
		c.agents = append(c.agents, st.PIDs(n.Name, sandbox.KillAgent)...)
	}
	return nil
}

// catchUp waits until the replicas have applied what the primary has now.
func (c *column) catchUp(ctx context.Context) error {
	for _, s := range c.servers[1:] {
		if err := load.AwaitExecuted(ctx, c.servers[0].db, s.db); err != nil {
			return err
		}
	}
	return nil
}

func closeColumns(columns []*column) {
	for _, c := range columns {
		for _, s := range c.servers {
			s.db.Close()
		}
		if c.stop != nil {
			c.stop()
			c.stop = nil
		}
	}
}
