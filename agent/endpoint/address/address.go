// Package address runs commands that route clients to the primary where a virtual IP cannot: in a cloud, on a router or
// in DNS. It runs them while this node may be the primary, checks the result, and repeats them if the change is undone.
// Start at address.go; worker.go runs the commands of one address.
package address

import (
	"context"
	"log/slog"
	"sync"

	"ha/config"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Event tells an address command why it is being run: to move, release or check the address.
type Event string

// The reasons for running an address command.
const (
	Promote Event = "promote"
	Demote  Event = "demote"
	Check   Event = "check"
)

// Config configures a [Mover].
type Config struct {
	Addresses []config.Address // with their defaults set
	// Env returns the additional environment variables for a command.
	Env func(name string, e Event, epoch uint64) []string
	// State is the file that records which addresses point to this node, across agent restarts.
	State string
	// Record adds an event to the cluster's history. Changed is called when the result of [Mover.Problems] changes.
	Record  func(string)
	Changed func()
	Log     *slog.Logger
}

// Mover runs the user's commands that point addresses, such as a cloud IP or a DNS name, at this node.
type Mover struct {
	cfg     Config
	workers []*worker
	state   *state

	ctx    context.Context // parent context of all commands
	cancel context.CancelFunc
	mu     sync.Mutex // guards ended
	ended  bool
	jobs   sync.WaitGroup
}

// New returns a Mover with the state saved in cfg.State. It runs no command until [Mover.Take] or [Mover.Leave].
func New(cfg Config) *Mover {
	m := &Mover{cfg: cfg, state: readState(cfg.State, cfg.Log)}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	for _, a := range cfg.Addresses {
		m.workers = append(m.workers, &worker{Address: a, m: m, changed: make(chan struct{})})
	}
	return m
}

// Run waits until ctx ends and then kills the running commands. It releases no address, because mysqld keeps running.
func (m *Mover) Run(ctx context.Context) error {
	<-ctx.Done()
	m.mu.Lock()
	m.ended = true
	m.mu.Unlock()
	m.cancel()
	m.jobs.Wait()
	return ctx.Err()
}

// Take starts moving the addresses to this node, the primary of epoch. Commands run only while held returns
// true. Take is idempotent and does not block; the returned function waits for the required addresses.
func (m *Mover) Take(epoch uint64, held func() bool) (await func(context.Context) error) {
	var waits []func(context.Context) error
	for _, w := range m.workers {
		if wait := w.take(epoch, held); w.Required {
			waits = append(waits, wait)
		}
	}
	return func(ctx context.Context) error {
		for _, wait := range waits {
			if err := wait(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// Leave starts releasing the addresses because this node is not the primary. It is idempotent and does not block.
func (m *Mover) Leave() {
	for _, w := range m.workers {
		w.leave()
	}
}

// Problems reports the addresses that should point to this node but do not.
func (m *Mover) Problems() []raftfsm.Problem {
	var out []raftfsm.Problem
	for _, w := range m.workers {
		if text := w.problem(); text != "" {
			out = append(out, raftfsm.Problem{Code: coded.CodeAddressNotMoved, Text: text})
		}
	}
	return out
}

// startJob runs job in a goroutine that Run waits for, unless the agent is stopping.
func (m *Mover) startJob(job func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.ended {
		m.jobs.Go(job)
	}
}
