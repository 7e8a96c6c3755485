package link

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"ha/api/routing"
	"ha/raftfsm"
)

func state(index, epoch uint64, phase raftfsm.Phase, primary raftfsm.NodeID) routing.Cluster {
	c := routing.Cluster{ID: "x", Index: index, Epoch: epoch, Phase: phase, Primary: primary}
	for _, name := range []string{"a", "b", "c"} {
		c.Members = append(c.Members, routing.Member{ID: raftfsm.NodeID(name), Name: name, Agent: name, MySQL: name + ":3306"})
	}
	return c
}

func from(node raftfsm.NodeID, c routing.Cluster, writable uint64) routing.View {
	return routing.View{Node: node, Cluster: c, Writable: writable, Demoted: writable == 0, Server: &routing.Server{Readable: c.Primary != node}}
}

var (
	onA       = state(10, 1, raftfsm.PhaseSettled, "a")
	revoked   = state(12, 1, raftfsm.PhaseRevoke, "a")
	promoting = state(13, 2, raftfsm.PhasePromote, "b")
	onB       = state(14, 2, raftfsm.PhaseSettled, "b")
)

func TestPrimary(t *testing.T) {
	planned, external, other := revoked, state(20, 1, raftfsm.PhaseNone, ""), onB
	planned.Planned, external.External, other.ID = 11, "old:3306", "y"
	recovered := func(c routing.Cluster, writable uint64) routing.View {
		v := from("c", c, writable)
		v.Lost = []raftfsm.NodeID{"a", "b"}
		return v
	}
	type views = []routing.View
	for name, c := range map[string]struct {
		views  views
		cutOff bool
		want   string // the primary, or a part of the cause
	}{
		"no agent":                    {nil, true, "a"},
		"the agent restarts":          {views{{Node: "a", Cluster: state(1, 0, "", "")}}, false, "a"},
		"crash":                       {views{from("a", onA, 0)}, false, "a is down"},
		"failover":                    {views{from("c", revoked, 0)}, false, "choosing"},
		"not writable yet":            {views{from("c", promoting, 0)}, false, "b is being promoted"},
		"writable before it is known": {views{from("b", revoked, 2), from("c", promoting, 0)}, false, "b"},
		"stale agent":                 {views{from("c", onB, 0), from("a", onA, 1)}, false, "b"},
		"stale view of the primary":   {views{from("b", onA, 0), from("c", onB, 0)}, false, "b"},
		"switchover begins":           {views{from("c", planned, 0)}, false, "a"},
		"switchover seals":            {views{from("a", planned, 0)}, false, "handing over"},
		"cut off in a switchover":     {views{from("a", planned, 0)}, true, "a"},
		"cut off after a promotion":   {views{from("b", revoked, 2)}, true, "b"},
		"hand-back":                   {views{from("c", external, 0)}, false, "old:3306"},
		"cutover":                     {views{from("c", external, 0), from("b", external, 2)}, false, "b"},
		"another cluster":             {views{from("b", other, 2)}, false, "a"},
		"recovery from an old state":  {views{from("b", onB, 2), recovered(state(1000, 1, raftfsm.PhaseSettled, "a"), 0)}, false, "ha recover"},
		"recovery reuses an epoch":    {views{from("b", onB, 2), recovered(state(1002, 2, raftfsm.PhasePromote, "c"), 2), from("a", onB, 3)}, false, "c"},
	} {
		top, now := newTopology(knowledge{}, false), time.Now()
		for _, v := range append(views{from("a", onA, 1)}, c.views...) {
			_ = top.update(string(v.Node), v, now)
		}
		for addr := range top.views {
			if c.cutOff {
				top.disconnected(addr, io.EOF)
			}
		}
		r := top.routes(now)
		if r.Primary != nil && r.Primary.Name != c.want || r.Primary == nil && (len(c.want) == 1 || !strings.Contains(r.Why, c.want)) {
			t.Errorf("%s: %+v, %q; want %q", name, r.Primary, r.Why, c.want)
		}
	}
}

func TestReplicas(t *testing.T) {
	top, now := newTopology(knowledge{}, false), time.Now()
	after := func(d time.Duration, what, want string) {
		t.Helper()
		now = now.Add(d)
		for addr := range top.views {
			top.confirm(addr, now)
		}
		if got := strings.Join(names(top.routes(now).Replicas), ""); got != want {
			t.Errorf("%s: %q, want %q", what, got, want)
		}
	}
	_ = top.update("b", from("b", onA, 0), now)
	_ = top.update("c", from("c", onA, 0), now)
	top.disconnected("b", io.EOF)
	top.disconnected("c", io.EOF)
	after(time.Hour, "no agent", "bc")
	_ = top.update("c", from("c", onA, 0), now)
	after(time.Second, "one agent is back", "bc")
	after(replicaGrace, "the other stays away", "c")
	_ = top.update("b", from("b", onB, 2), now)
	after(time.Second, "a promotion", "c")
	after(replicaGrace, "c has missed the promotion", "")
	_ = top.update("c", from("c", onB, 0), now)
	after(0, "c has caught up", "c")
}

func TestUnverifiableServerIsNotUsed(t *testing.T) {
	for want, trust := range map[string]routing.Trust{"no agent has sent": {}, "--server-tls off": {Why: "it has no TLS"}, "cannot be read": {CA: "?"}} {
		top, v := newTopology(knowledge{}, true), from("b", onA, 0)
		v.Server.Trust, v.PrimaryTrust = trust, trust
		_ = top.update("b", v, time.Now())
		if r := top.routes(time.Now()); r.Primary != nil || len(r.Replicas) > 0 || !strings.Contains(r.Why, want) {
			t.Errorf("%+v: %+v", trust, r)
		}
	}
}

func TestStateFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	open := func(seed string) *stateFile { return newStateFile(path, []string{seed}, slog.New(slog.DiscardHandler)) }
	top, f := newTopology(knowledge{}, false), open("alias")
	_ = top.update("a", from("a", onA, 1), time.Now())
	f.save(top.knowledge)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	f.run(stopped)
	for seed, want := range map[string]knowledge{"alias": top.knowledge, "c": top.knowledge, "elsewhere": {}} {
		if got := open(seed).load(); !reflect.DeepEqual(got, want) {
			t.Errorf("with --agent %s: %+v", seed, got)
		}
	}
	if err := os.Truncate(path, 60); err != nil || f.load().Cluster.ID != "" {
		t.Errorf("a damaged file was used: %v", err)
	}
}

func TestMisdirected(t *testing.T) {
	top := newTopology(knowledge{}, false)
	for addr, want := range map[string]bool{"a": false, "a load balancer": false, "b": true} {
		if _ = top.update(addr, from("a", onA, 1), time.Now()); top.misdirected(addr) != want {
			t.Errorf("the agent of a answers at %q: misdirected is %t", addr, !want)
		}
	}
}
