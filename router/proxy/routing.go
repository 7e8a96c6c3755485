package proxy

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"ha/router/state"
)

// gate determines which commands may reach the primary.
type gate int

const (
	gateOpen     gate = iota
	gateDraining      // only those that continue unfinished work
	gateClosed
)

// target is a server that sessions may use.
type target struct {
	Server
	// listed ends when the server leaves the routes, and with it the attempts to connect.
	listed context.Context
	unlist context.CancelFunc
	// distrust is the last failure to verify the server.
	distrust *atomic.Pointer[distrust]
}

// view is an immutable snapshot of the routes and the gate.
type view struct {
	Routes
	gate     gate
	stopping bool
	// writers has the primary, if any, and readers the servers of the read port.
	writers, readers []target
	// tenure and primaryAddress describe the last promotion.
	*tenure
	primaryAddress string
	catalog        *state.Catalog
	// outdated is closed when there is a newer view.
	outdated chan struct{}
}

func (v *view) targets(port Port) []target {
	if port == Write {
		return v.writers
	}
	return v.readers
}

// steady reports whether the primary is neither missing nor about to be replaced.
func (v *view) steady() bool { return v.gate == gateOpen && v.Primary != nil }

func findTarget(targets []target, address string) (target, bool) {
	for _, t := range targets {
		if t.Address == address {
			return t, true
		}
	}
	return target{}, false
}

// routing publishes views.
type routing struct {
	readFallback bool
	mu           sync.Mutex // serializes updates
	current      atomic.Pointer[view]
	turn         atomic.Uint64
}

func (r *routing) init(readFallback bool) {
	r.readFallback = readFallback
	r.current.Store(&view{
		Routes:   Routes{Why: "the router has not reached an agent yet"},
		tenure:   new(tenure),
		catalog:  new(state.Catalog),
		outdated: make(chan struct{}),
	})
}

func (r *routing) view() *view { return r.current.Load() }

func (r *routing) update(change func(*view)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.view()
	next := *old
	next.outdated = make(chan struct{})
	change(&next)
	r.current.Store(&next)
	close(old.outdated)
}

// setRoutes reports whether the routes have changed.
func (r *routing) setRoutes(routes Routes) bool {
	old := r.view().Routes
	samePrimary := old.Primary == routes.Primary || old.Primary != nil && routes.Primary != nil && *old.Primary == *routes.Primary
	if samePrimary && old.Cluster == routes.Cluster && old.Epoch == routes.Epoch && old.Why == routes.Why && slices.Equal(old.Replicas, routes.Replicas) {
		return false
	}
	r.update(func(v *view) {
		if routes.Cluster != v.Cluster { // the same address and epoch no longer mean the same server
			v.primaryAddress, v.writers, v.readers = "", relist(v.writers, nil), relist(v.readers, nil)
		}
		var primary []Server
		if p := routes.Primary; p != nil {
			primary = []Server{*p}
			if p.Address != v.primaryAddress || routes.Epoch != v.epoch {
				v.tenure, v.primaryAddress = &tenure{term: v.term + 1, epoch: routes.Epoch, beganAt: clock()}, p.Address
			}
		}
		readers := routes.Replicas
		if len(readers) == 0 && r.readFallback {
			readers = primary
		}
		v.Routes, v.writers, v.readers = routes, relist(v.writers, primary), relist(v.readers, readers)
	})
	return true
}

// relist returns the targets for servers, and unlists the old targets that are not among them.
func relist(old []target, servers []Server) (targets []target) {
	for _, server := range servers {
		t, known := findTarget(old, server.Address)
		t.Server = server
		if !known {
			t.listed, t.unlist = context.WithCancel(context.Background())
			t.distrust = new(atomic.Pointer[distrust])
		}
		targets = append(targets, t)
	}
	for _, t := range old {
		if _, kept := findTarget(targets, t.Address); !kept {
			t.unlist()
		}
	}
	return targets
}

// pick chooses among the servers of a port in turn.
func (r *routing) pick(v *view, port Port) (target, bool) {
	switch targets := v.targets(port); len(targets) {
	case 0:
		return target{}, false
	case 1:
		return targets[0], true
	default:
		return targets[r.turn.Add(1)%uint64(len(targets))], true
	}
}
