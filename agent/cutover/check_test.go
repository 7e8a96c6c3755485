package cutover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/agent/component"
	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/mysqlctl/external"
	"ha/raftfsm"
)

type reportingNode struct {
	component.Node
	report raftfsm.Report
}

func (n reportingNode) Report() raftfsm.Report { return n.report }

type fixedCluster struct {
	component.Cluster
	state raftfsm.State
}

func (c fixedCluster) CachedState() raftfsm.State { return c.state }

func TestMayCutOver(t *testing.T) {
	type replica = raftfsm.ReplicaReport
	const allowed = "<nil>"
	for _, c := range []struct {
		name      string
		replica   *replica
		sourceOff bool
		want      string
	}{
		{"small lag", &replica{IORunning: true, SQLRunning: true, Lag: cutoverLag}, false, allowed},
		{"large lag", &replica{IORunning: true, SQLRunning: true, Lag: time.Minute}, false, "lags by 1m"},
		{"no channel", nil, false, "SQL thread"},
		{"no receiver", &replica{SQLRunning: true}, false, "receiver thread"},
		{"source off", &replica{SQLRunning: true, Lag: time.Minute}, true, allowed},
		{"source off, no applier", &replica{}, true, "SQL thread"},
		{"source off, applier error", &replica{SQLRunning: true, SQLError: "duplicate"}, true, "SQL thread"},
	} {
		s := raftfsm.State{Members: []raftfsm.Member{{ID: "a"}}}
		svc := New(&component.Env{ID: "a", Config: &config.Config{}, Cluster: fixedCluster{state: s}}, nil, nil)
		svc.SetNode(&component.LocalNode{Node: reportingNode{report: raftfsm.Report{Mysqld: raftfsm.MysqldRunning, Replica: c.replica}}})
		if err := svc.mayCutOver(&s, c.sourceOff); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %s", c.name, err, c.want)
		}
	}
}

func TestChangedSettings(t *testing.T) {
	for _, c := range []struct {
		variable, from, to, discard string
		events, refused, warned     bool
	}{
		{variable: "sql_mode", from: "ANSI", to: "ANSI"},
		{variable: "sql_mode", from: "ANSI", warned: true},
		{variable: "require_secure_transport", from: "ON", to: "OFF", refused: true},
		{variable: "require_secure_transport", from: "ON", to: "OFF", discard: "require-secure-transport", warned: true},
		{variable: "lower_case_table_names", from: "0", to: "1", discard: "sql_mode", refused: true},
		{variable: "event_scheduler", from: "ON", to: "OFF"},
		{variable: "event_scheduler", from: "ON", to: "OFF", events: true, refused: true},
	} {
		with := func(value string) external.Profile {
			return external.Profile{Variables: map[string]string{c.variable: value}}
		}
		check, done := cutoverCheck{discard: strings.Fields(c.discard)}, api.Cutover{}
		err := check.compareSettings(with(c.from), with(c.to), "db1", c.events)
		check.addTo(&done)
		if (err != nil) != c.refused || strings.Contains(done.Note, c.variable) != c.warned {
			t.Errorf("%+v: got %v and the note %q", c, err, done.Note)
		}
		if err != nil && !strings.HasSuffix(coded.From(err).Hint, "--discard "+c.variable) {
			t.Errorf("%+v: got the hint %q", c, coded.From(err).Hint)
		}
	}
}

func TestOtherMembersAreComparedAfterADoubt(t *testing.T) {
	members := []raftfsm.Member{{ID: "a"}, {ID: "b"}, {ID: "follower", Follower: true}, {ID: "witness", Witness: true}}
	for _, c := range []struct {
		doubts    int
		suspicion string
		want      int
	}{{0, "", 1}, {1, "", 2}, {0, "it has skipped a transaction", 2}} {
		s := &raftfsm.State{Members: members, External: &raftfsm.ExternalSource{Receiver: "a", Doubts: c.doubts}}
		if got := comparedMembers(s, "a", &raftfsm.Report{Suspicion: c.suspicion}); len(got) != c.want {
			t.Errorf("with %+v, %d members are compared", c, len(got))
		}
	}
}

func TestChangesOfTheSourceDuringTheChecks(t *testing.T) {
	type source = raftfsm.ExternalSource
	before := source{Host: "db1", Receiver: "a", Doubted: "a", Doubts: 1}
	svc := New(&component.Env{Config: &config.Config{}}, nil, nil)
	for name, c := range map[string]struct {
		now  *source
		want string
	}{
		"none":             {&before, "<nil>"},
		"end of the doubt": {&source{Host: "db1", Receiver: "a", Cleared: "a", Doubts: 1}, "<nil>"},
		"another doubt":    {&source{Host: "db1", Receiver: "a", Doubted: "a", Doubts: 2}, "a doubt has arisen"},
		"another receiver": {&source{Host: "db1", Receiver: "b", Doubted: "a", Doubts: 1}, "no longer replicates"},
		"another cutover":  {nil, "no longer replicates"},
	} {
		if err := svc.checkSameSource(before, c.now); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}
