package agent

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/raftfsm"
)

// Any agent forwards requests to the coordinator. The agent of a removed node keeps running, reports
// its removal and does not rejoin by itself.
func TestOperateThroughAnyAgent(t *testing.T) {
	addrs := []string{testAddr(t), testAddr(t), testAddr(t)}
	agents := []*runningAgent{mustStart(t, voteOnly(t, "n1", addrs[0]))}
	for i := 1; i < 3; i++ {
		agents = append(agents, mustStart(t, voteOnly(t, fmt.Sprintf("n%d", i+1), addrs[i], addrs[0])))
	}
	oneCluster(t, agents, 3)
	client := clientFor(t, agents[0].cfg.Secret)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for i, addr := range addrs {
		client.Addrs = []string{addr}
		var p api.Policy
		value := []string{"true", "false", "true"}[i]
		if err := client.Post(ctx, api.PathPolicy, api.SetPolicy{Set: []string{"paused=" + value}}, &p); err != nil || len(p.Changed) != 1 {
			t.Errorf("%s: %+v %v", addr, p, err)
		}
		var e api.Events
		if _, err := client.Get(ctx, api.PathEvents+"?n=1", &e); err != nil || len(e.Events) != 1 || e.Events[0].Text != "policy: paused="+value {
			t.Errorf("%s: %+v %v", addr, e, err)
		}
		var b api.Begun
		refused(t, client.Post(ctx, api.PathSwitchover, api.Ask{}, &b), coded.ExitBusy, coded.CodeNotSettled)
		refused(t, client.Post(ctx, api.PathRemove, api.Ask{Node: "n7"}, &b), coded.ExitUsage, "")
	}

	last := agents[2]
	var b api.Begun
	if err := client.Post(ctx, api.PathRemove, api.Ask{Node: string(last.env.ID)}, &b); err != nil || b.Name != "n3" {
		t.Fatalf("%+v %v", b, err)
	}
	// Without a settled primary no node is deleted; TestRemove covers that part.
	eventually(t, 20*time.Second, "n3 is forgotten", func() (bool, string) {
		for _, a := range agents[:2] {
			s := a.conn.FSM.State()
			_, _, _ = a.conn.Coordinator.Apply(ctx, raftfsm.Command{Kind: raftfsm.CmdRemoveMember, Node: last.env.ID, On: s.Version})
		}
		s := agents[0].conn.FSM.State()
		return len(s.Members) == 2, fmt.Sprint(s.Members)
	})
	wantRemoved := func(when string) {
		t.Helper()
		eventually(t, 20*time.Second, "n3 says that it was removed, "+when, func() (bool, string) {
			var st api.Status
			client.Addrs = []string{last.cfg.Listen}
			_, err := client.Get(ctx, api.PathStatus, &st)
			return err == nil && slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeRemoved }), fmt.Sprint(st, err)
		})
	}
	wantRemoved("while it runs")
	last.halt(t)
	last = mustStart(t, last.cfg)
	wantRemoved("after a start")
	if s := agents[0].conn.FSM.State(); len(s.Members) != 2 {
		t.Errorf("it came back: %+v", s.Members)
	}
	eventually(t, 20*time.Second, "two servers in the Raft group", func() (bool, string) {
		return len(agents[0].conn.RaftServers()) == 2 && len(agents[1].conn.RaftServers()) == 2, fmt.Sprint(agents[0].conn.RaftServers())
	})
}

// clientFor returns the API client that commands use.
func clientFor(t *testing.T, secret string) *api.Client {
	t.Helper()
	id, err := wire.NewIdentity(wire.DeriveKeys(secret), "client")
	if err != nil {
		t.Fatal(err)
	}
	return &api.Client{HTTP: wire.HTTPClient(id)}
}

// A request that only asks for a lease does not count as a report: it may be older than reports that
// have arrived since.
func TestGrantOnlyIsNoReport(t *testing.T) {
	a := mustStart(t, voteOnly(t, "w1", testAddr(t)))
	oneCluster(t, []*runningAgent{a}, 1)
	eventually(t, 10*time.Second, "the Raft leader coordinates", func() (bool, string) {
		_, _, leading := a.conn.Coordinator.Snapshot()
		return leading, ""
	})
	known := func() string {
		_, v, ok := a.conn.Coordinator.Snapshot()
		if r := v.Node(a.env.ID).Report; ok && r != nil {
			return r.AgentVersion
		}
		return ""
	}
	seq := uint64(1 << 40)
	send := func(r raftfsm.Report) string {
		seq++
		r.Node, r.Run, r.Seq = a.env.ID, "another", seq
		if _, err := a.conn.Coordinator.Report(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		return known()
	}
	if got := send(raftfsm.Report{GrantOnly: true, AgentVersion: "asks"}); got == "asks" {
		t.Error("it is taken for a report")
	}
	eventually(t, 5*time.Second, "others are", func() (bool, string) { // the agent's own reports arrive in between
		got := send(raftfsm.Report{AgentVersion: "tells"})
		return got == "tells", got
	})
}
