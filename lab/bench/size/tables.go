package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"ha/mysqlctl"
)

const (
	usualTables = 1000
	partitions  = 200 // of a table
)

// measureTables times starting and cloning with few and with many tables.
func (b *bench) measureTables(ctx context.Context) error {
	if b.tables == 0 {
		return nil
	}
	donor, err := b.open(ctx, "tables", "--innodb-flush-method=nosync", "--table-open-cache=400")
	if err != nil {
		return err
	}
	defer donor.end()
	recipient, err := b.open(ctx, "copy")
	if err != nil {
		return err
	}
	defer recipient.end()
	if err := donor.Accounts.EnsureReplicationAccount(ctx, account, password); err != nil {
		return err
	}
	made := 0
	var count [2]int
	var start, clone, quiet [2]time.Duration
	for i, n := range []int{usualTables, b.tables} {
		if made, err = b.fill(ctx, donor, made, n); err != nil {
			return err
		}
		count[i] = made
		start[i], err = b.restart(ctx, donor)
		if err != nil {
			return err
		}
		clone[i], quiet[i], err = b.clone(ctx, donor, recipient)
		if err != nil {
			return err
		}
	}
	b.count("tablespaces", count[0], count[1])
	b.took("a start", start[0], start[1], 0)
	b.took("a copy by CLONE", clone[0], clone[1], 0)
	b.took("longest time without progress", quiet[0], quiet[1], maxQuiet)
	return nil
}

// fill creates tablespaces until there are n or time runs out. It uses partitions, which are ten
// times faster to create than tables.
func (b *bench) fill(ctx context.Context, s *server, have, n int) (int, error) {
	if _, err := s.root.ExecContext(ctx, "SET GLOBAL innodb_flush_log_at_trx_commit = 0, GLOBAL sync_binlog = 0"); err != nil {
		return 0, err
	}
	if _, err := s.root.ExecContext(ctx, "CREATE SCHEMA IF NOT EXISTS size"); err != nil {
		return 0, err
	}
	end := time.Now().Add(b.prepare)
	for have < n && time.Now().Before(end) {
		more := min(partitions, n-have)
		if _, err := s.root.ExecContext(ctx,
			fmt.Sprintf("CREATE TABLE size.t%d (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS %d", have, more)); err != nil {
			return have, err
		}
		have += more
	}
	return have, nil
}

// restart shuts the server down cleanly and returns how long it takes to start.
func (b *bench) restart(ctx context.Context, s *server) (time.Duration, error) {
	limited, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	if err := s.Stop(limited); err != nil {
		return 0, err
	}
	began := time.Now()
	err := s.Start(limited)
	took := time.Since(began)
	return took, errors.Join(err, s.Primary.OpenWrites(ctx))
}

// clone clones one server to another and returns the duration and the longest time without progress.
func (b *bench) clone(ctx context.Context, from, by *server) (took, quiet time.Duration, err error) {
	c := from.Config()
	src := mysqlctl.Source{Host: c.Host, Port: c.Port, User: account, Password: password}
	dir := filepath.Join(b.dir, "clone")
	began := time.Now()
	moved, last := began, mysqlctl.CloneProgress{}
	err = by.Cloner.Clone(ctx, src, dir, 0, func(p mysqlctl.CloneProgress) {
		if p != last {
			quiet = max(quiet, time.Since(moved))
			moved, last = time.Now(), p
		}
	})
	took = time.Since(began)
	return took, quiet, errors.Join(err, os.RemoveAll(dir))
}
