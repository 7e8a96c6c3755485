package raftfsm

import (
	"slices"
	"testing"

	"ha/mysqlctl/gtid"
)

// withLaterCommits has transactions of the primary that no report has.
var withLaterCommits = gtid.MustParse("0-9-100,0-1-6000")

// sealedWithoutPrimary returns a cluster whose ackers have answered the seal, and have found source on the silent primary.
func sealedWithoutPrimary(t *testing.T, source *SourceState) *decisionLoop {
	p := twoAcknowledge(t)
	p.apply(Command{Kind: CmdRevoke, Epoch: p.m.State.Epoch, Why: "a is silent", Cause: CauseCrash})
	s := &p.m.State
	p.v.Node("a").Report = nil
	p.v.Node("a").Age = 2 * s.Policy.Lease
	p.v.PhaseAge = s.Policy.Lease
	for _, order := range Decide(*s, p.v).Do {
		n := p.v.Node(order.To)
		if order.To == s.Primary {
			continue
		}
		if order.Op != OpSeal || order.Source == nil {
			t.Fatalf("the order does not name the primary: %+v", order)
		}
		answer := reportedSeal(n.Report)
		answer.Source = source
		n.Orders = []OrderView{{Order: order, Answer: answer}}
	}
	return p
}

func commitsKind(p *decisionLoop, kind Kind) bool {
	return slices.ContainsFunc(Decide(p.m.State, p.v).Commit, func(c Command) bool { return c.Kind == kind })
}

func TestUnattendedPrimaryIsChecked(t *testing.T) {
	for _, c := range []struct {
		name       string
		source     *SourceState
		earlyGTIDs bool
		want       Kind
	}{
		{"it does not answer", nil, false, CmdPromote},
		{"its commits wait", &SourceState{Writable: true, SemiSync: true}, false, CmdPromote},
		{"it is read-only, and the ackers have everything", &SourceState{}, false, CmdPromote},
		{"it commits alone", &SourceState{Writable: true}, false, CmdUnacked},
		{"it was fenced afterwards", &SourceState{Executed: withLaterCommits}, true, CmdUnacked},
		{"semi-sync was turned on again", &SourceState{Executed: withLaterCommits, Writable: true, SemiSync: true}, false, CmdUnacked},
		{"it lists its waiting commits", &SourceState{Executed: withLaterCommits, Writable: true, SemiSync: true}, true, CmdPromote},
	} {
		p := sealedWithoutPrimary(t, c.source)
		p.m.State.Flavor.EarlyGTIDs = c.earlyGTIDs
		if !commitsKind(p, c.want) {
			t.Errorf("%s: no %s in %+v", c.name, c.want, Decide(p.m.State, p.v))
		}
	}
}

func TestUnackedCommitsBlockEveryPromotion(t *testing.T) {
	for name, prepare := range map[string]func(p *decisionLoop){
		"recorded by an earlier coordinator": func(p *decisionLoop) {
			p.apply(Command{Kind: CmdUnacked, Epoch: p.m.State.Epoch})
		},
		"found during an upgrade": func(p *decisionLoop) {
			p.m.State.Level = levelUnacked - 1
			p.v.Node("b").Orders[0].Answer.Source = &SourceState{Writable: true}
		},
	} {
		p := sealedWithoutPrimary(t, nil)
		prepare(p)
		if d := Decide(p.m.State, p.v); len(d.Commit) > 0 {
			t.Errorf("%s: %+v", name, d.Commit)
		}
	}
}
