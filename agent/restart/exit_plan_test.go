package restart

import (
	"strings"
	"testing"
	"time"

	"ha/raftfsm"
)

// threeNodes returns a view of the nodes a, b and c, of which a is the primary.
func threeNodes(self raftfsm.NodeID, stopping, down string) exitView {
	v := exitView{self: self}
	v.State = raftfsm.State{Primary: "a", Phase: raftfsm.PhaseSettled, Policy: raftfsm.DefaultPolicy(), K: 1,
		Ackers: []raftfsm.Acker{{Node: "b", ServerUUID: "b"}, {Node: "c", ServerUUID: "c"}}}
	v.Reports, v.Stopping = map[raftfsm.NodeID]*raftfsm.Report{}, map[raftfsm.NodeID]bool{}
	for _, name := range []string{"a", "b", "c"} {
		id := raftfsm.NodeID(name)
		v.State.Members = append(v.State.Members, raftfsm.Member{ID: id, Name: name})
		v.servers = append(v.servers, raftfsm.RaftServer{ID: id, Voter: true})
		if !strings.Contains(down, name) {
			v.Stopping[id] = strings.Contains(stopping, name)
			v.Reports[id] = &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, Replica: &raftfsm.ReplicaReport{IORunning: true, Ack: true}}
			v.Reports["a"].Attached = append(v.Reports["a"].Attached, name)
		}
	}
	return v
}

func TestNextStep(t *testing.T) {
	for name, tc := range map[string]struct {
		view    exitView
		elapsed time.Duration
		want    step
	}{
		"others may be signalled later":  {threeNodes("a", "a", ""), 0, stepWait},
		"primary":                        {threeNodes("a", "a", ""), time.Second, stepHandOver},
		"primary when all stop":          {threeNodes("a", "abc", ""), time.Second, stepStop},
		"primary that ends the majority": {threeNodes("a", "a", "c"), time.Second, stepStop},
		"replica":                        {threeNodes("b", "b", ""), time.Second, stepStop},
		"last acknowledging replicas":    {threeNodes("b", "bc", ""), time.Second, stepWait},
		"they do not wait for long":      {threeNodes("b", "bc", ""), neededDelay, stepStop},
		"replica when all stop":          {threeNodes("b", "abc", ""), time.Second, stepStop},
	} {
		if got := tc.view.next(tc.elapsed); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestReplicaOutlastsWritablePrimary(t *testing.T) {
	v := threeNodes("b", "abc", "")
	if !v.primaryLeaving() {
		t.Error("the replica stops before the primary is read-only")
	}
	if v.Reports["a"].SuperReadOnly = true; v.primaryLeaving() {
		t.Error("the replica waits for a read-only primary")
	}
}

func TestAllStopping(t *testing.T) {
	if !threeNodes("a", "abc", "").allStopping() {
		t.Error("the stop of all hosts is not recognized")
	}
	if threeNodes("a", "ab", "").allStopping() || threeNodes("a", "ab", "c").allStopping() {
		t.Error("a host that has announced nothing counts as stopping")
	}
}
