// Package sysvar sets mysqld's system variables as configured for its role: after a start, after a change
// of role, and whenever something else has changed them.
package sysvar

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ha/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/raftfsm"
)

const (
	lookEvery = time.Second // whether there is another mysqld
	readEvery = 10 * time.Second
	setTime   = 2 * time.Second // for one variable
)

// Server is the mysqld.
type Server interface {
	PID() int // 0: there is none
	SetVariable(ctx context.Context, v mysqlctl.Variable) (now string, err error)
	ReadVariable(ctx context.Context, name string) (string, error)
}

// Keeper maintains the variables of one mysqld.
type Keeper struct {
	server           Server
	primary, replica []mysqlctl.Variable
	log              *slog.Logger
	readEvery        time.Duration

	wake chan struct{}
	mu   sync.Mutex
	role role
	bad  []raftfsm.Problem
}

type role int

const (
	unknown role = iota
	isPrimary
	isReplica
)

// New returns a Keeper, which sets nothing before [Keeper.Primary] or [Keeper.Replica] is called.
func New(server Server, primary, replica []mysqlctl.Variable, log *slog.Logger) *Keeper {
	return &Keeper{server: server, primary: primary, replica: replica, log: log, readEvery: readEvery, wake: make(chan struct{}, 1)}
}

// Primary records that the server accepts writes. It returns at once and may be called repeatedly.
func (k *Keeper) Primary() { k.be(isPrimary) }

// Replica is the opposite of Primary.
func (k *Keeper) Replica() { k.be(isReplica) }

func (k *Keeper) be(r role) {
	k.mu.Lock()
	news := k.role != r
	k.role = r
	k.mu.Unlock()
	if news && r == isPrimary { // one that is being closed has other things to do first
		wait.Signal(k.wake)
	}
}

// Problems reports the variables that could not be set.
func (k *Keeper) Problems() []raftfsm.Problem {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.bad
}

// Run maintains the variables until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	tick := time.NewTimer(lookEvery)
	defer tick.Stop()
	var now pass
	for {
		k.mu.Lock()
		role := k.role
		k.mu.Unlock()
		pid := k.server.PID()
		if role != now.role || pid != now.pid {
			now = pass{role: role, pid: pid, values: make(map[string]string)}
		}
		if role != unknown && pid != 0 && time.Since(now.at) >= k.readEvery {
			k.keep(ctx, &now)
		}
		tick.Reset(wait.About(lookEvery))
		select {
		case <-k.wake:
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// pass is what was set in one mysqld for one role.
type pass struct {
	role   role
	pid    int
	at     time.Time
	values map[string]string // as the server writes them
}

// keep resets variables that have changed, and records failures.
func (k *Keeper) keep(ctx context.Context, now *pass) {
	variables := k.replica
	if now.role == isPrimary {
		variables = k.primary
	}
	var bad []raftfsm.Problem
	for _, v := range variables {
		err := k.one(ctx, v, now.values)
		if err != nil && !conn.IsServerError(err) && !errors.Is(err, context.DeadlineExceeded) {
			return // mysqld is starting, or ends
		}
		if err != nil {
			bad = append(bad, raftfsm.Problem{Code: coded.CodeVariable, Text: fmt.Sprintf("%s is not set to %v: %s", v.Name, v.Value, err)})
		}
	}
	now.at = time.Now()
	k.mu.Lock()
	before := k.bad
	k.bad = bad
	k.mu.Unlock()
	for _, p := range bad {
		if !slices.Contains(before, p) {
			k.log.Warn("a variable of mysqld cannot be set", "why", p.Text)
		}
	}
}

func (k *Keeper) one(ctx context.Context, v mysqlctl.Variable, values map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, setTime)
	defer cancel()
	if want, set := values[v.Name]; set {
		is, err := k.server.ReadVariable(ctx, v.Name)
		if err != nil || is == want {
			return err
		}
		k.log.Warn("a mysqld variable was changed externally: resetting it", "variable", v.Name, "was", is, "configured", v.Value)
	}
	value, err := k.server.SetVariable(ctx, v)
	if err != nil {
		delete(values, v.Name)
		return err
	}
	values[v.Name] = value
	return nil
}
