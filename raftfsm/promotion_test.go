package raftfsm

import (
	"slices"
	"testing"

	"ha/mysqlctl/gtid"
)

// A member that was away for an epoch may still replicate from the new primary, and apply the commits that wait for it.
func TestAckerWithRowsOfTheNewPrimaryIsOrderedToAcknowledge(t *testing.T) {
	for uuid, want := range map[string]bool{uuidA: true, uuidC: false} {
		s, v := healthyThree(t)
		b := v.Node("b").Report
		s.Phase, s.K, s.Floor = PhasePromote, 1, b.Executed
		s.Ackers = []Acker{{Node: "b", ServerUUID: uuidB}}
		b.Replica.Ack, b.Replica.AckWanted = false, false
		b.Executed = b.Executed.Union(gtid.MustParse(uuid + ":1000"))

		acknowledge := func(o Order) bool { return o.To == "b" && o.Op == OpFollow && o.Ack }
		if got := slices.ContainsFunc(Decide(s, v).Do, acknowledge); got != want {
			t.Errorf("with a transaction of %s beyond the floor: ordered to acknowledge: %v", uuid, got)
		}
	}
}
