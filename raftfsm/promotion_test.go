package raftfsm

import (
	"slices"
	"testing"
	"time"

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

// Under the strict policy, a host that has just joined may be the only one that can let the promotion end.
func TestNewMemberIsRecordedWhileThePromotionWaitsForAnAcker(t *testing.T) {
	s, v := healthyThree(t)
	s.Policy.Availability = Strict
	s.Phase, s.K, s.Floor = PhasePromote, 1, v.Node("a").Report.Executed
	s.Ackers = []Acker{{Node: "b", ServerUUID: uuidB}}
	primary := v.Node("a").Report
	primary.SourceOn, primary.WaitFor, primary.Attached = true, 1, nil
	v.Node("b").Detached = time.Minute
	mutation{&s}.updateMember("c", func(m *Member) { m.ServerUUID = "" })
	for _, o := range Decide(s, v).Do {
		if o.Op == OpPromote {
			v.Node("a").Orders = []OrderView{{Order: o, Answer: &Answer{OK: true}}}
		}
	}

	records := func(c Command) bool { return c.Kind == CmdMember && c.Member.ServerUUID == uuidC }
	if decision := Decide(s, v); !slices.ContainsFunc(decision.Commit, records) {
		t.Errorf("the server_uuid of the new member is not recorded: %+v", decision)
	}
}

func TestStoppedMemberIsStartedWhenAStrictPromotionWaitsInVain(t *testing.T) {
	for waited, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		s, v := healthyThree(t)
		s.Policy.Availability = Strict
		s.Phase, s.K, v.PhaseAge = PhasePromote, 1, waited
		s.Ackers = []Acker{{Node: "b", ServerUUID: uuidB}}
		v.Node("a").Report.Attached = nil
		v.Node("b").Detached = waited
		v.Node("c").Report.Mysqld = MysqldDown

		starts := func(o Order) bool { return o.To == "c" && o.Op == OpStart && !o.Truncate }
		if got := slices.ContainsFunc(Decide(s, v).Do, starts); got != want {
			t.Errorf("after %s: started: %t", waited, got)
		}
	}
}
