package raftfsm

import (
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// All hosts have stopped, and that of the primary does not return.
func TestFinalPositionClosesTheEpoch(t *testing.T) {
	held, more := gtid.MustParse("0-9-100,0-1-5000"), gtid.MustParse("0-9-100,0-1-5001")
	for _, tt := range []struct {
		name     string
		final    *FinalPosition
		level    int
		promotes bool
	}{
		{"recorded", &FinalPosition{1, held}, levelFinal, true},
		{"not recorded", nil, levelFinal, false},
		{"of another epoch", &FinalPosition{0, held}, levelFinal, false},
		{"the replicas lack a row", &FinalPosition{1, more}, levelFinal, false},
		{"during an upgrade", &FinalPosition{1, held}, levelFinal - 1, false},
	} {
		p := twoAcknowledge(t)
		s, a := &p.m.State, p.v.Node("a")
		s.Level, a.Report.SuperReadOnly, a.Report.Final = tt.level, true, tt.final
		p.settle()
		*a = NodeView{ID: "a", Age: time.Hour}
		for _, o := range Decide(*s, p.v).Do {
			if n := p.v.Node(o.To); n.Report != nil {
				n.Report.Problems = []Problem{{Code: coded.CodeLeftFirst}}
				n.Orders = []OrderView{{Order: o, Age: time.Minute, Answer: &Answer{OK: true, Running: true, ServerUUID: n.Report.ServerUUID, Executed: held}}}
			}
		}
		if p.settle(); (s.Epoch == 2) != tt.promotes {
			t.Errorf("%s: epoch %d: %s", tt.name, s.Epoch, Decide(*s, p.v).Why)
		}
		if tt.promotes && (s.Final != nil || s.History[0].Lossy) {
			t.Errorf("%s: after the promotion: final position %v, history %+v", tt.name, s.Final, s.History)
		}
	}
}
