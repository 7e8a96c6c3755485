// This file decides how much more time slow hosts get.

package raftfsm

import (
	"slices"
	"time"
)

// When most hosts are slow, a failover or a change of the ack set only adds work. The coordinator's clock then slows
// down with them (Observations.Tick), which extends all its timeouts alike. No safety rule needs a timeout to be short.
// The lease, ack_stalled, lag and the timeouts of operators' requests stay in real time.

const (
	// MaxSlowdown is the largest factor by which timeouts are extended.
	MaxSlowdown = 20
	// OverloadedFrom is the slowdown from which optional work is postponed. A simple statement then takes a second.
	OverloadedFrom = 10
)

// Overloaded reports whether the host is so slow that work that can wait should not be given to it.
func (r *Report) Overloaded() bool { return r != nil && r.Slowdown >= OverloadedFrom }

// commonSlowdown returns the slowdown that most of the reporting data members have, or 0. A slow minority must not
// delay a failover to healthy hosts.
func (obs *Observations) commonSlowdown(s *State) int {
	var factors []int
	hosts := 0
	for _, m := range s.Members {
		if r := obs.recentReport(s, m.ID); !m.Witness && !m.Follower && r != nil {
			hosts++
			if r.Slowdown > 1 {
				factors = append(factors, min(r.Slowdown, MaxSlowdown))
			}
		}
	}
	majority := hosts/2 + 1
	if len(factors) < majority {
		return 0
	}
	slices.Sort(factors)
	return factors[len(factors)-majority]
}

// Slowdown returns the factor by which the cluster's timeouts are extended, or 0 if they are not.
func (obs *Observations) Slowdown() int { return obs.slowdown }

// AllOverloaded reports whether the primary's host is overloaded, and no replica that could replace it is on a faster one.
func (obs *Observations) AllOverloaded(s *State) bool {
	if !obs.recentReport(s, s.Primary).Overloaded() {
		return false
	}
	return !slices.ContainsFunc(s.Members, func(m Member) bool {
		r := obs.recentReport(s, m.ID)
		promotable := !m.Witness && !m.Follower && !m.NoPromote
		return promotable && r != nil && r.Mysqld == MysqldRunning && !r.Overloaded()
	})
}

// recentReport returns a node's last report, or nil if that is older than a lease.
func (obs *Observations) recentReport(s *State, id NodeID) *Report {
	if n := obs.node(id); obs.clock-n.at <= s.Policy.Lease {
		return n.report
	}
	return nil
}

// OrderTimeout returns how long to wait for the answer to an order, in real time.
func (obs *Observations) OrderTimeout(o Order) time.Duration {
	factor := obs.slowdown
	if r := obs.node(o.To).report; r != nil {
		factor = max(factor, min(r.Slowdown, MaxSlowdown))
	}
	return stretch(OrderTimeout(o.Op), factor)
}

func stretch(d time.Duration, factor int) time.Duration { return d * time.Duration(max(factor, 1)) }

func shrink(d time.Duration, factor int) time.Duration { return d / time.Duration(max(factor, 1)) }

// paced converts a duration from a report, which is in real time, to the coordinator's clock.
func (v *View) paced(d time.Duration) time.Duration { return shrink(d, v.Slowdown) }

// hungAfter returns how long a member's mysqld or disk may fail to answer, in real time. A new primary inherits the
// clients of its predecessor, and so gets as much time as that one needed.
func (d *facts) hungAfter(id NodeID) time.Duration {
	factor := d.v.Slowdown
	if n := len(d.s.History); n > 1 && id == d.s.Primary && d.s.Phase != PhaseRevoke {
		before := d.v.Node(d.s.History[n-2].Primary).Report
		justPromoted := d.s.Phase == PhasePromote || d.v.PhaseAge < d.s.Policy.CoolDown
		if before != nil && justPromoted {
			factor = max(factor, min(before.Slowdown, MaxSlowdown))
		}
	}
	return stretch(d.s.Policy.HungAfter, factor)
}
