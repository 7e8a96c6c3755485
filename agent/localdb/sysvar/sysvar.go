// Package sysvar sets mysqld's system variables as configured for its role: after a start, after a change of role, and
// whenever something else has changed them. Package config parses and validates primary_variables and
// replica_variables.
package sysvar

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/raftfsm"
)

const (
	pollInterval = time.Second // interval between checks whether mysqld has restarted
	readEvery    = 10 * time.Second
	setTimeout   = 2 * time.Second // time limit for setting one variable
)

// Server is the mysqld whose variables are maintained.
type Server interface {
	PID() int // 0 if mysqld is not running
	SetVariable(ctx context.Context, v mysqlctl.Variable) (now string, err error)
	ReadVariable(ctx context.Context, name string) (string, error)
}

// Of returns those parts of a real server.
func Of(s *mysqlctl.Server) Server {
	return struct {
		*mysqlctl.Process
		*mysqlctl.Monitor
	}{s.Process, s.Monitor}
}

// Reconciler keeps the system variables of one mysqld at the values configured for its role.
type Reconciler struct {
	server           Server
	primary, replica []mysqlctl.Variable
	log              *slog.Logger
	readEvery        time.Duration

	wake     chan struct{}
	mu       sync.Mutex
	role     role
	problems []raftfsm.Problem
}

type role int

const (
	unknown role = iota
	isPrimary
	isReplica
)

// New returns a Reconciler, which sets nothing before [Reconciler.Primary] or [Reconciler.Replica] is called.
func New(server Server, primary, replica []mysqlctl.Variable, log *slog.Logger) *Reconciler {
	return &Reconciler{server: server, primary: primary, replica: replica, log: log, readEvery: readEvery, wake: make(chan struct{}, 1)}
}

// Primary records that the server is the primary. It does not block and may be called repeatedly.
func (k *Reconciler) Primary() { k.setRole(isPrimary) }

// Replica records that the server is not the primary.
func (k *Reconciler) Replica() { k.setRole(isReplica) }

func (k *Reconciler) setRole(r role) {
	k.mu.Lock()
	changed := k.role != r
	k.role = r
	k.mu.Unlock()
	if changed && r == isPrimary { // after a demotion, wait for the next poll, because the server has more urgent work
		wait.Signal(k.wake)
	}
}

// Problems reports the variables that could not be set.
func (k *Reconciler) Problems() []raftfsm.Problem {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.problems
}

// Run keeps the system variables at their configured values until ctx ends.
func (k *Reconciler) Run(ctx context.Context) error {
	tick := time.NewTimer(pollInterval)
	defer tick.Stop()
	var now applied
	for {
		k.mu.Lock()
		role := k.role
		k.mu.Unlock()
		pid := k.server.PID()
		if role != now.role || pid != now.pid {
			now = applied{role: role, pid: pid, values: make(map[string]string)}
		}
		if role != unknown && pid != 0 && time.Since(now.at) >= k.readEvery {
			k.reconcile(ctx, &now)
		}
		tick.Reset(wait.About(pollInterval))
		select {
		case <-k.wake:
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// applied records the values that were set in one mysqld process for one role.
type applied struct {
	role   role
	pid    int
	at     time.Time
	values map[string]string // as the server reports them
}

// reconcile sets each system variable that does not have its configured value, and records failures as problems.
func (k *Reconciler) reconcile(ctx context.Context, now *applied) {
	variables := k.replica
	if now.role == isPrimary {
		variables = k.primary
	}
	var bad []raftfsm.Problem
	for _, v := range variables {
		err := k.reconcileVariable(ctx, v, now.values)
		if err != nil && !conn.IsServerError(err) && !errors.Is(err, context.DeadlineExceeded) {
			return // mysqld is starting or stopping
		}
		if err != nil {
			bad = append(bad, raftfsm.Problem{Code: coded.CodeVariable, Text: fmt.Sprintf("%s is not set to %v: %s", v.Name, v.Value, err)})
		}
	}
	now.at = time.Now()
	k.mu.Lock()
	before := k.problems
	k.problems = bad
	k.mu.Unlock()
	for _, p := range bad {
		if !slices.Contains(before, p) {
			k.log.Warn("cannot set a mysqld variable", "why", p.Text)
		}
	}
}

func (k *Reconciler) reconcileVariable(ctx context.Context, v mysqlctl.Variable, values map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, setTimeout)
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
