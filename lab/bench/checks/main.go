// Command checks sends an agent under load the health checks of many load balancers, and reports
// the cost to the agent and to writers.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/commands/sandbox"
	"ha/internal/wait"
	"ha/lab/load"
	"ha/lab/stage"
)

// maxRatio limits the agent's CPU time above idle, relative to a program that only responds.
const maxRatio = 1.5

const (
	clients   = 20
	calm      = 5 * time.Second
	slowest   = time.Second
	writePace = 5 * time.Millisecond
)

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	rate := flag.Int("rate", 10000, "checks per second")
	period := flag.Duration("for", 15*time.Second, "how long to measure")
	base := flag.String("base-address", "127.0.63.0", "base address of the sandbox")
	binary := flag.String("ha", "", "path of ha; built if empty")
	plain := flag.Bool("bare", false, "run as the baseline HTTP server")
	flag.Parse()
	if *plain {
		return serveBare()
	}
	st, err := stage.Up(ctx, *binary, *base)
	if err != nil {
		return err
	}
	defer st.Down()
	primary, addr, err := listening(ctx, st)
	if err != nil {
		return err
	}
	if err := load.CreateTable(ctx, st.Servers); err != nil {
		return err
	}
	l, err := load.Start(ctx, st.Servers, writePace)
	if err != nil {
		return err
	}
	defer l.Stop()
	agents := st.PIDs(primary, "agent")
	if len(agents) != 1 {
		return fmt.Errorf("%s has %d agents", primary, len(agents))
	}
	alone, at, end, err := bare(ctx)
	if err != nil {
		return err
	}
	defer end()
	var took [4]float64
	for i, doing := range []struct {
		what string
		pid  int
		ask  func(context.Context) (int64, error)
	}{
		{"the agent, without checks", agents[0], func(ctx context.Context) (int64, error) { <-ctx.Done(); return 0, nil }},
		{"a baseline HTTP server", alone, func(ctx context.Context) (int64, error) { return ask(ctx, at, *rate, false) }},
		{"the agent", agents[0], func(ctx context.Context) (int64, error) { return ask(ctx, addr, *rate, false) }},
		{"the agent, a connection for each check", agents[0], func(ctx context.Context) (int64, error) { return ask(ctx, addr, *rate/10, true) }},
	} {
		cpu, asked, rows, err := measure(ctx, doing.pid, *period, l, doing.ask)
		if err != nil {
			return err
		}
		took[i] = cpu
		fmt.Printf("%-40s %6.0f checks/s: %4.1f %% of a core; %4.0f rows/s\n", doing.what, asked, cpu, rows)
	}
	ratio := (took[2] - took[0]) / took[1]
	fmt.Printf("the agent uses %.2f times the CPU of the baseline\n", ratio)
	if ratio > maxRatio {
		return stage.Missed("the agent uses more than %.1f times the CPU of the baseline", maxRatio)
	}
	return nil
}

// listening enables health checks on the primary's agent and returns their address.
func listening(ctx context.Context, st *stage.Stage) (primary, addr string, err error) {
	if primary, err = st.Primary(ctx); err != nil {
		return "", "", err
	}
	n, err := st.Node(primary)
	if err != nil {
		return "", "", err
	}
	host, _, err := net.SplitHostPort(n.Agent)
	if err != nil {
		return "", "", err
	}
	addr = net.JoinHostPort(host, "8802")
	f, err := os.OpenFile(filepath.Join(st.NodeDir(primary), "ha.toml"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return "", "", err
	}
	_, err = fmt.Fprintf(f, "\n[http]\nlisten = %q\n", addr)
	if err := errors.Join(err, f.Close()); err != nil {
		return "", "", err
	}
	if _, err := st.Kill(primary, sandbox.KillAgent); err != nil {
		return "", "", err
	}
	if _, err := st.Start(ctx, primary); err != nil {
		return "", "", err
	}
	return primary, addr, stage.Await(ctx, 30*time.Second, func(ctx context.Context) error {
		c, err := open(ctx, addr)
		if err != nil {
			return err
		}
		defer c.Close()
		code, err := c.check()
		if err == nil && code != "200" {
			err = fmt.Errorf("%s does not report that it is the primary: status %s", addr, code)
		}
		return err
	})
}

// measure returns a process's CPU usage, the checks sent and the rows written.
func measure(ctx context.Context, pid int, period time.Duration, l *load.Load, ask func(context.Context) (int64, error)) (cpu, asked, rows float64, err error) {
	if err := wait.For(ctx, calm); err != nil {
		return 0, 0, 0, err
	}
	before, err := stage.UsedBy(pid)
	if err != nil {
		return 0, 0, 0, err
	}
	began, written := time.Now(), l.Count()
	limited, cancel := context.WithTimeout(ctx, period)
	defer cancel()
	n, err := ask(limited)
	if err != nil {
		return 0, 0, 0, err
	}
	took := time.Since(began)
	written = l.Count() - written
	after, err := stage.UsedBy(pid)
	return 100 * float64(after.CPU-before.CPU) / float64(took), float64(n) / took.Seconds(), float64(written) / took.Seconds(), err
}

// ask sends rate checks per second until ctx is done. A late or non-200 response is an error.
func ask(ctx context.Context, addr string, rate int, reconnect bool) (int64, error) {
	var group errgroup.Group
	var n atomic.Int64
	for range clients {
		group.Go(func() error {
			c, err := open(ctx, addr)
			if err != nil {
				return err
			}
			defer func() { c.Close() }()
			began := time.Now()
			for sent := 0; ctx.Err() == nil; sent++ {
				due := began.Add(time.Duration(sent) * time.Second * clients / time.Duration(rate))
				if early := time.Until(due); early > time.Millisecond && wait.For(ctx, early) != nil {
					return nil
				}
				if reconnect && sent > 0 {
					c.Close()
					if c, err = open(context.WithoutCancel(ctx), addr); err != nil {
						return err
					}
				}
				if code, err := c.check(); err != nil || code != "200" {
					return fmt.Errorf("the primary's agent answers %q: %w", code, err)
				}
				n.Add(1)
			}
			return nil
		})
	}
	err := group.Wait()
	return n.Load(), err
}

// conn is a minimal HTTP client.
type conn struct {
	net.Conn
	in *bufio.Reader
}

func open(ctx context.Context, addr string) (conn, error) {
	c, err := (&net.Dialer{Timeout: slowest}).DialContext(ctx, "tcp", addr)
	return conn{c, bufio.NewReaderSize(c, 512)}, err
}

// check sends one check and returns the status code.
func (c conn) check() (string, error) {
	if err := c.SetDeadline(time.Now().Add(slowest)); err != nil {
		return "", err
	}
	if _, err := c.Write([]byte("HEAD /primary HTTP/1.1\r\nHost: ha\r\n\r\n")); err != nil {
		return "", err
	}
	code := ""
	for {
		line, err := c.in.ReadString('\n')
		if err != nil {
			return "", err
		}
		if code == "" {
			_, code, _ = strings.Cut(line, " ")
			code, _, _ = strings.Cut(code, " ")
		}
		if line == "\r\n" {
			return code, nil
		}
	}
}
