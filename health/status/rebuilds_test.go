package status

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// A rebuild is done when its node acknowledges or replicates, and has failed otherwise. The result
// shows which data the node has.
func TestRebuildResult(t *testing.T) {
	at := time.UnixMilli(1_800_000_000_000)
	good := raftfsm.ReplicaReport{IORunning: true, SQLRunning: true}
	for name, tc := range map[string]struct {
		rebuilt raftfsm.RebuildResult
		replica *raftfsm.ReplicaReport
		down    bool
		after   time.Duration
		phase   string
		ok      bool
		text    string // expected in the result
	}{
		"at once":        {raftfsm.RebuildResult{OK: true}, &good, false, time.Second, api.PhaseFollowing, false, ""},
		"no channel yet": {raftfsm.RebuildResult{OK: true}, nil, false, time.Second, api.PhaseFollowing, false, "it is starting to replicate"},
		"follows":        {raftfsm.RebuildResult{OK: true}, &good, false, 2 * rejoinTimeout, api.PhaseDone, true, ""},
		"far behind":     {raftfsm.RebuildResult{OK: true}, &raftfsm.ReplicaReport{IORunning: true, SQLRunning: true, Lag: time.Hour}, false, 2 * rejoinTimeout, api.PhaseFollowing, false, ""},
		"for long":       {raftfsm.RebuildResult{OK: true}, &raftfsm.ReplicaReport{IORunning: true, SQLRunning: true, Lag: time.Hour}, false, 2 * catchUpTimeout, api.PhaseDone, true, ""},
		"cannot connect": {raftfsm.RebuildResult{OK: true}, &raftfsm.ReplicaReport{IOError: "1236 purged", SQLRunning: true}, false, 2 * rejoinTimeout, api.PhaseDone, false, "does not replicate: 1236 purged the copy is in place"},
		"cannot apply":   {raftfsm.RebuildResult{OK: true}, &raftfsm.ReplicaReport{IORunning: true, SQLError: "1062 dup"}, false, 2 * rejoinTimeout, api.PhaseDone, false, "does not replicate: 1062 dup"},
		"no channel":     {raftfsm.RebuildResult{OK: true}, nil, false, 2 * rejoinTimeout, api.PhaseDone, false, "does not replicate"},
		"mysqld is down": {raftfsm.RebuildResult{OK: true}, &good, true, 2 * rejoinTimeout, api.PhaseDone, false, "its mysqld does not run"},
		"other rows":     {raftfsm.RebuildResult{OK: true}, &good, false, 2 * rejoinTimeout, api.PhaseDone, false, "still differ"},
		"history":        {raftfsm.RebuildResult{OK: true}, nil, true, 2 * catchUpTimeout, api.PhaseDone, true, ""},
		"failed":         {raftfsm.RebuildResult{Err: "no room"}, &good, false, 0, api.PhaseDone, false, "no room it has its old data"},
		"in place":       {raftfsm.RebuildResult{Err: "no way", InPlace: true}, &good, false, 0, api.PhaseDone, false, "no way its old data may have been deleted"},
		"canceled":       {raftfsm.RebuildResult{Canceled: true, Err: "by me"}, &good, false, 0, api.PhaseDone, false, "by me it has its old data"},
	} {
		t.Run(name, func(t *testing.T) {
			tc.rebuilt.Recipient, tc.rebuilt.At = "b", at.UnixMilli()
			s := raftfsm.State{Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b"}}, Policy: raftfsm.DefaultPolicy(), Primary: "a", RebuildResults: []raftfsm.RebuildResult{tc.rebuilt}}
			if name == "other rows" {
				s.Gaps = []raftfsm.Gap{{Node: "b", Kind: raftfsm.GapCompared}}
			}
			r := &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, Replica: tc.replica}
			if tc.down {
				r.Mysqld = raftfsm.MysqldDown
			}
			v := raftfsm.View{Nodes: []raftfsm.NodeView{{ID: "b", Report: r}}}
			st := RebuildsOf(&s, &v, "", "a", at.Add(tc.after)).Rebuilds[0]
			if st.Phase != tc.phase || st.OK != tc.ok || st.Done != (tc.phase == api.PhaseDone) || !strings.Contains(st.Err+" "+st.Holds+st.Doing, tc.text) {
				t.Errorf("%+v", st)
			}
		})
	}
}

func TestRebuildWaitsForTheComparisonOfItsCopy(t *testing.T) {
	at := time.UnixMilli(1_800_000_000_000)
	report := &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, Replica: &raftfsm.ReplicaReport{IORunning: true, SQLRunning: true},
		Problems: []raftfsm.Problem{{Code: coded.CodeUnverified}}}
	v := raftfsm.View{Nodes: []raftfsm.NodeView{{ID: "b", Report: report}}}
	for name, policy := range map[string]raftfsm.Policy{"with acknowledgements": raftfsm.DefaultPolicy(), "without": {}} {
		s := raftfsm.State{Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b"}}, Policy: policy, Primary: "a",
			RebuildResults: []raftfsm.RebuildResult{{Recipient: "b", OK: true, At: at.UnixMilli()}}}
		result := func() api.RebuildStatus { return RebuildsOf(&s, &v, "", "a", at.Add(2*rejoinTimeout)).Rebuilds[0] }
		if st := result(); st.Done || !strings.Contains(st.Doing, "being compared") {
			t.Errorf("%s, during the comparison: %+v", name, st)
		}
		s.Gaps = []raftfsm.Gap{{Node: "b", Kind: raftfsm.GapCompared}}
		if st := result(); !st.Done || st.OK {
			t.Errorf("%s, after a difference: %+v", name, st)
		}
	}
}

// While the cluster replicates from an external source, the state records no differences.
func TestRebuildFailsIfTheNodeReportsADifference(t *testing.T) {
	at := time.UnixMilli(1_800_000_000_000)
	report := &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, Replica: &raftfsm.ReplicaReport{IORunning: true, SQLRunning: true},
		Problems: []raftfsm.Problem{{Code: coded.CodeUnverified, Text: "not verified: first difference: shop, orders"}}}
	v := raftfsm.View{Nodes: []raftfsm.NodeView{{ID: "b", Report: report}}}
	s := raftfsm.State{Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b"}},
		External:       &raftfsm.ExternalSource{Receiver: "a"},
		RebuildResults: []raftfsm.RebuildResult{{Recipient: "b", OK: true, At: at.UnixMilli()}}}
	st := RebuildsOf(&s, &v, "", "a", at.Add(2*rejoinTimeout)).Rebuilds[0]
	if !st.Done || st.OK || !strings.HasSuffix(st.Err, "--from a") {
		t.Errorf("%+v", st)
	}
}

// Whatever else holds, a recent rebuild succeeds only on a report that leaves no doubt about the copy, and it ends in time.
func TestRebuildNeverSucceedsInDoubt(t *testing.T) {
	const copyTook, pastComparison, history = time.Hour, 11 * time.Hour, 30 * 24 * time.Hour
	gaps := []raftfsm.Gap{{Kind: raftfsm.GapCompared}, {Kind: raftfsm.GapAhead}, {Kind: raftfsm.GapAhead, Load: 1},
		{Kind: raftfsm.GapSuspected}, {Kind: raftfsm.GapDump}}
	at := time.UnixMilli(1_800_000_000_000)
	ages := []time.Duration{time.Second, 2 * rejoinTimeout, 2 * catchUpTimeout, pastComparison, history}
	random := rand.New(rand.NewPCG(1, 1))
	sometimes := func() bool { return random.IntN(4) == 0 }
	for range 5000 {
		reported, silent, follower := !sometimes(), sometimes(), sometimes()
		unverified, knowsDifference, hasGap := sometimes(), sometimes(), sometimes()
		s := raftfsm.State{Primary: "a", Policy: raftfsm.DefaultPolicy(),
			Members:        []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b", Follower: follower}},
			RebuildResults: []raftfsm.RebuildResult{{Recipient: "b", OK: true, From: at.Add(-copyTook).UnixMilli(), At: at.UnixMilli()}}}
		if sometimes() {
			s.Policy = raftfsm.Policy{}
		}
		if sometimes() { // b is a spare
			s.Flavor.OneAck, s.Ackers = true, []raftfsm.Acker{{Node: "c"}, {Node: "d"}}
		}
		gap := gaps[random.IntN(len(gaps))]
		if gap.Node = "b"; hasGap {
			s.Gaps = []raftfsm.Gap{gap}
		}
		replica := &raftfsm.ReplicaReport{IORunning: true, SQLRunning: !sometimes()}
		if sometimes() {
			replica.Lag = time.Hour
		}
		n := raftfsm.NodeView{ID: "b", Report: &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, Replica: replica}}
		switch {
		case !reported:
			n.Report = nil
		case knowsDifference:
			n.Report.Problems = []raftfsm.Problem{{Code: coded.CodeUnverified, Text: raftfsm.FirstDifference + "shop"}}
		case unverified:
			n.Report.Problems = []raftfsm.Problem{{Code: coded.CodeUnverified}}
		}
		if silent {
			n.Age = time.Hour
		}
		age := ages[random.IntN(len(ages))]
		st := RebuildsOf(&s, &raftfsm.View{Nodes: []raftfsm.NodeView{n}}, "", "a", at.Add(age)).Rebuilds[0]

		differs := hasGap && gap.Kind == raftfsm.GapCompared || reported && knowsDifference
		if age == history {
			if !st.Done || st.OK == differs {
				t.Fatalf("an old rebuild, with the gaps %v and %+v: %+v", s.Gaps, n.Report, st)
			}
			continue
		}
		inDoubt := differs || !reported || (unverified || hasGap) && !follower
		mustEnd := age > rejoinTimeout && (differs || silent) || age == pastComparison
		mayFail := age > rejoinTimeout && (differs || silent || !replica.SQLRunning) || age == pastComparison && inDoubt
		knownStopped := age <= catchUpTimeout && (silent || !replica.SQLRunning)
		if st.OK && (inDoubt || knownStopped) || !st.Done && mustEnd || st.Done && !st.OK && !mayFail {
			t.Fatalf("after %v, with the gaps %v, for %+v with %+v: %+v", age, s.Gaps, s.Members[1], n.Report, st)
		}
	}
}

// A rebuild stays done when its node leaves the ack set again.
func TestRebuildStaysDone(t *testing.T) {
	at := time.UnixMilli(1_800_000_000_000)
	for name, tc := range map[string]struct {
		index uint64        // of the event that lists the ack set
		after time.Duration // time from the end of the copy to that event
		acker string
		done  bool
	}{
		"rejoined and left":        {12, time.Second, "b", true},
		"acker before the rebuild": {8, -time.Minute, "b", false},
		"another node joined":      {12, time.Second, "c", false},
	} {
		s := raftfsm.State{Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b"}}, Policy: raftfsm.DefaultPolicy(), Primary: "a",
			RebuildResults: []raftfsm.RebuildResult{{Recipient: "b", Index: 10, OK: true, At: at.UnixMilli()}},
			Events:         []raftfsm.Event{{Index: tc.index, At: at.Add(tc.after).UnixMilli(), Kind: raftfsm.CmdAcks, Acks: &raftfsm.AckSet{K: 1, Names: []string{tc.acker}}}}}
		if st := RebuildsOf(&s, &raftfsm.View{}, "", "a", at.Add(rejoinTimeout/2)).Rebuilds[0]; st.Done != tc.done || st.OK != tc.done {
			t.Errorf("%s: %+v", name, st)
		}
	}
}
