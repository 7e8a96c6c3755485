package coordinator

import (
	"testing"
	"time"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func TestReader(t *testing.T) {
	const second = time.Second
	for _, c := range []struct {
		name   string
		change func(s *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView)
		want   raftfsm.NodeID
	}{
		{"equal: by id", func(*raftfsm.State, map[raftfsm.NodeID]*raftfsm.NodeView) {}, "n2"},
		{"the one that lags less", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) {
			v["n2"].Report.Replica.Lag = 2 * second
		}, "n3"},
		{"a moment is no lag", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) {
			v["n2"].Report.Replica.Lag = second / 2
		}, "n2"},
		{"it stays where it is", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) {
			v["n3"].Report.VIPs[0].Held, v["n3"].Report.Replica.Lag = true, 9*second
		}, "n3"},
		{"unless that one is late", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) {
			v["n3"].Report.VIPs[0].Held, v["n3"].Report.Replica.Lag = true, 31*second
		}, "n2"},
		{"or silent", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) { v["n2"].Age = 2 * second }, "n3"},
		{"or its mysqld is down", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) {
			v["n2"].Report.Mysqld = raftfsm.MysqldDown
		}, "n3"},
		{"or it does not receive", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) {
			v["n2"].Report.Replica.IORunning = false
		}, "n3"},
		{"or hears nothing from the primary", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) {
			v["n2"].Report.VIPs[0].Held, v["n2"].Report.Replica.Silence = true, 1500*time.Millisecond
		}, "n3"},
		{"or follows another", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) {
			v["n2"].Report.Replica.SourceUUID = "33333333-3333-3333-3333-333333333333"
		}, "n3"},
		{"or is being copied", func(s *raftfsm.State, _ map[raftfsm.NodeID]*raftfsm.NodeView) {
			s.Rebuilds = []raftfsm.Rebuild{{Recipient: "n2", Donor: "n3"}}
		}, "n3"},
		{"or has other rows", func(s *raftfsm.State, _ map[raftfsm.NodeID]*raftfsm.NodeView) {
			s.Gaps = []raftfsm.Gap{{Node: "n2", Kind: raftfsm.GapCompared}}
			s.Ackers = []raftfsm.Acker{{Node: "n3"}}
		}, "n3"},
		{"or is to leave", func(s *raftfsm.State, _ map[raftfsm.NodeID]*raftfsm.NodeView) { s.Members[1].Leaving = true }, "n3"},
		{"or has no such address", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) { v["n2"].Report.VIPs = nil }, "n3"},
		{"never the primary", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) {
			v["n2"].Age, v["n3"].Report.Replica = 2*second, nil
			v["n1"].Report.VIPs[0].Held = true
		}, ""},
		{"no node is known", func(_ *raftfsm.State, v map[raftfsm.NodeID]*raftfsm.NodeView) {
			v["n1"].Report, v["n2"].Report, v["n3"].Report = nil, nil, nil
		}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := raftfsm.State{Policy: raftfsm.DefaultPolicy(), Primary: "n1", PrimaryUUID: "11111111-1111-1111-1111-111111111111"}
			views := make(map[raftfsm.NodeID]*raftfsm.NodeView)
			for _, id := range []raftfsm.NodeID{"n1", "n2", "n3"} {
				s.Members = append(s.Members, raftfsm.Member{ID: id})
				views[id] = &raftfsm.NodeView{ID: id, Report: &raftfsm.Report{Node: id, Mysqld: raftfsm.MysqldRunning, Executed: gtid.Set{},
					VIPs:    []raftfsm.VIPReport{{Addr: "10.0.0.101", Reader: true}},
					Replica: &raftfsm.ReplicaReport{SourceUUID: "11111111-1111-1111-1111-111111111111", IORunning: true, SQLRunning: true}}}
			}
			c.change(&s, views)
			var v raftfsm.View
			for _, id := range []raftfsm.NodeID{"n1", "n2", "n3"} {
				v.Nodes = append(v.Nodes, *views[id])
			}
			if got := Reader(&s, &v); got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}
