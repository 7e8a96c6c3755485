package agent

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

//ha:file none=test idle -test.short
//ha:file none=release idle

// formRuns is how many random formations are tried.
func formRuns() int {
	switch {
	case raceEnabled:
		return 30
	case testing.Short():
		return 60
	}
	return 200
}

// Agents always form exactly one cluster that includes them all, whatever their start order, timing and
// seeds, and despite network partitions (also one-way) and restarts of one or two agents.
//
//ha:run none=ci idle -test.short
//ha:run none=release idle
//ha:run none=release idle -test.short race
func TestBubbleForm(t *testing.T) {
	for seed := range formRuns() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(b *bubble) { b.form(rand.New(rand.NewPCG(uint64(seed), 2))) })
		})
	}
}

// event is an action that is scheduled for a time.
type event struct {
	at   time.Duration
	what string
	do   func()
}

func (b *bubble) form(r *rand.Rand) {
	n := 3 + r.IntN(3)
	between := func(from, to time.Duration) time.Duration { return from + time.Duration(r.Int64N(int64(to-from))) }
	var all []string
	for i := range n {
		all = append(all, hostIP(i+1)+":8801")
	}
	var events []event
	add := func(at time.Duration, what string, do func()) { events = append(events, event{at, what, do}) }
	sameSeeds := r.IntN(3) > 0
	for i := range n {
		var join []string
		switch {
		case i == 0: // bootstraps
		case sameSeeds:
			join = all
		default: // some of the earlier hosts
			for _, j := range r.Perm(i)[:1+r.IntN(i)] {
				join = append(join, all[j])
			}
		}
		h := b.host(join...)
		at := between(0, time.Duration(1+r.IntN(8))*time.Second)
		add(at, fmt.Sprintf("start %s, seeds %v", h.name, join), h.start)
		if r.IntN(4) == 0 {
			dies := at + between(0, 5*time.Second)
			add(dies, "kill "+h.name, h.kill)
			add(dies+between(0, 3*time.Second), "start "+h.name+" again", func() { h.join(); h.start() })
		}
	}
	var last time.Duration
	for at := between(0, 4*time.Second); r.IntN(4) > 0; at = last + between(0, 4*time.Second) {
		last = at + between(100*time.Millisecond, 6*time.Second)
		what, cut := randomCut(r, n)
		add(at, what, func() { b.net.Cut(cut) })
		add(last, "heal", func() { b.net.Cut(nil) })
	}
	slices.SortStableFunc(events, func(a, b event) int { return int(a.at - b.at) })
	clusters := map[string]bool{}
	for _, e := range events {
		time.Sleep(e.at - b.now())
		b.t.Logf("%v: %s", b.now(), e.what)
		e.do()
		b.recordClusters(clusters)
	}
	took := b.within(formTimeout, fmt.Sprintf("one cluster of %d", n), func() (bool, string) { return b.oneCluster() })
	b.t.Logf("%v: one cluster, %v after the last event", b.now(), took)
	if b.recordClusters(clusters); len(clusters) != 1 {
		b.t.Errorf("there were clusters %v", clusters)
	}
}

// formTimeout is how long forming may take once all agents run and are connected.
const formTimeout = 30 * time.Second

// randomCut partitions the hosts in two, or blocks one direction between two hosts.
func randomCut(r *rand.Rand, n int) (string, func(from, to string) bool) {
	if r.IntN(3) == 0 {
		p := r.Perm(n)
		a, b := hostIP(p[0]+1), hostIP(p[1]+1)
		return fmt.Sprintf("cut %s → %s", a, b), func(from, to string) bool { return from == a && to == b }
	}
	in := map[string]bool{}
	for _, i := range r.Perm(n)[:1+r.IntN(n-1)] {
		in[hostIP(i+1)] = true
	}
	return fmt.Sprintf("cut off %v", in), func(from, to string) bool { return in[from] != in[to] }
}

// recordClusters adds the cluster ID of each host to seen.
func (b *bubble) recordClusters(seen map[string]bool) {
	for _, h := range b.hosts {
		if h.Agent != nil && h.conn.ClusterID() != "" {
			seen[h.conn.ClusterID()] = true
		}
	}
}

// oneCluster reports whether all agents are members of one cluster, with the same coordinator and the
// expected number of voters. If not, it describes what it found.
func (b *bubble) oneCluster() (bool, string) {
	var first agentView
	for i, h := range b.hosts {
		if !h.alive() || h.env.Node() == nil {
			return false, h.name + " has no node side yet"
		}
		s := h.conn.FSM.State()
		l := agentView{cluster: s.Cluster, members: len(s.Members)}
		l.leader, _ = h.conn.Raft.Leader()
		for _, srv := range h.conn.RaftServers() {
			if srv.Voter {
				l.voters++
			}
		}
		if i == 0 {
			first = l
		}
		n := len(b.hosts)
		if l != first || l.cluster == "" || l.leader == "" || l.members != n || l.voters != n-(n+1)%2 {
			return false, fmt.Sprintf("%s: %+v, n1: %+v", h.name, l, first)
		}
	}
	return true, ""
}
