// This file checks that a primary whose agent was away has waited for acknowledgements (R13). While no agent runs, an
// operator may let it commit without them, and the state does not know.

package raftfsm

import (
	"slices"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// levelUnacked is the first feature level at which the state can record that the primary has committed alone.
const levelUnacked = 5

// SourceState is what an acker has found on the old primary's mysqld, just before its own seal.
type SourceState struct {
	Executed gtid.Set `json:"executed"`
	Writable bool     `json:"writable,omitempty"`
	SemiSync bool     `json:"semi_sync,omitempty"` // commits wait for acknowledgements
}

// asksPrimary reports whether an acker's seal has to look at the primary's mysqld, because that one's agent has been away
// for long enough for an operator to act. The usual failover is over before then, and does not wait for a lost host.
func (d failoverPlanner) asksPrimary(acker NodeID) bool {
	p, r := d.v.Node(d.s.Primary), d.v.Node(acker).Report
	unattended := p.Report == nil || p.Age > d.s.Policy.Lease
	canAsk := r != nil && r.Level >= levelSealOptions
	return d.s.K > 0 && unattended && canAsk && !d.lossAllowed()
}

// primaryWasAsked reports whether an acker has found the primary's mysqld. Those that cannot need no longer try.
func (d failoverPlanner) primaryWasAsked() bool {
	return slices.ContainsFunc(d.sealedSoFar(), sealed.hasAskedPrimary)
}

func (x sealed) hasAskedPrimary() bool { return x.a.Source != nil }

// lookValidFor is how old the last look at the primary may be at the promotion. It exceeds any wait for further seals.
const lookValidFor = 2 * sealGraceLong

// looksAgain repeats the seal of one acker if the failover has taken so long that the primary must be looked at again
// before the promotion. It reports whether it did.
func (d failoverPlanner) looksAgain(candidate sealed, f []sealed) bool {
	lastSeal := func(x sealed) *OrderView { return d.v.Node(x.m.ID).lastOrder(OpSeal).inPhase(d.s) }
	hasJustLooked := func(x sealed) bool {
		o := lastSeal(x)
		return o != nil && o.Order.Source != nil && o.Age <= lookValidFor
	}
	primaryHasStopped := d.s.Final != nil || slices.Contains(ids(f), d.s.Primary)
	if d.s.Primary == "" || primaryHasStopped || slices.ContainsFunc(f, hasJustLooked) {
		return false
	}
	// The best acker to look is one that was able to before, or else the one on which the failover depends anyway.
	able := slices.DeleteFunc(slices.Clone(f), func(x sealed) bool { return !x.hasAskedPrimary() })
	for _, x := range slices.Concat(able, []sealed{candidate}, f) {
		if lastSeal(x) == nil || !d.s.IsAcker(x.m.ID) || !d.fresh(d.v.Node(x.m.ID)) || !d.asksPrimary(x.m.ID) {
			continue
		}
		again := lastSeal(x).Order
		again.Source = d.primarySource(x.m)
		d.ensure(again)
		d.explain("epoch %d is closed; %s looks at the old primary once more", d.s.Epoch, x.m.Name)
		return true
	}
	return false
}

// cannotAskPrimary reports whether an acker has refused its seal because the primary's mysqld runs but cannot be asked.
func (d failoverPlanner) cannotAskPrimary(acker NodeID) bool {
	o := d.v.Node(acker).lastOrder(OpSeal).inPhase(d.s)
	return o != nil && o.Answer != nil && o.Answer.Code == coded.CodeCannotClose
}

// foundCommitsAlone reports whether the primary's agent or an acker has found that the primary did not wait.
func (d failoverPlanner) foundCommitsAlone() bool {
	if d.foundAsync(d.v.Node(d.s.Primary)) {
		return true
	}
	var found []SourceState
	var sealedIDs []NodeID
	held := d.s.Floor
	for _, acker := range d.s.Ackers {
		a := d.sealAnswer(d.v.Node(acker.Node).lastOrder(OpSeal).inPhase(d.s))
		if a == nil {
			continue
		}
		sealedIDs = append(sealedIDs, acker.Node)
		held = held.Union(a.Position()).Union(a.OnceReceived)
		if a.Source != nil {
			found = append(found, *a.Source)
		}
	}
	for _, source := range found {
		if source.Writable && !source.SemiSync {
			return true
		}
		// The variables may have changed since, so check the result: enough sealed ackers hold every commit that has waited.
		listsWaitingCommits := source.SemiSync && d.s.Flavor.EarlyGTIDs
		if closedBy(d.s, sealedIDs) && !listsWaitingCommits && !held.Contains(source.Executed.Only(d.s.PrimaryUUID)) {
			return true
		}
	}
	return false
}

// recordUnacked commits such a finding, and reports whether it did. The next coordinator may be unable to repeat it.
func (d failoverPlanner) recordUnacked() bool {
	if d.s.Phase != PhaseRevoke || d.s.Unacked || !d.s.At(levelUnacked) || !d.foundCommitsAlone() {
		return false
	}
	d.commit(Command{Kind: CmdUnacked, Epoch: d.s.Epoch})
	return true
}

// setUnacked stores the finding until the promotion that ends the epoch.
func (s mutation) setUnacked(c Command) string {
	if s.Phase != PhaseRevoke || c.Epoch != s.Epoch {
		return "the epoch is not being closed"
	}
	s.Unacked = true
	return ""
}
