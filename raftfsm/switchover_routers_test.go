package raftfsm

import (
	"testing"
	"time"

	"ha/mysqlctl/gtid"
)

func TestSwitchoverDrainsRouters(t *testing.T) {
	const timeout = 20 * time.Second
	for name, c := range map[string]struct {
		routers RouterProgress
		change  func(*State, *View)
		drain   time.Duration
		revoke  bool
	}{
		"no routers":           {routers: RoutersAbsent, revoke: true},
		"the target is ready":  {routers: RoutersUnasked, drain: defaultRouterDrain},
		"draining":             {routers: RoutersDraining},
		"drained":              {routers: RoutersDrained, revoke: true},
		"the target is behind": {RoutersUnasked, func(_ *State, v *View) { v.Nodes[1].Orders = nil }, 0, false},
		"it was ready long ago": {RoutersDrained, func(_ *State, v *View) {
			v.Nodes[1].Orders[0].Age = time.Second
			v.Nodes[0].Report.Executed = v.Nodes[0].Report.Executed.Union(gtid.MustParse(uuidA + ":99999"))
		}, 0, false},
		"locks were awaited": {RoutersUnasked, func(_ *State, v *View) {
			v.Nodes[1].Orders[0].Age = time.Second
			v.Nodes[0].Report.Executed = v.Nodes[0].Report.Executed.Union(gtid.MustParse(uuidA + ":99999"))
		}, 0, false},
		"another limit":       {RoutersUnasked, func(s *State, _ *View) { s.Policy.RouterDrain = time.Second }, time.Second, false},
		"little time is left": {RoutersUnasked, func(_ *State, v *View) { v.RequestAge = timeout - 3*time.Second }, time.Second, false},
		"the time is over":    {RoutersDraining, func(_ *State, v *View) { v.RequestAge = timeout + time.Millisecond }, 0, true},
		"the primary crashes": {RoutersDraining, func(_ *State, v *View) { v.Nodes[0].Report.Mysqld = MysqldDown }, 0, true},
	} {
		s, v := healthyThree(t)
		s.Request = &Request{Kind: RequestSwitchover, Target: "b", Index: s.AuthIndex, Timeout: timeout}
		ready := Order{Token: Token{Epoch: s.Epoch, Index: s.AuthIndex, Step: 1}, To: "b", Op: OpReady, Await: v.Nodes[0].Report.Executed}
		v.Routers, v.Nodes[1].Orders = c.routers, []OrderView{{Order: ready, Answer: &Answer{OK: true}}}
		if c.change != nil {
			c.change(&s, &v)
		}
		d := Decide(s, v)
		if d.DrainRouters != c.drain || (len(d.Commit) > 0) != c.revoke || c.revoke && d.Commit[0].Kind != CmdRevoke {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

func TestWaitForLocksFitsTheTimeout(t *testing.T) {
	for _, c := range []struct {
		timeout, want int // in seconds
		urgent        bool
	}{{0, 10, false}, {20, 10, false}, {10, 4, false}, {20, 7, true}, {10, 2, true}, {3, 0, true}} {
		s, v := healthyThree(t)
		s.Request = &Request{Kind: RequestSwitchover, Target: "b", Index: s.AuthIndex, Timeout: time.Duration(c.timeout) * time.Second, EndBlockers: c.urgent}
		ready := Order{Token: Token{Epoch: s.Epoch, Index: s.AuthIndex, Step: 1}, To: "b", Op: OpReady, Await: v.Nodes[0].Report.Executed}
		v.Routers, v.Nodes[1].Orders = RoutersUnasked, []OrderView{{Order: ready, Answer: &Answer{OK: true}}}
		if d := Decide(s, v); d.AwaitLocks != time.Duration(c.want)*time.Second || d.DrainRouters == 0 {
			t.Errorf("%+v: %+v", c, d)
		}
	}
}

func TestRouterDrainNeedsLevel3(t *testing.T) {
	for value, want := range map[string]bool{"2s": false, "1s": true} {
		p, err := DefaultPolicy().With("spread_zones=false", "router_drain="+value)
		if c := (Command{Kind: CmdPolicy, Policy: &p}); err != nil || (c.MinLevel() == 3) != want {
			t.Errorf("%s: level %d, %v", value, c.MinLevel(), err)
		}
	}
}
