package observer

import (
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

func TestReceivedSoFar(t *testing.T) {
	upTo := func(n string) gtid.Set {
		set, err := gtid.Parse("0-7-" + n)
		if err != nil {
			t.Fatal(err)
		}
		return set
	}
	behind := mysqlctl.Position{ServerUUID: "a", Executed: upTo("5")}
	for name, c := range map[string]struct {
		acks  bool
		epoch uint64
		pos   mysqlctl.Position
		want  gtid.Set
	}{
		"discarded":        {true, 3, behind, upTo("9")},
		"fetched again":    {true, 3, mysqlctl.Position{ServerUUID: "a", Executed: upTo("5"), Received: upTo("9")}, gtid.Set{}},
		"not acknowledged": {false, 3, behind, gtid.Set{}},
		"a later epoch":    {true, 4, behind, gtid.Set{}},
		"other data":       {true, 3, mysqlctl.Position{ServerUUID: "b"}, gtid.Set{}},
	} {
		var r receivedSoFar
		connected := &mysqlctl.ReplicaStatus{IOState: "Yes", SourceUUID: gtid.ServerIDUUID(7)}
		r.add(2, mysqlctl.Status{ServerUUID: "a", ReplicaAckWanted: true, Replica: connected, Received: upTo("20")})
		r.add(3, mysqlctl.Status{ServerUUID: "a", ReplicaAckWanted: true, Received: upTo("20")}) // still sealed
		r.add(3, mysqlctl.Status{ServerUUID: "a", ReplicaAckWanted: c.acks, Replica: connected, Executed: upTo("5"), Received: upTo("7")})
		r.add(3, mysqlctl.Status{ServerUUID: "a", ReplicaAckWanted: c.acks, Executed: upTo("5"), Received: upTo("9")})
		r.add(3, mysqlctl.Status{ServerUUID: "a", ReplicaAckWanted: c.acks, Executed: upTo("5")})
		if got := r.lostBy(c.epoch, c.pos); !got.Equal(c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
