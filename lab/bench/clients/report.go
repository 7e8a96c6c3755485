package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"text/tabwriter"
	"time"

	"ha/lab/stage"
)

// shownFaults limits the errors that are quoted for each client.
const shownFaults = 5

// report prints a table, and returns the errors that the router's clients should not have seen.
func report(cs clients, name string, events []event) error {
	if len(events) == 0 {
		return nil
	}
	ms := func(d []time.Duration, p int) int64 { return stage.Percentile(d, p).Milliseconds() }
	fmt.Printf("\n%s, %d times:\n", name, len(events))
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "stack\tpath\terrors\tper %s\tat commit\tdeadlocks retried\tidle sessions lost\tpause p50\tp95\tgap p50\tp95\n", name)
	var errs []error
	for _, c := range cs {
		t := count(c, events)
		fmt.Fprintf(table, "%s\t%s\t%d\t%.2f\t%d\t%d\t%d\t%d ms\t%d ms\t%d ms\t%d ms\n", c.stack, c.path, t.errors,
			float64(t.errors)/float64(len(events)),
			len(t.atCommit), t.deadlocks, t.idleLost, ms(t.pauses, 50), ms(t.pauses, 95), ms(t.gaps, 50), ms(t.gaps, 95))
		if c.path == viaRouter {
			if t.deadlocks > 0 && !events[0].crash {
				errs = append(errs, fmt.Errorf("%s lost %d transactions at switchovers", c, t.deadlocks))
			}
			for _, fault := range t.faults[:min(len(t.faults), shownFaults)] {
				errs = append(errs, fmt.Errorf("%s, %s %s", c, name, fault))
			}
		}
	}
	errs = append(errs, table.Flush(), checkCommits(cs, events))
	for _, path := range []string{viaRouter, viaHAProxy} {
		var pauses []time.Duration
		for _, e := range events {
			pause, _ := e.waits(cs.activeOn(path))
			pauses = append(pauses, pause)
		}
		fmt.Printf("longest pause of any session through %s: p50 %d ms, p95 %d ms\n", path, ms(pauses, 50), ms(pauses, 95))
	}
	return errors.Join(errs...)
}

// checkRows compares the primary's rows with the answers that the clients got.
func checkRows(ctx context.Context, st *stage.Stage, cs clients) error {
	stored := map[int64]int{}
	err := st.OnPrimary(ctx, func(ctx context.Context, db *sql.DB) error {
		rows, err := db.QueryContext(ctx, "SELECT attempt FROM attempts")
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			var id int64
			if err := rows.Scan(&id); err != nil {
				return err
			}
			stored[id]++
		}
		return rows.Err()
	})
	if err != nil {
		return err
	}
	n := countRows(cs, stored)
	fmt.Printf("\n%d rows acknowledged, %d lost, %d written twice; %d committed although the client got an error\n",
		n.acknowledged, n.lost, n.doubled, n.unacknowledged)
	if n.lost+n.doubled > 0 {
		return errors.New("rows were lost or written twice")
	}
	return nil
}
