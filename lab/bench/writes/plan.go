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
	hotRow   = "hot"
	dump     = "dump"
	bulk     = "bulk"
	failover = "failover"
)

// plan is what the flags select.
type plan struct {
	columns           []kind // ha is the first
	workloads         []string
	clients           []int
	disks             []time.Duration
	rounds, kills     int
	period, killAfter time.Duration
	base              string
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

func parseFlags(flavor int) (p plan, err error) {
	columns := flag.String("columns", names(peers), "the columns beside ha; those of the other flavor are skipped. There are also "+names(differences))
	workloads := flag.String("workloads", "insert,sysbench,hot,dump,failover", "the workloads; there is also bulk")
	clients := flag.String("clients", "32", "numbers of clients; a dump always has 1, and a failover 32")
	disks := flag.String("syncs", "1ms", "how long a sync takes: disk for real syncs, or a duration")
	flag.IntVar(&p.rounds, "rounds", 5, "turns of each column in each comparison")
	flag.DurationVar(&p.period, "for", 4*time.Second, "how long the clients write in a turn, in whole seconds")
	flag.IntVar(&p.kills, "kills", 2, "failovers for each value of -syncs, and as many again with slow replicas")
	flag.DurationVar(&p.killAfter, "kill-after", 30*time.Second, "time at full load before each failover")
	flag.StringVar(&p.base, "base-address", "127.0.64.0", "base address of the sandbox; each other column uses two more networks")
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
	chosen, err := choose(*columns, strings.Split(names(kinds), ",")...)
	if err != nil {
		return p, err
	}
	for _, k := range kinds {
		if k.name == byHA || slices.Contains(chosen, k.name) && k.flavors&flavor != 0 {
			p.columns = append(p.columns, k)
		}
	}
	p.workloads, err = choose(*workloads, insert, sysbench, hotRow, dump, bulk, failover)
	return p, err
}

func names(of []kind) string {
	var all []string
	for _, k := range of {
		all = append(all, k.name)
	}
	return strings.Join(all, ",")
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
			switch workload {
			case failover:
			case dump:
				cells = append(cells, cell{delay, workload, 1})
			default:
				for _, n := range p.clients {
					cells = append(cells, cell{delay, workload, n})
				}
			}
		}
	}
	return cells
}
