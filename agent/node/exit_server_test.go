package node

import (
	"testing"

	"ha/raftfsm"
)

func TestRealStopForExit(t *testing.T) {
	c := newCell(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)")
	b.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: a.source(), Ack: true})
	a.must(raftfsm.Order{Op: raftfsm.OpSetAcks, K: 1})
	a.must(raftfsm.Order{Op: raftfsm.OpBarrier, Allowed: []string{b.uuid()}})
	b.must(raftfsm.Order{Op: raftfsm.OpSeal})

	answer := a.InsertWaiting("never acknowledged")
	if err := a.n.StopForExit(t.Context(), func() {}); err != nil || a.Process.Alive() {
		t.Fatalf("a primary with a waiting commit was not stopped: %v", err)
	}
	if err := <-answer; err == nil {
		t.Error("a commit that no replica has was reported as successful")
	}
}
