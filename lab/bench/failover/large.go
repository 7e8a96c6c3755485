package main

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"ha/lab/load"
	"ha/lab/stage"
)

// size describes how large a primary is.
type size struct{ logMB, memoryGB, clients int }

// spareClients is a sandbox's default connection limit.
const spareClients = 100

// maxLargeGap is how long clients may wait for the successor of a large server.
const maxLargeGap = time.Second

func (s size) large() bool { return s.memoryGB > 0 || s.clients > 0 }

// largeIn reports whether the primary is large in this round.
func (s size) largeIn(round int) bool { return s.large() && round%2 == 0 }

// compareSizes alternately kills a normal primary and a large one.
func compareSizes(ctx context.Context, binary, base string, rounds int, has size, pace time.Duration) error {
	if err := load.FilesFor(has.clients + 5*spareClients); err != nil {
		return err
	}
	gaps, verdict, err := measure(ctx, binary, base, 2*rounds, has, pace, nil)
	if err != nil {
		return err
	}
	var usual, large []time.Duration
	for i, gap := range gaps {
		if has.largeIn(i + 1) {
			large = append(large, gap)
		} else {
			usual = append(usual, gap)
		}
	}
	report("as usual", usual)
	report(fmt.Sprintf("with %d GB more and %d idle clients", has.memoryGB, has.clients), large)
	fmt.Printf("%s\nratio of p50: %s\n", verdict, stage.Compare(large, usual))
	if p50 := stage.Percentile(large, 50); p50 > maxLargeGap {
		return stage.Missed("too slow: clients of the large server wait for %s, and the goal is at most %s", ms(p50), maxLargeGap)
	}
	return nil
}

// enlarge makes a node's mysqld large until it exits or free is called.
func (s size) enlarge(ctx context.Context, st *stage.Stage, node string) (free func(), err error) {
	db, err := st.Root(node)
	if err != nil {
		return nil, err
	}
	dsn, err := st.DSN(node)
	if err == nil {
		err = hold(ctx, db, s.memoryGB)
	}
	if err == nil {
		_, err = db.ExecContext(ctx, fmt.Sprintf("SET GLOBAL max_connections = %d", s.clients+spareClients))
	}
	var idlers *load.Idlers
	if err == nil {
		idlers, err = load.Idle(ctx, dsn, s.clients)
	}
	if err != nil {
		db.Close()
		return nil, fmt.Errorf("load mysqld of %s with %d GB and %d clients: %w", node, s.memoryGB, s.clients, err)
	}
	return func() { idlers.Close(); db.Close() }, nil
}

// The memory that one session holds. max_allowed_packet limits the size of a variable.
const (
	variables = 20
	megabytes = 50 // each
)

// hold makes mysqld hold gb GB of memory until db is closed.
func hold(ctx context.Context, db *sql.DB, gb int) error {
	var set []string
	for i := range variables {
		set = append(set, fmt.Sprintf("@held%d = REPEAT('x', %d)", i, megabytes*1000*1000))
	}
	for range gb {
		c, err := db.Conn(ctx) // never closed: the session holds the memory
		if err == nil {
			_, err = c.ExecContext(ctx, "SET "+strings.Join(set, ", "))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
