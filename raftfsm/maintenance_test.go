package raftfsm

import (
	"testing"
	"time"
)

// A server under maintenance gets no orders in any phase, even if its acknowledgements still count because it
// was not sealed.
func TestMaintainedIsLeftAlone(t *testing.T) {
	for name, change := range map[string]func(*State, *View){
		"it runs":              func(*State, *View) {},
		"it is down":           func(_ *State, v *View) { v.Nodes[2].Report.Mysqld = MysqldDown },
		"it takes writes":      func(_ *State, v *View) { v.Nodes[2].Report.SuperReadOnly = false },
		"it follows elsewhere": func(_ *State, v *View) { v.Nodes[2].Report.Replica = &ReplicaReport{SourceHost: "x", IORunning: true} },
		"a promotion":          func(s *State, _ *View) { s.Phase, s.Epoch = PhasePromote, 2 },
		"a promotion that counts it": func(s *State, _ *View) {
			s.Phase, s.Epoch, s.Ackers = PhasePromote, 2, []Acker{{Node: "b", ServerUUID: uuidB}, {Node: "c", ServerUUID: uuidC}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			s.Ackers, s.K = []Acker{{Node: "b", ServerUUID: uuidB}}, 1
			m, _ := s.Member("c")
			m.Maintenance = "by an operator"
			s.updateMember("c", func(to *Member) { *to = m })
			v.Nodes[2].Report.Blank = false
			change(&s, &v)
			for _, o := range Decide(s, v).Do {
				if o.To == "c" {
					t.Errorf("it got an order: %+v", o)
				}
			}
		})
	}
}

// An acker under maintenance still counts, and may take over, while the remaining members need it.
func TestMaintainedAckerCounts(t *testing.T) {
	s, v := replicated(t)
	s.Ackers, s.K = []Acker{{Node: "b", ServerUUID: uuidB}}, 1
	s.updateMember("b", func(m *Member) { m.Maintenance = "by an operator" })
	if s.HandsOff("b") {
		t.Error("an acker is out of reach")
	}
	v.Nodes[0].Age = time.Hour
	if d := newDecider(&s, &v); !d.fresh(&v.Nodes[1]) {
		t.Error("it counts as silent")
	}
}
