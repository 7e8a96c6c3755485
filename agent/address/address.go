// Package address runs commands that route clients to the primary where a virtual IP cannot: in a cloud,
// on a router or in DNS. It runs them while this node may be the primary, checks the result, and repeats
// them if the change is undone.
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
	Command []string // points the address at this node
	Check   []string // exits with 0 if the address points here; if empty, Command's exit status is trusted
	Release []string // removes the address from this node; optional
	// Required: the server does not open for writes before it leads here.
	Required bool
	Timeout  time.Duration // for each command
	Retries  int           // immediate retries before a promotion fails or a problem is reported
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
	// Told records an event. Changed is called when the problems change.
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

// Take starts moving the addresses to this node, the primary of epoch. Commands run only while held returns
// true. Take is idempotent and does not block; the returned function waits for the required addresses.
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

// Leave records that this node is not the primary. It is idempotent and does not block.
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

// goDo starts a job unless the agent is stopping.
func (m *Mover) goDo(job func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.ended {
		m.jobs.Go(job)
	}
}
