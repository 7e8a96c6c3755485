package main

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The workloads.
const (
	insert   = "insert"
	sysbench = "sysbench"
	bulk     = "bulk"
	failover = "failover"
)

// plan is what the flags select.
type plan struct {
	columns, workloads []string
	clients            []int
	disks              []time.Duration
	rounds, kills      int
	period, killAfter  time.Duration
	goalsOnly          bool
	base               string
}

// cell is one situation in which the columns are compared.
type cell struct {
	disk     time.Duration
	workload string
	clients  int
}

func (c cell) String() string {
	return fmt.Sprintf("%s, %s, %d clients", diskName(c.disk), c.workload, c.clients)
}

func parseFlags() (p plan, err error) {
	columns := flag.String("columns", "ha,semisync,group", "ha (always runs), semisync, group (skipped on MariaDB), and ha-mysqld for acks_by=mysqld")
	workloads := flag.String("workloads", "insert,sysbench,bulk,failover", "the workloads")
	clients := flag.String("clients", "1,16,64", "numbers of clients; a failover always has 64")
	disks := flag.String("syncs", "disk,1ms", "how long a sync takes: disk for real syncs, or a duration")
	flag.IntVar(&p.rounds, "rounds", 5, "turns of each column in each comparison")
	flag.DurationVar(&p.period, "for", 4*time.Second, "length of a turn in whole seconds; the first quarter is not counted")
	flag.IntVar(&p.kills, "kills", 3, "failovers for each value of -syncs")
	flag.DurationVar(&p.killAfter, "kill-after", 30*time.Second, "time at full load before each failover")
	flag.BoolVar(&p.goalsOnly, "goals-only", false, "skip the comparisons that have no goal")
	flag.StringVar(&p.base, "base-address", "127.0.64.0", "base address of the sandbox; the other columns use the next three networks")
	flag.Parse()
	if p.rounds < 1 || p.kills < 1 || p.killAfter <= 0 || p.period < time.Second || p.period%time.Second != 0 {
		return p, errors.New("want positive -rounds, -kills and -kill-after, and whole seconds in -for")
	}
	for word := range strings.SplitSeq(*clients, ",") {
		n, err := strconv.Atoi(word)
		if err != nil || n < 1 || n > 80 { // a sandbox allows 100 connections
			return p, fmt.Errorf("-clients: %q is not a number from 1 to 80", word)
		}
		p.clients = append(p.clients, n)
	}
	for word := range strings.SplitSeq(*disks, ",") {
		delay, err := time.ParseDuration(word)
		if word != "disk" && (err != nil || delay <= 0) {
			return p, fmt.Errorf("-syncs: %q is neither disk nor a positive duration", word)
		}
		p.disks = append(p.disks, delay)
	}
	if p.columns, err = choose(*columns, columnNames...); err == nil {
		p.workloads, err = choose(*workloads, insert, sysbench, bulk, failover)
	}
	return p, err
}

func choose(list string, known ...string) ([]string, error) {
	words := strings.Split(list, ",")
	for _, word := range words {
		if !slices.Contains(known, word) {
			return nil, fmt.Errorf("%q is not one of %s", word, strings.Join(known, ", "))
		}
	}
	return words, nil
}

func (p plan) cells() (cells []cell) {
	for _, delay := range p.disks {
		for _, workload := range p.workloads {
			for _, n := range p.clients {
				if workload != failover {
					cells = append(cells, cell{delay, workload, n})
				}
			}
		}
	}
	return cells
}
