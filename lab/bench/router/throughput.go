package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"text/tabwriter"
	"time"

	"ha/lab/stage"
	"ha/lab/stage/relay"
)

// wantThroughput is the goal for the router without TLS, relative to HAProxy.
const wantThroughput = 0.9

var queriesLine = regexp.MustCompile(`queries:\s+([1-9]\d*)\s+\((\d+\.\d+) per sec`)

// path is a way to the primary, with its measurements.
type path struct {
	name, addr string
	relay      *relay.Relay // nil for the direct path

	rates   []float64 // queries per second in each round
	queries float64
	cpu     time.Duration
}

// throughput compares sysbench's point selects on each path.
func throughput(ctx context.Context) error {
	return relay.WithHAProxy(ctx, *binary, *base, comparePaths)
}

func comparePaths(ctx context.Context, st *stage.Stage, haproxy *relay.Relay) error {
	plain, err := relay.Router(ctx, st, 7446, "--server-tls", "off")
	if err != nil {
		return err
	}
	defer plain.Stop()
	verified, err := relay.Router(ctx, st, 7448, "--server-tls", "verify")
	if err != nil {
		return err
	}
	defer verified.Stop()
	primary, err := st.HealthyPrimary(ctx)
	if err != nil {
		return err
	}
	if _, err := pointSelects(ctx, primary.MySQL, "prepare"); err != nil {
		return err
	}

	reference := &path{name: "HAProxy", addr: haproxy.Addr, relay: haproxy}
	judged := &path{name: "router, --server-tls off", addr: plain.Addr, relay: plain}
	paths := []*path{{name: "direct", addr: primary.MySQL}, reference, judged,
		{name: "router, --server-tls verify", addr: verified.Addr, relay: verified}}
	if err := takeTurns(ctx, paths); err != nil {
		return err
	}
	printPaths(paths, reference)
	if ratio := stage.Compare(judged.rates, reference.rates); ratio.High < wantThroughput {
		return stage.Missed("too slow: %s times HAProxy's throughput, and the goal is %.1f", ratio, wantThroughput)
	}
	return nil
}

// takeTurns warms all paths up and measures them. Each round starts with another path.
func takeTurns(ctx context.Context, paths []*path) error {
	for _, p := range paths {
		if _, err := pointSelects(ctx, p.addr, "run"); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	for round := range *rounds {
		for i := range paths {
			p := paths[(round+i)%len(paths)]
			if err := p.measure(ctx); err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
		}
	}
	return nil
}

func pointSelects(ctx context.Context, addr, command string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout+time.Duration(*seconds)*time.Second)
	defer cancel()
	return stage.Output(stage.App(addr).Sysbench(ctx, fmt.Sprint("--threads=", *threads), fmt.Sprint("--time=", *seconds), "oltp_point_select", command))
}

func (p *path) used() (stage.Used, error) {
	if p.relay == nil {
		return stage.Used{}, nil
	}
	return p.relay.Used()
}

func (p *path) measure(ctx context.Context) error {
	before, err := p.used()
	if err != nil {
		return err
	}
	out, err := pointSelects(ctx, p.addr, "run")
	if err != nil {
		return err
	}
	after, err := p.used()
	if err != nil {
		return err
	}
	match := queriesLine.FindStringSubmatch(out)
	if match == nil {
		return fmt.Errorf("sysbench reports no queries:\n%s", out)
	}
	queries, _ := strconv.ParseFloat(match[1], 64)
	rate, _ := strconv.ParseFloat(match[2], 64)
	p.rates = append(p.rates, rate)
	p.queries = p.queries + queries
	p.cpu = p.cpu + after.CPU - before.CPU
	return nil
}

func printPaths(paths []*path, reference *path) {
	fmt.Printf("point selects on %d connections, medians of %d rounds of %d s:\n", *threads, *rounds, *seconds)
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "path\tqueries/s\trelative to %s\trelay's CPU per query\n", reference.name)
	for _, p := range paths {
		ratio, cpu := "1", "-"
		if p != reference {
			ratio = stage.Compare(p.rates, reference.rates).String()
		}
		if p.relay != nil {
			cpu = fmt.Sprintf("%.1f µs", float64(p.cpu.Microseconds())/p.queries)
		}
		fmt.Fprintf(table, "%s\t%.0f\t%s\t%s\n", p.name, stage.Median(p.rates), ratio, cpu)
	}
	_ = table.Flush()
}
