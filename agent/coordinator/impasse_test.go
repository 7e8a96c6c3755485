package coordinator

import (
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// The primary is gone, and the only replica with its last transaction cannot apply it.
func TestFailoverPastAStuckApplier(t *testing.T) {
	const source = "aaaaaaaa-0000-0000-0000-000000000000"
	s := raftfsm.State{Cluster: "x", Policy: raftfsm.DefaultPolicy(), Epoch: 1, Phase: raftfsm.PhaseRevoke, Primary: "a", PrimaryUUID: source, K: 1,
		Members: []raftfsm.Member{{ID: "a", Name: "n1", ServerUUID: source}, {ID: "b", Name: "n2", ServerUUID: "b"}, {ID: "c", Name: "n3", ServerUUID: "c"}},
		Ackers:  []raftfsm.Acker{{Node: "b", ServerUUID: "b"}, {Node: "c", ServerUUID: "c"}}}
	sealed := func(id raftfsm.NodeID, received, applierError string) raftfsm.NodeView {
		r := &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, ServerUUID: string(id), Replica: &raftfsm.ReplicaReport{SQLError: applierError},
			Executed: gtid.MustParse(source + ":1-10"), Received: gtid.MustParse(source + received)}
		return raftfsm.NodeView{ID: id, Report: r, Orders: []raftfsm.OrderView{{
			Order:  raftfsm.Order{To: id, Op: raftfsm.OpSeal, Token: raftfsm.Token{Epoch: 1}},
			Answer: &raftfsm.Answer{OK: true, Running: true, ServerUUID: r.ServerUUID, Executed: r.Executed, Received: r.Received, ApplierError: applierError}}}}
	}
	v := raftfsm.View{Leading: time.Minute, PhaseAge: time.Minute, Nodes: []raftfsm.NodeView{{ID: "a", Age: time.Minute}, sealed("b", ":1-11", "1062"), sealed("c", ":1-10", "")}}
	v.Nodes[1].Orders = append(v.Nodes[1].Orders, raftfsm.OrderView{
		Order: raftfsm.Order{To: "b", Op: raftfsm.OpPrepare, Token: raftfsm.Token{Epoch: 1}}, Answer: &raftfsm.Answer{Err: "1062"}, Failed: 9})

	var b api.Begun
	r := raftfsm.Request{Kind: raftfsm.RequestFailover}
	if no := planImpasse(&s, &v, r, &b); no.Code != coded.CodeNoCandidate || !strings.Contains(no.Text, "n2 cannot apply") {
		t.Errorf("without --allow-data-loss: %+v", no)
	}
	if d := raftfsm.Decide(s, v); len(d.Commit) > 0 {
		t.Errorf("no operator has accepted a loss: %+v", d.Commit)
	}

	r.AllowLoss, s.Request = true, &r
	if no := planImpasse(&s, &v, r, &b); no.Code != "" || !strings.Contains(b.Loss, "1 transaction that n3 lacks") || !strings.Contains(b.Loss, source+":11") {
		t.Errorf("with --allow-data-loss: %+v, %+v", no, b)
	}
	if d := raftfsm.Decide(s, v); len(d.Commit) != 1 || d.Commit[0].Primary != "c" || !d.Commit[0].Lossy {
		t.Errorf("the loss is accepted: %+v", d)
	}
}
