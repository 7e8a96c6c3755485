// This file asserts how long clients wait after a single fault. In virtual time, that does not depend on the machine's load.

package agent

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/mysqlctl"
	"ha/raftfsm"
)

//ha:file none=test idle

// deadline is a fault in a healthy cluster with default settings.
type deadline struct {
	name   string
	outage time.Duration // the longest time without a commit
	moves  bool          // whether the primary may change, and servers may restart
	inject func(h *history, primary *bubbleHost)
}

var deadlines = []deadline{
	{"mysqld crashes", 300 * time.Millisecond, true, (*history).killMysqld},
	{"mysqld prints a stack trace", 400 * time.Millisecond, true, func(_ *history, primary *bubbleHost) { primary.db.Abort(time.Second / 2) }},
	{"the host loses power", 3 * time.Second, true, func(h *history, primary *bubbleHost) {
		h.net.Isolate(primary.ip)
		h.cutPower(primary)
	}},
	{"the host is isolated", 3 * time.Second, true, (*history).isolateBeyondLease},
	{"the agent is killed", 2 * time.Second, true, func(h *history, primary *bubbleHost) {
		h.killAgent(primary)
		h.pass(raftfsm.DefaultPolicy().Lease + 2*time.Second)
	}},
	{"mysqld freezes", 5 * time.Second, true, setting(func(s *nodetest.State) { s.Frozen = true })},
	// The agent may have probed the disk half a second before.
	{"the disk is full", 750 * time.Millisecond, true, setting(func(s *nodetest.State) { s.Fail["ProbeDisk"] = mysqlctl.ErrDiskFull })},
	{"an operator switches over", 300 * time.Millisecond, true, func(h *history, _ *bubbleHost) { h.switchOver(&bubbleHost{}) }},
	{"all agents are killed and restarted", time.Second, false, func(h *history, _ *bubbleHost) {
		for _, host := range h.members {
			h.killAgent(host)
		}
		h.pass(200 * time.Millisecond)
		h.heal()
		h.pass(raftfsm.DefaultPolicy().Lease)
	}},
	{"the replicas' agents stop for a second", 300 * time.Millisecond, false, func(h *history, primary *bubbleHost) {
		var replicas []*bubbleHost
		for _, host := range h.membersExcept(primary) {
			if host.db != nil {
				replicas = append(replicas, host)
			}
		}
		h.stopAgents(replicas...)
		h.pass(time.Second)
		h.heal()
	}},
}

// agentUpgrade is what an upgrade of ha does to a cluster of three data hosts.
var agentUpgrade = deadline{"each agent is killed and restarted in turn", 200 * time.Millisecond, false, func(h *history, _ *bubbleHost) {
	for _, host := range h.members {
		h.killAgent(host)
		h.boot(host)
		h.pass(2 * time.Second)
	}
}}

func TestBubbleDeadlines(t *testing.T) {
	for seed, flavor := range []string{"MariaDB", "MySQL"} {
		t.Run(flavor, func(t *testing.T) {
			inHistory(t, seed, clusterShapes[0], func(h *history) {
				for _, d := range append(slices.Clone(deadlines), agentUpgrade) {
					h.t.Logf("%s: %v", d.name, h.measure(d))
				}
			})
		})
	}
}

// measure injects a fault into a healthy cluster, and checks the outage.
func (h *history) measure(d deadline) (outage time.Duration) {
	const clientPause = 60 * time.Millisecond
	primary, before := h.calm()
	starts := h.serverStarts()
	h.note("%s: %s", primary.name, d.name)
	h.underLoad(nil, clientPause, func() {
		h.pass(time.Second) // an idle primary's agent polls only once a second
		began := h.now()
		d.inject(h, primary)
		h.pass(time.Second)
		for h.now()-began < 2*d.outage && len(h.acked(h.now()-2*clientPause)) == 0 {
			if c, _ := h.coordinator(); c != nil && h.now()-began > d.outage {
				h.note("%s", c.doing())
			}
			h.pass(250 * time.Millisecond)
		}
		outage = h.longestGap(began)
	})
	if outage > d.outage {
		h.t.Errorf("%v: %s: clients waited for %v, more than %v", h.now(), d.name, outage, d.outage)
	}
	if after := primary.conn.FSM.State(); !d.moves && (after.Epoch > before.Epoch || h.serverStarts() != starts) {
		h.t.Errorf("%v: %s: the primary has changed, or a server has restarted (L3)", h.now(), d.name)
	}
	return outage
}

func (h *history) serverStarts() string {
	starts := ""
	for _, host := range h.servers() {
		host.db.View(func(s *nodetest.State) { starts += fmt.Sprint(s.Runs, " ") })
	}
	return starts
}

// underLoad runs f while one more client writes to a server, or to each if only is nil.
func (h *history) underLoad(only *bubbleHost, pause time.Duration, f func()) {
	ctx, cancel := context.WithCancel(h.writing)
	defer cancel()
	for _, host := range h.servers() {
		if only == nil || host == only {
			h.load.Go(func() { h.writeUntil(ctx, host, pause) })
		}
	}
	f()
}

// isolateBeyondLease checks that the primary stops serving in time (S6).
func (h *history) isolateBeyondLease(primary *bubbleHost) {
	h.net.Isolate(primary.ip)
	h.pass(raftfsm.DefaultPolicy().Lease + 500*time.Millisecond)
	if primary.writable() {
		h.t.Errorf("%v: %s is still writable after its lease", h.now(), primary.name)
	}
}

// The throttle lets a backlog stand, which neither a switchover nor a failover may stumble over.
func TestBubbleChangesOfPrimaryUnderOverload(t *testing.T) {
	for seed := range 6 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inHistory(t, seed, clusterShapes[0], func(h *history) {
				h.changeUnderOverload("a switchover", 1500*time.Millisecond, func(*bubbleHost) { h.switchOver(&bubbleHost{}) })
				h.changeUnderOverload("a failover", new(raftfsm.DefaultPolicy()).TakeoverLimit(), h.killMysqld)
			})
		})
	}
}

// The seal of a switchover waits for throttled commits, so the ackers must know of it before it times out.
func TestBubbleAckersLearnOfASlowSeal(t *testing.T) {
	for seed := range 3 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inHistory(t, seed, clusterShapes[0], func(h *history) {
				primary, _ := h.calm()
				primary.db.Set(func(s *nodetest.State) { s.Blocked = true })
				defer primary.db.Set(func(s *nodetest.State) { s.Blocked = false })
				coordinator, _ := h.coordinator()
				closing := func(host *bubbleHost) bool { return host.conn.CachedState().Phase == raftfsm.PhaseRevoke }
				h.switchOver(&bubbleHost{})
				for began := h.now(); !closing(coordinator) && h.now()-began < 10*time.Second; {
					time.Sleep(time.Millisecond)
				}
				time.Sleep(100 * time.Millisecond)
				for _, host := range h.membersExcept(primary) {
					if !closing(host) {
						t.Errorf("%s does not know that the epoch is being closed", host.name)
					}
				}
			})
		})
	}
}

func (h *history) changeUnderOverload(what string, outage time.Duration, change func(primary *bubbleHost)) {
	primary, before := h.calm()
	applyTime := pick(h, 20*time.Millisecond, 40*time.Millisecond, 60*time.Millisecond)
	for _, host := range h.servers() {
		host.db.Set(func(s *nodetest.State) { s.ApplyTime = applyTime })
	}
	var began time.Duration
	h.underLoad(primary, applyTime/pick[time.Duration](h, 1, 2), func() {
		h.pass(10 * time.Second)
		began = h.now()
		change(primary)
		h.within(30*time.Second, what+" has ended", func() (bool, string) {
			c, s := h.coordinator()
			return c != nil && s.Epoch > before.Epoch && s.Phase == raftfsm.PhaseSettled, fmt.Sprint(s.Epoch, s.Phase)
		})
	})
	ended := h.now()
	_, after := h.coordinator()
	if after.Epoch != before.Epoch+1 || after.Primary == before.Primary {
		h.t.Errorf("%s has led to epoch %d of %s", what, after.Epoch, after.Name(after.Primary))
	}
	lastOnOld := began
	for _, row := range h.acked(began) {
		if row.on == primary {
			lastOnOld = row.at
		}
	}
	if ended-lastOnOld > outage {
		h.t.Errorf("%s has stopped writes for %v", what, ended-lastOnOld)
	}
}
