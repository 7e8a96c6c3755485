package raftfsm

import (
	"testing"

	"ha/mysqlctl/gtid"
)

func TestIncompleteAckerProvesNothing(t *testing.T) {
	s := State{Primary: "a", PrimaryUUID: uuidA, Ackers: []Acker{ackB}, K: 1}
	d := newDecider(&s, &View{}).failover
	set := gtid.MustParse(uuidA + ":1-10")
	primary := sealed{m: Member{ID: "a"}, a: &Answer{Executed: set}}
	for _, incomplete := range []bool{false, true} {
		acker := sealed{m: Member{ID: "b"}, a: &Answer{Executed: set, Incomplete: incomplete}}
		if met := d.required([]sealed{acker}).metBy(set); met == incomplete {
			t.Errorf("incomplete %v: the acker may be promoted: %v", incomplete, met)
		}
		if !d.required([]sealed{acker, primary}).metBy(set) {
			t.Errorf("incomplete %v: the primary's answer does not suffice", incomplete)
		}
	}
}
