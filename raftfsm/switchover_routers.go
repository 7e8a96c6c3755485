package raftfsm

import (
	"cmp"
	"time"
)

// RouterProgress is how far the connected routers are with the pending switchover.
type RouterProgress int

// The stages of draining the routers.
const (
	RoutersAbsent   RouterProgress = iota // no router is connected
	RoutersUnasked                        // they have not been told of the switchover
	RoutersDraining                       // they are preparing, or waiting for open transactions
	RoutersDrained                        // each holds transactions back, or has missed its deadline
)

const (
	// defaultRouterDrain applies if RouterDrain is not set.
	defaultRouterDrain = 2 * time.Second
	// drainOverrun extends the timeout of a switchover that was ready in time and then waited for routers.
	drainOverrun = time.Second
)

// DrainLimit returns RouterDrain, or its default.
func (p *Policy) DrainLimit() time.Duration { return cmp.Or(p.RouterDrain, defaultRouterDrain) }

// awaitsRouters reports whether a switchover that is ready has to wait for routers, and has them drained. The epoch
// is still settled meanwhile, so a failure of the primary is handled without delay.
func (d switchoverPlanner) awaitsRouters(r *Request) bool {
	within := d.s.Policy.DrainLimit()
	if r.Timeout > 0 {
		within = min(within, (r.Timeout-d.v.RequestAge)/3) // both steps end before the request does
	}
	if within <= 0 || d.v.Routers == RoutersAbsent || d.v.Routers == RoutersDrained {
		return false
	}
	if d.v.Routers == RoutersUnasked {
		d.out.DrainRouters = within
	}
	d.explain("waiting for the routers to finish open transactions")
	return true
}

// timedOut reports whether the preparation of a switchover has taken too long.
func (d switchoverPlanner) timedOut(r *Request) bool {
	limit := r.Timeout
	if d.v.Routers >= RoutersDraining {
		limit += drainOverrun
	}
	return r.Timeout > 0 && d.v.RequestAge > limit
}
