// Command peers compares ha with other tools in one run on one machine. It measures the outage when
// the primary's mysqld is killed, when its host freezes and at a switchover, and the throughput
// of 16 writers.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"regexp"
	"syscall"
	"time"

	"ha/internal/wait"
	"ha/lab/bench/bare"
	"ha/lab/bench/peers/galera"
	"ha/lab/bench/peers/group"
	"ha/lab/bench/peers/mysync"
	"ha/lab/bench/peers/orchestrator"
	"ha/lab/bench/peers/xenon"
	"ha/lab/load"
	"ha/lab/stage"
)

func main() { stage.Main(run) }

// fault injects a fault into the primary. back undoes it.
type fault func(ctx context.Context, primary string) (back func() error, err error)

// peer is one of the tools being compared.
type peer struct {
	name    string
	servers []load.Server
	// awaitHealthy waits until the cluster is healthy and returns the primary.
	awaitHealthy func(ctx context.Context) (primary string, err error)
	// Each is nil if the tool does not support it.
	kill, freeze, switchOver fault
	// used returns the resource usage of the tool's processes. It is nil if there are none.
	used  func() (map[string]stage.Used, error)
	close func()
	// again recreates the cluster before each fault. If nil, undoing the fault is enough.
	again func() (*peer, error)
}

// renew recreates the cluster if the tool requires it.
func (p *peer) renew(ctx context.Context) error {
	if p.again == nil {
		return nil
	}
	p.close()
	next, err := p.again()
	if err != nil {
		p.close = func() {}
		return err
	}
	next.name, next.again = p.name, p.again
	*p = *next
	return load.CreateTable(ctx, p.servers)
}

// candidate is a peer that has not been started.
type candidate struct {
	name     string
	make     func(ctx context.Context, base string) (*peer, error)
	recreate bool // recreate the cluster before each fault
}

const (
	writers   = 16
	writesFor = 5 * time.Second
)

func run(ctx context.Context) error {
	rounds := flag.Int("rounds", 5, "number of rounds for each tool and fault")
	base := flag.String("base-address", "127.0.68.0", "base address of the sandbox; the others use the next network")
	only := flag.String("only", "", "regular expression that selects tools by name")
	by := flag.String("by", "", "inject only this fault: killed, frozen or switchover")
	orchestratorPath := flag.String("orchestrator", "", "path of Orchestrator's binary, to include it")
	xenonPath := flag.String("xenon", "", "path of Xenon's binary, to include it; it needs xenoncli in the same directory and MySQL 8.0 in HA_MYSQLD")
	mysyncPath := flag.String("mysync", "", "path of mysync's binary, to include it; it needs ZooKeeper and MySQL 8.0 in HA_MYSQLD")
	zkServer := flag.String("zookeeper", "/usr/share/zookeeper/bin/zkServer.sh", "path of ZooKeeper's script zkServer.sh")
	rest := flag.Duration("rest", 0, "how long to measure the idle cost of each tool")
	flag.Parse()
	chosen, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	onMariaDB, err := bare.IsMariaDB(ctx)
	if err != nil {
		return err
	}
	peers := []candidate{{"ha", ofHA, false}}
	if onMariaDB {
		peers = append(peers,
			candidate{"Galera as shipped", func(ctx context.Context, base string) (*peer, error) { return ofGalera(ctx, base, "") }, true},
			candidate{"Galera, tuned", func(ctx context.Context, base string) (*peer, error) { return ofGalera(ctx, base, galera.Tuned) }, true})
	} else {
		peers = append(peers,
			candidate{"Group Replication as shipped", func(ctx context.Context, base string) (*peer, error) { return ofGroup(ctx, base, nil) }, false},
			candidate{"Group Replication, tuned", func(ctx context.Context, base string) (*peer, error) { return ofGroup(ctx, base, group.Tuned) }, false})
	}
	peers = append(peers, candidate{"a script, bare semi-sync", ofScript, false})
	if *orchestratorPath != "" {
		peers = append(peers, candidate{"Orchestrator, tuned", func(ctx context.Context, base string) (*peer, error) {
			return ofManager(orchestrator.New(ctx, base, *orchestratorPath))
		}, true})
	}
	if *xenonPath != "" {
		peers = append(peers, candidate{"Xenon, tuned", func(ctx context.Context, base string) (*peer, error) {
			return ofManager(xenon.New(ctx, base, *xenonPath))
		}, true})
	}
	if *mysyncPath != "" {
		peers = append(peers, candidate{"mysync, tuned", func(ctx context.Context, base string) (*peer, error) {
			return ofManager(mysync.New(ctx, base, *mysyncPath, *zkServer))
		}, true})
	}
	fmt.Println("| | mysqld killed | host frozen | switchover | rows/s |\n|---|---|---|---|---|")
	var errs []error
	var rests []string
	for _, p := range peers {
		if !chosen.MatchString(p.name) {
			continue
		}
		made, err := p.make(ctx, *base)
		if err == nil {
			made.name = p.name
			if p.recreate {
				made.again = func() (*peer, error) { return p.make(ctx, *base) }
			}
			err = made.measure(ctx, *rounds, *by)
			if err == nil && *rest > 0 && made.used != nil {
				var cost string
				cost, err = made.idleUsage(ctx, *rest)
				rests = append(rests, cost)
			}
			made.close()
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", p.name, err))
		}
	}
	for _, cost := range rests {
		fmt.Println("\n" + cost)
	}
	return errors.Join(errs...)
}

func (p *peer) measure(ctx context.Context, rounds int, by string) error {
	if err := load.CreateTable(ctx, p.servers); err != nil {
		return err
	}
	line := "| " + p.name + " |"
	for _, way := range []struct {
		name   string
		inject func(*peer) fault
	}{{"killed", func(p *peer) fault { return p.kill }},
		{"frozen", func(p *peer) fault { return p.freeze }}, {"switchover", func(p *peer) fault { return p.switchOver }}} {
		if way.inject(p) == nil || by != "" && by != way.name {
			line += " – |"
			continue
		}
		var gaps []time.Duration
		timeouts := 0
		for range rounds {
			if err := p.renew(ctx); err != nil {
				return err
			}
			gap, err := p.round(ctx, way.inject(p))
			switch {
			case err == nil:
				gaps = append(gaps, gap)
			case p.again != nil && errors.Is(err, load.ErrNoAck): // no failover is also a result
				timeouts++
			default:
				return err
			}
		}
		if len(gaps) > 0 {
			line += fmt.Sprintf(" %d ms, max %d", stage.Percentile(gaps, 50).Milliseconds(), stage.Percentile(gaps, 100).Milliseconds())
		}
		if timeouts > 0 {
			line += fmt.Sprintf(" (%d of %d times no server accepted writes for 30 s)", timeouts, rounds)
		}
		line += " |"
	}
	if err := p.renew(ctx); err != nil {
		return err
	}
	if _, err := p.awaitHealthy(ctx); err != nil {
		return err
	}
	l, err := load.Roam(ctx, p.servers, writers, 0)
	if err != nil {
		return err
	}
	defer l.Stop()
	if err := load.Settle(ctx, l); err != nil {
		return err
	}
	before := l.Count()
	if err := wait.For(ctx, writesFor); err != nil {
		return err
	}
	fmt.Printf("%s %.0f |\n", line, float64(l.Count()-before)/writesFor.Seconds())
	return nil
}

// round injects one fault and returns how long no row was acknowledged.
func (p *peer) round(ctx context.Context, do fault) (time.Duration, error) {
	primary, err := p.awaitHealthy(ctx)
	if err != nil {
		return 0, err
	}
	l, err := load.Start(ctx, p.servers, 2*time.Millisecond)
	if err != nil {
		return 0, err
	}
	defer l.Stop()
	if err := load.Settle(ctx, l); err != nil {
		return 0, err
	}
	back := func() error { return nil }
	f, err := load.Outage(ctx, l, primary, func() (err error) { back, err = do(ctx, primary); return err })
	l.Stop()
	return f.Gap, errors.Join(err, back())
}

func nothing() error { return nil }

func ofHA(ctx context.Context, base string) (*peer, error) {
	st, err := stage.Up(ctx, "", base)
	if err != nil {
		return nil, err
	}
	return &peer{servers: st.Servers, close: st.Down,
		used: st.UsedByAgents,
		awaitHealthy: func(ctx context.Context) (string, error) {
			if _, err := st.AwaitHealthy(ctx, nil); err != nil {
				return "", err
			}
			// The agents need some time to learn a host's usual behavior.
			if err := wait.For(ctx, 12*time.Second); err != nil {
				return "", err
			}
			return st.Primary(ctx)
		},
		kill: func(_ context.Context, primary string) (func() error, error) {
			_, err := st.Kill(primary, "mysqld")
			return nothing, err
		},
		freeze: func(_ context.Context, primary string) (func() error, error) {
			pids := append(st.PIDs(primary, "agent"), st.PIDs(primary, "mysqld")...)
			all := func(sig syscall.Signal) (err error) {
				for _, pid := range pids {
					err = errors.Join(err, syscall.Kill(pid, sig))
				}
				return err
			}
			return func() error { return all(syscall.SIGCONT) }, all(syscall.SIGSTOP)
		},
		switchOver: func(ctx context.Context, _ string) (func() error, error) {
			cmd := exec.CommandContext(ctx, st.Binary, "switchover", "--addr", st.Nodes[0].Agent, "--config", st.ClientConfig(), "--timeout", "20s")
			if out, err := cmd.CombinedOutput(); err != nil {
				return nothing, fmt.Errorf("ha switchover: %w: %s", err, out)
			}
			return nothing, nil
		}}, nil
}

func ofGroup(ctx context.Context, base string, options []string) (*peer, error) {
	g, err := group.New(ctx, base, bare.Settings{Options: options})
	if err != nil {
		return nil, err
	}
	var primary *bare.Server
	return &peer{servers: g.Load(), close: g.Close,
		awaitHealthy: func(ctx context.Context) (string, error) {
			if err := g.AwaitHealthy(ctx); err != nil {
				return "", err
			}
			if primary = g.Primary(ctx); primary == nil {
				return "", errors.New("the group has no primary")
			}
			return primary.Name, nil
		},
		kill: func(ctx context.Context, _ string) (func() error, error) {
			old := primary
			return func() error { return g.Rejoin(ctx, old) }, old.Signal(syscall.SIGKILL)
		},
		freeze: func(context.Context, string) (func() error, error) {
			old := primary
			return func() error { return old.Signal(syscall.SIGCONT) }, old.Signal(syscall.SIGSTOP)
		},
		switchOver: func(ctx context.Context, _ string) (func() error, error) { return nothing, g.SwitchOver(ctx, primary) }}, nil
}

// ofGalera sends the writers to the next node at the moment of a fault, as a proxy without any delay would.
func ofGalera(ctx context.Context, base, providerOptions string) (*peer, error) {
	g, err := galera.New(ctx, base, bare.Settings{}, providerOptions)
	if err != nil {
		return nil, err
	}
	old, next := g.Servers[0], g.Servers[1]
	const open = "SET GLOBAL read_only=OFF"
	signal := func(sig syscall.Signal) fault {
		return func(ctx context.Context, _ string) (func() error, error) {
			return nothing, errors.Join(old.Signal(sig), next.Exec(ctx, open))
		}
	}
	return &peer{servers: g.Load(), close: g.Close,
		awaitHealthy: func(context.Context) (string, error) { return old.Name, nil },
		kill:         signal(syscall.SIGKILL),
		freeze:       signal(syscall.SIGSTOP),
		switchOver: func(ctx context.Context, _ string) (func() error, error) {
			return nothing, errors.Join(old.Exec(ctx, "SET GLOBAL read_only=ON"), next.Exec(ctx, open))
		}}, nil
}

// managed is a cluster of bare servers that another tool manages.
type managed interface {
	Load() []load.Server
	AwaitHealthy(ctx context.Context) (*bare.Server, error)
	SwitchOver(ctx context.Context, old *bare.Server) error
	// Signal sends a signal to every process on a server's host.
	Signal(s *bare.Server, sig syscall.Signal) error
	Used() (map[string]stage.Used, error)
	Close()
}

func ofManager(m managed, err error) (*peer, error) {
	if err != nil {
		return nil, err
	}
	var primary *bare.Server
	return &peer{servers: m.Load(), close: m.Close, used: m.Used,
		awaitHealthy: func(ctx context.Context) (_ string, err error) {
			if primary, err = m.AwaitHealthy(ctx); err != nil {
				return "", err
			}
			return primary.Name, nil
		},
		kill: func(context.Context, string) (func() error, error) { return nothing, primary.Signal(syscall.SIGKILL) },
		freeze: func(context.Context, string) (func() error, error) {
			return nothing, m.Signal(primary, syscall.SIGSTOP)
		},
		switchOver: func(ctx context.Context, _ string) (func() error, error) { return nothing, m.SwitchOver(ctx, primary) }}, nil
}

func ofScript(ctx context.Context, base string) (*peer, error) {
	b, err := bare.New(ctx, base)
	if err != nil {
		return nil, err
	}
	primary := b.Servers[0]
	script := &peer{servers: b.Load(), close: b.Close,
		awaitHealthy: func(context.Context) (string, error) { return primary.Name, nil },
		kill: func(ctx context.Context, _ string) (func() error, error) {
			old := primary
			next, err := b.FailOver(ctx, old)
			if err != nil {
				return nothing, err
			}
			primary = next
			return func() error { return b.Replace(ctx, old, next) }, nil
		},
	}
	if b.CanSwitchOver() {
		script.switchOver = func(ctx context.Context, _ string) (func() error, error) {
			next, err := b.SwitchOver(ctx, primary)
			if err == nil {
				primary = next
			}
			return nothing, err
		}
	}
	return script, nil
}
