// Command overhead measures the agents' effect on write throughput. It alternates between running
// and suspended agents on the same three semi-sync servers.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"syscall"
	"time"

	"ha/internal/wait"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/raftfsm"
)

// least is the minimum ratio of throughput with agents to throughput without.
const least = 0.99

// enough is the minimum number of rounds for a confidence interval.
const enough = 5

const (
	// lease keeps the primary writable while its agent is suspended.
	lease = time.Minute
	// after is the time for writers and agents to settle after a change.
	after = 2 * time.Second
	// calm is the time for resumed agents to return to their steady state.
	calm = 7 * time.Second
)

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	rounds := flag.Int("rounds", 20, "number of rounds")
	period := flag.Duration("for", 5*time.Second, "duration of each measurement")
	writers := flag.Int("writers", 16, "clients that write")
	base := flag.String("base-address", "127.0.66.0", "base address of the sandbox")
	binary := flag.String("ha", "", "path of ha; built if empty")
	flag.Parse()
	if *rounds < enough || *writers < 1 || *writers > 90 || *period < time.Second || *period > lease/2 {
		return fmt.Errorf("want -rounds %d or more, -writers 1 to 90, -for 1s to %s", enough, lease/2)
	}
	st, err := stage.Up(ctx, *binary, *base)
	if err != nil {
		return err
	}
	defer st.Down()
	m, err := begin(ctx, st, *writers)
	if err != nil {
		return err
	}
	defer m.signal(syscall.SIGCONT)
	defer m.load.Stop()

	var with, without []float64
	for round := range *rounds {
		turns := []bool{true, false}
		if round%2 == 1 {
			slices.Reverse(turns) // cancel out drift over time
		}
		for _, agents := range turns {
			rate, err := m.rate(ctx, agents, *period)
			if err != nil {
				return fmt.Errorf("round %d: %w", round+1, err)
			}
			if agents {
				with = append(with, rate)
			} else {
				without = append(without, rate)
			}
		}
		fmt.Printf("%d: %.0f rows/s with agents, %.0f without\n", round+1, with[round], without[round])
	}
	ratio := stage.Compare(with, without)
	fmt.Printf("%d writers: %.0f rows/s with agents, %.0f without (medians); ratio %s\n", *writers, stage.Median(with), stage.Median(without), ratio)
	// Throughput varies by more than the effect being measured; CPU time does not.
	taken := stage.Median(m.taken)
	fmt.Printf("all agents together take %.1f %% of a core meanwhile, %.1f %% of this machine\n", taken, taken/float64(runtime.NumCPU()))
	if ratio.High < least {
		return stage.Missed("the agents cost too much: with them %s times as many rows, and the goal is at least %.2f", ratio, least)
	}
	return nil
}

// meter is the cluster being measured.
type meter struct {
	*stage.Stage
	primary string
	load    *load.Load
	taken   []float64 // CPU of all agents in each turn, in percent of a core

	continued time.Time // when the agents were last resumed
}

func begin(ctx context.Context, st *stage.Stage, writers int) (*meter, error) {
	// An agent that acknowledges cannot be suspended without blocking commits.
	if err := st.Set(ctx, "lease="+lease.String(), "acks_by="+string(raftfsm.AcksByMysqld)); err != nil {
		return nil, err
	}
	m := &meter{Stage: st}
	var err error
	if m.primary, err = st.Primary(ctx); err != nil {
		return nil, err
	}
	if err := load.CreateTable(ctx, st.Servers); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(st.Servers, func(s load.Server) bool { return s.Name == m.primary })
	if m.load, err = load.Roam(ctx, st.Servers[i:i+1], writers, 0); err != nil {
		return nil, err
	}
	m.load.Pause()
	return m, nil
}

// rate returns the rows acknowledged per second, with or without the agents.
func (m *meter) rate(ctx context.Context, agents bool, period time.Duration) (float64, error) {
	if err := m.ready(ctx); err != nil {
		return 0, err
	}
	if err := wait.For(ctx, time.Until(m.continued.Add(calm-after))); err != nil {
		return 0, err
	}
	if !agents {
		defer func() { m.continued = time.Now() }()
		m.signal(syscall.SIGSTOP)
		defer m.signal(syscall.SIGCONT)
	}
	m.load.Resume()
	defer m.load.Pause()
	if err := wait.For(ctx, after); err != nil {
		return 0, err
	}
	began, before := time.Now(), m.load.Count()
	shares, err := stage.Shares(ctx, period, m.UsedByAgents)
	if err != nil {
		return 0, err
	}
	if agents {
		all := 0.0
		for _, share := range shares {
			all += share.CPU
		}
		m.taken = append(m.taken, all)
	}
	rows := m.load.Count() - before
	if rows == 0 {
		return 0, errors.New("no row is acknowledged")
	}
	return float64(rows) / time.Since(began).Seconds(), nil
}

// ready waits until all agents are healthy and the replicas have caught up, and checks that the
// primary has not changed.
func (m *meter) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	st, err := m.AwaitHealthy(ctx, nil)
	if err != nil {
		return err
	}
	if st.Primary != m.primary {
		return fmt.Errorf("%s has taken over from %s: stopping the agents must not cause a failover", st.Primary, m.primary)
	}
	return load.AwaitCaughtUp(ctx, m.Servers, m.load)
}

// signal sends s to all agents.
func (m *meter) signal(s syscall.Signal) {
	for _, n := range m.Nodes {
		for _, pid := range m.PIDs(n.Name, "agent") {
			_ = syscall.Kill(pid, s)
		}
	}
}
