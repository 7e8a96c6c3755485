// Package component defines the interfaces between the agent and its features. A feature implements
// [Component] and any optional interfaces that it needs. It receives an [Env] and has no access to the agent itself.
package component

import (
	"context"
	"net/http"
	"sync"
	"time"

	"ha/internal/contain"
	"ha/raftfsm"
)

// Component is one feature of the agent.
type Component interface {
	// Run does the component's work until ctx ends, and may return earlier. An error stops the agent.
	Run(ctx context.Context) error
	// Problems returns the component's current problems, which the agent includes in its reports. It must not block.
	Problems() []raftfsm.Problem
}

// RoleListener is a component that is notified of the node's role. Its methods must not block.
type RoleListener interface {
	// Promoted is called when the node starts to serve as the primary, and whenever its lease is renewed.
	// until is the time at which the lease expires, measured from the host's boot.
	Promoted(epoch uint64, until time.Duration)
	// Demoted is called when the node stops serving as the primary, and at startup if it is not the primary.
	// succession is true if another node may be about to become the primary.
	Demoted(succession bool)
}

// Handler is a component that serves requests from other agents and from commands.
type Handler interface {
	Routes(mux *http.ServeMux)
}

// LocalHandler is a component that serves requests on the Unix socket. It must be among the components that
// start before the node joins a cluster.
type LocalHandler interface {
	LocalRoutes(mux *http.ServeMux)
}

// Reporter is a component that adds to the node's reports. FillReport must not block, and must give the same result
// whichever components have added to the report before.
type Reporter interface {
	FillReport(r *raftfsm.Report)
}

// MysqldWorker is a component with work that must not begin until the node has adopted mysqld and, if necessary,
// fenced it. RunWithMysqld is otherwise like [Component.Run].
type MysqldWorker interface {
	RunWithMysqld(ctx context.Context) error
}

// Cluster gives components access to the cluster's replicated state and event history.
type Cluster interface {
	// ClusterID returns the cluster's ID, or "" until this node has joined.
	ClusterID() string
	// CachedState returns this node's copy of the replicated state, which may be out of date.
	CachedState() raftfsm.State
	// LatestState returns the coordinator's copy, without passwords. This node's copy can be a second older, or
	// much older if the node is cut off.
	LatestState(ctx context.Context) (raftfsm.State, error)
	// Watch returns the state and a channel that is closed at its next change.
	Watch() (raftfsm.State, <-chan struct{})
	// Leader returns the coordinator's ID and address, or empty strings if none is known.
	Leader() (id, addr string)
	// Record adds an event to the cluster's history without waiting.
	Record(event string)
	// WriteSharedRecord updates a record that all agents share.
	WriteSharedRecord(ctx context.Context, key string, change func(text string) (string, error)) error
	// Removed reports whether this node was removed from the cluster.
	Removed() bool
}

// Defaults can be embedded by a component that has no background work or no problems.
type Defaults struct{}

// Run does nothing.
func (Defaults) Run(context.Context) error { return nil }

// Problems reports no problems.
func (Defaults) Problems() []raftfsm.Problem { return nil }

// Loop returns a component that only runs a function.
func Loop(run func(context.Context)) Component { return &loop{run: run} }

type loop struct {
	Defaults
	run func(context.Context)
}

func (l *loop) Run(ctx context.Context) error {
	l.run(ctx)
	return nil
}

// RunAll runs functions concurrently and waits for them.
func RunAll(ctx context.Context, runs ...func(context.Context)) {
	var wg sync.WaitGroup
	for _, run := range runs {
		wg.Go(contain.Func(ctx, func() { run(ctx) }))
	}
	wg.Wait()
}

// RunBounded is like [RunAll], for work that can hang, for example on a failed disk. After ctx has ended,
// it waits at most one second for the functions to return.
func RunBounded(ctx context.Context, runs ...func(context.Context)) {
	done := make(chan struct{})
	go contain.Func(ctx, func() {
		defer close(done)
		RunAll(ctx, runs...)
	})()
	select {
	case <-done:
	case <-ctx.Done():
		AwaitStop(done)
	}
}

// stopGrace is how long a stopping agent waits for goroutines that do not return when their context is canceled.
const stopGrace = time.Second

// AwaitStop waits until done is closed, but at most for a second. done may be nil.
func AwaitStop(done <-chan struct{}) {
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-time.After(stopGrace):
	}
}
