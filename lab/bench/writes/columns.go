package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ha/commands/sandbox"
	"ha/internal/wait"
	"ha/lab/bench/bare"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/gtid"
)

// column is one of the clusters that are compared.
type column struct {
	kind
	login    stage.Login // at the primary
	servers  []server    // the primary is the first
	agents   []int       // process IDs
	unsynced []int       // the processes whose syncs take no time in this column's turns
	semisync bool
	borrowed bool // the servers belong to another column
	// count returns how many transactions a server has executed.
	count func(context.Context, *sql.DB) (uint64, error)
	// beside, if set, runs during each turn.
	beside func(context.Context) error
	stage  *stage.Stage
	stop   func()
}

type server struct {
	db  *sql.DB // as root
	pid int
}

// startColumns starts ha, and then the other columns, each in a network of its own. The caller closes the columns
// even after an error.
func startColumns(ctx context.Context, p plan, at site) ([]*column, error) {
	at.ha = &column{kind: p.columns[0], count: countGTIDs}
	columns := []*column{at.ha}
	if err := at.ha.setUp(ctx, p, at); err != nil || len(p.cells()) == 0 {
		return columns, err
	}
	errs := make([]error, len(p.columns))
	var all sync.WaitGroup
	for i, k := range p.columns[1:] {
		c := &column{kind: k, count: countGTIDs}
		columns = append(columns, c)
		own := at
		own.base, errs[i] = bare.Address(at.base, 2*256*i+256) // ha uses the network of its base, and the others the next
		if errs[i] == nil {
			all.Go(func() { errs[i] = c.setUp(ctx, p, own) })
		}
	}
	all.Wait()
	return columns, errors.Join(errs...)
}

func (c *column) setUp(ctx context.Context, p plan, at site) error {
	err := c.start(ctx, c, at)
	if err == nil && !c.borrowed {
		err = c.createTables(ctx, p.workloads)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	return nil
}

func (c *column) adopt(servers []*bare.Server, stop func()) {
	c.stop, c.login = stop, stage.Login{Addr: servers[0].IP + ":3306", User: "app", Password: "app"}
	for _, s := range servers {
		c.servers = append(c.servers, server{s.DB, s.PID()})
	}
}

func startHA(ctx context.Context, c *column, at site) error {
	st, err := stage.UpWith(ctx, at.binary, sandbox.Options{Base: at.base, Witnesses: -1, DefaultsFile: at.cnf})
	if err != nil {
		return err
	}
	c.stage = st
	c.stop = st.Down
	c.semisync = true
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
		place := len(c.servers)
		if n.Name == primary.Name {
			place = 0
		}
		c.servers = slices.Insert(c.servers, place, server{db, pids[0]})
		c.agents = append(c.agents, st.PIDs(n.Name, sandbox.KillAgent)...)
	}
	return nil
}

// pids returns the column's processes by role.
func (c *column) pids() [roles][]int {
	pids := [roles][]int{onAgents: c.agents}
	for i, s := range c.servers {
		role := min(i, onReplicas)
		pids[role] = append(pids[role], s.pid)
	}
	return pids
}

func countGTIDs(ctx context.Context, db *sql.DB) (uint64, error) {
	executed, err := load.Executed(ctx, db)
	return transactions(executed), err
}

// transactions returns how many transactions a server of either flavor has executed.
func transactions(executed gtid.Set) (n uint64) {
	for _, last := range executed.Latest() {
		n += last.Number
	}
	if n == 0 {
		return executed.Count()
	}
	return n
}

func countWriteSets(ctx context.Context, db *sql.DB) (n uint64, err error) {
	err = db.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'").Scan(new(string), &n)
	return n, err
}

// catchUp waits until the replicas have applied what the primary has now.
func (c *column) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, turnTimeout)
	defer cancel()
	want, err := c.count(ctx, c.servers[0].db)
	for _, s := range c.servers[1:] {
		for err == nil {
			var has uint64
			if has, err = c.count(ctx, s.db); err != nil || has >= want {
				break
			}
			err = wait.For(ctx, 20*time.Millisecond)
		}
	}
	if err != nil {
		return fmt.Errorf("wait until the replicas have caught up: %w", err)
	}
	return nil
}

// checkAcknowledged returns an error if a semi-sync primary does not wait for another host.
func (c *column) checkAcknowledged(ctx context.Context) error {
	if !c.semisync {
		return nil
	}
	var status string
	err := c.servers[0].db.QueryRowContext(ctx, "SHOW GLOBAL STATUS WHERE Variable_name IN ('Rpl_semi_sync_source_status', 'Rpl_semi_sync_master_status')").
		Scan(new(string), &status)
	if err == nil && status != "ON" {
		err = errors.New("semi-sync is off")
	}
	return err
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
