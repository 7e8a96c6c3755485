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
	RoutersUnasked                        // they have not been asked, or have to be asked again
	RoutersDraining                       // they are preparing, or waiting for locks or open transactions
	RoutersDrained                        // each holds transactions back, or has missed its deadline
)

const (
	// defaultRouterDrain applies if RouterDrain is not set.
	defaultRouterDrain = 2 * time.Second
	// lockDrains is the wait for sessions that hold locks, as a multiple of RouterDrain.
	lockDrains = 5
	// drainOverrun extends the timeout of a switchover that was ready in time and then waited for routers.
	drainOverrun = time.Second
)

// DrainLimit returns RouterDrain, or its default.
func (p *Policy) DrainLimit() time.Duration { return cmp.Or(p.RouterDrain, defaultRouterDrain) }

// awaitsRouters reports whether a switchover that is ready has to wait for routers, and has them drained. The epoch
// is still settled meanwhile, so a failure of the primary is handled without delay.
func (d switchoverPlanner) awaitsRouters(r *Request, p *NodeView) bool {
	within := d.s.Policy.DrainLimit()
	if r.Timeout > 0 {
		within = min(within, (r.Timeout-d.v.RequestAge)/3) // both steps end before the request does
	}
	if within <= 0 || d.v.Routers == RoutersAbsent || d.v.Routers == RoutersDrained {
		return false
	}
	if d.v.Routers == RoutersUnasked {
		if d.catchesUpAgain(p) { // with the work of lock holders, before any traffic is held back
			return true
		}
		d.out.DrainRouters, d.out.AwaitLocks = within, d.lockLimit(r, within)
	}
	d.explain("waiting for the routers' sessions to release locks and finish transactions")
	return true
}

// lockLimit returns how long to wait for locks, so that time is left for a catch-up and for two steps of length within.
func (d switchoverPlanner) lockLimit(r *Request, within time.Duration) time.Duration {
	limit, left := lockDrains*d.s.Policy.DrainLimit(), r.Timeout-d.v.RequestAge
	switch {
	case r.Timeout <= 0:
		return limit
	case r.EndBlockers: // the request is urgent, as when the primary's host is stopping
		return min(limit, (left-3*within)/2)
	}
	return min(limit, (left-2*within)*2/3)
}

// timedOut reports whether the preparation of a switchover has taken too long.
func (d switchoverPlanner) timedOut(r *Request) bool {
	limit := r.Timeout
	if d.v.Routers >= RoutersDraining {
		limit += drainOverrun
	}
	return r.Timeout > 0 && d.v.RequestAge > limit
}
