// Command writes compares ha's writes with those of one server, stock semi-sync, Galera and Group Replication, and
// measures a failover under overload. "Writes" in docs/design/benchmarks.md describes the method.
//
// The output has the medians of the rounds. The rates are commits per second, or rows per second for a dump. lag is
// how long the slowest replica needed after the load. Syncs and CPU time are given for the primary, for both replicas
// together, and for all agents together. A sync's time includes the wait for a processor. Of an agent's syncs, only those
// of its log are counted. A goal is met or missed only if the whole interval is on one side of it.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ha/lab/bench/bare"
	"ha/lab/mycnf"
	"ha/lab/stage"
)

// sizes are all that the servers' my.cnf adds to the distribution's. Some only undo the small sizes of a sandbox.
const sizes = `innodb_buffer_pool_size = 512M
loose_innodb_redo_log_capacity = 256M
max_connections = 151
table_open_cache = 2000
[mariadb]
innodb_log_file_size = 256M`

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	began := time.Now()
	isMariaDB, err := bare.IsMariaDB(ctx)
	if err != nil {
		return err
	}
	flavor := onMySQL
	if isMariaDB {
		flavor = onMariaDB
	}
	p, err := parseFlags(flavor)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "ha-writes-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	at := site{flavor: flavor, base: p.base}
	at.binary, err = build(ctx, dir)
	if err != nil {
		return err
	}
	at.cnf, err = mycnf.Write(dir, sizes)
	if err != nil {
		return err
	}
	d := &disk{path: filepath.Join("/dev/shm", filepath.Base(dir))}
	defer os.Remove(d.path)
	if err := d.attach(ctx, dir); err != nil {
		return err
	}
	columns, err := startColumns(ctx, p, at)
	defer closeColumns(columns)
	if err != nil {
		return err
	}
	fmt.Printf("set up %s %s in %.0f s; an acknowledged commit is:\n",
		columns[0].stage.Flavor.Product(), columns[0].stage.Flavor.Series(), time.Since(began).Seconds())
	for _, c := range columns {
		fmt.Printf("  %-16s %s\n", c.name, c.holds)
	}

	var verdicts []verdict
	for _, c := range p.cells() {
		found, err := measureCell(ctx, p, d, c, columns)
		if err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
		found.print(c)
		verdicts = append(verdicts, judge(c, found)...)
	}
	closeColumns(columns[1:])
	if slices.Contains(p.workloads, failover) {
		var more []verdict
		more, err = measureFailovers(ctx, p, d, columns[0].stage)
		verdicts = append(verdicts, more...)
	}
	fmt.Printf("\nfinished after %.0f s\n", time.Since(began).Seconds())
	return errors.Join(err, printVerdicts(verdicts))
}

// measureCell lets the columns take turns. Each round begins with another column, to cancel out drift.
func measureCell(ctx context.Context, p plan, d *disk, c cell, columns []*column) (results, error) {
	found := results{}
	for round := range p.rounds {
		for i := range columns {
			col := columns[(round+i)%len(columns)]
			s, err := col.turn(ctx, d, c, p.period)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", col.name, err)
			}
			found[col.name] = append(found[col.name], s)
		}
	}
	return found, nil
}
