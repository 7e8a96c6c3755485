// Package address has commands lead clients to the primary where no virtual IP can: in a
// cloud, on a router, in DNS. It runs them while this node may be the primary, sees that they
// worked, and does it again where somebody else has undone it.
package address

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"ha/coded"
	"ha/raftfsm"
)

// Address is one that commands move.
type Address struct {
	Name    string
	Command []string // leads it here, whoever has it
	Check   []string // exits with 0 where it leads here; none: Command's exit is believed
	Release []string // takes it away from here; none: nothing is done
	// Required: the server does not open for writes before it leads here.
	Required bool
	Timeout  time.Duration // for each command
	Retries  int           // at once, before a promotion fails or people are told
	Every    time.Duration // between two checks
}

// Event is what a command is run for.
type Event string

// The events.
const (
	Promote Event = "promote"
	Demote  Event = "demote"
	Check   Event = "check"
)

// Config is what a [Mover] is made from.
type Config struct {
	Addresses []Address
	// Env gives the environment that is added for a command.
	Env func(a *Address, e Event, epoch uint64) []string
	// State is a file that tells the next run of the agent which addresses are here.
	State string
	// Told is called with what happened, Changed when the problems are others.
	Told    func(string)
	Changed func()
	Log     *slog.Logger
}

// Mover moves the addresses of one node.
type Mover struct {
	cfg     Config
	keepers []*keeper
	state   *state

	ctx    context.Context // of all that is run
	cancel context.CancelFunc
	mu     sync.Mutex // of ended
	ended  bool
	jobs   sync.WaitGroup
}

// New reads what an earlier run of the agent has done. Nothing is run before [Mover.Take].
func New(cfg Config) *Mover {
	m := &Mover{cfg: cfg, state: readState(cfg.State, cfg.Log)}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	for _, a := range cfg.Addresses {
		m.keepers = append(m.keepers, &keeper{Address: a, m: m, changed: make(chan struct{})})
	}
	return m
}

// Run ends all that is run when ctx ends. The addresses stay where they are: mysqld goes on.
func (m *Mover) Run(ctx context.Context) error {
	<-ctx.Done()
	m.mu.Lock()
	m.ended = true
	m.mu.Unlock()
	m.cancel()
	m.jobs.Wait()
	return ctx.Err()
}

// Take begins to lead clients here, as this node is the primary of an epoch. held says whether
// it may be that still: without it nothing is run. It returns at once; what it returns waits
// for the required addresses. It may be called again.
func (m *Mover) Take(epoch uint64, held func() bool) (await func(context.Context) error) {
	var waits []func(context.Context) error
	for _, k := range m.keepers {
		if wait := k.take(epoch, held); k.Required {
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

// Leave says that this node is not the primary, or not any more. It returns at once, and may be
// called again.
func (m *Mover) Leave() {
	for _, k := range m.keepers {
		k.leave()
	}
}

// Problems are the addresses that do not lead here, and should.
func (m *Mover) Problems() []raftfsm.Problem {
	var out []raftfsm.Problem
	for _, k := range m.keepers {
		if text := k.problem(); text != "" {
			out = append(out, raftfsm.Problem{Code: coded.CodeAddressNotMoved, Text: text})
		}
	}
	return out
}

// goDo runs a job, unless the agent ends.
func (m *Mover) goDo(job func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.ended {
		m.jobs.Go(job)
	}
}
