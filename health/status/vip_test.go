package status

import (
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/raftfsm"
)

func TestStatusVIPs(t *testing.T) {
	with := func(in *Input, id raftfsm.NodeID, primary, reader bool) {
		in.Reports[id].Report.VIPs = []raftfsm.VIPReport{
			{Addr: "10.0.0.100", Interface: "eth0", Held: primary}, {Addr: "10.0.0.101", Reader: true, Interface: "eth1", Held: reader}}
	}
	all := func(in *Input) {
		with(in, "a1", true, false)
		with(in, "a2", false, true)
		with(in, "a3", false, false)
	}
	for _, c := range []struct {
		name            string
		change          func(*Input)
		primary, reader string
		issues          []string
	}{
		{"well", all, "n1", "n2", nil},
		{"no holder", func(in *Input) { all(in); with(in, "a1", false, false); with(in, "a2", false, false) }, "", "", []string{coded.CodeVIPNobody, coded.CodeVIPNobody}},
		{"two say so", func(in *Input) { all(in); with(in, "a3", true, false) }, "n1", "n2", nil},
		{"the reader is silent and another took over", func(in *Input) {
			all(in)
			with(in, "a3", false, true)
			silence(in, "a2", 3*time.Second)
		}, "n1", "n3", nil},
		{"the reader is silent", func(in *Input) { all(in); silence(in, "a2", 3*time.Second) }, "n1", "n2", nil},
		{"for longer than its lease", func(in *Input) { all(in); silence(in, "a2", 6*time.Second) }, "n1", "", []string{coded.CodeVIPNobody}},
		{"not configured", func(in *Input) { all(in); in.Reports["a3"].Report.VIPs = nil }, "n1", "n2", []string{coded.CodeVIPConfig, coded.CodeVIPConfig}},
		{"not configured on a no_promote replica", func(in *Input) {
			all(in)
			in.State.Members[2].NoPromote, in.Reports["a3"].Report.VIPs = true, nil
		}, "n1", "n2", []string{coded.CodeVIPConfig}},
		{"not configured on a follower", func(in *Input) {
			all(in)
			in.State.Members[2].NoPromote, in.State.Members[2].Follower, in.Reports["a3"].Report.VIPs = true, true, nil
		}, "n1", "n2", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			st := statusOf(c.change)
			if len(st.VIPs) != 2 || st.VIPs[0].Holder != c.primary || st.VIPs[1].Holder != c.reader {
				t.Errorf("%+v", st.VIPs)
			}
			var codes []string
			for _, i := range st.Issues {
				if i.Code == coded.CodeVIPNobody || i.Code == coded.CodeVIPConfig {
					codes = append(codes, i.Code)
				}
			}
			if !slices.Equal(codes, c.issues) {
				t.Errorf("issues %v, want %v", codes, c.issues)
			}
		})
	}
	if st := statusOf(nil); st.VIPs != nil {
		t.Errorf("%+v", st.VIPs)
	}
}
