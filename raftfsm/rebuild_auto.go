package raftfsm

import (
	"fmt"

	"ha/internal/coded"
)

// rebuildIfBroken rebuilds a member whose applier has been stopped by an error for longer than rebuild_broken.
// Before that, the applier is only restarted, because the cause of the error may go away. It returns true if the
// caller must send the member no other orders.
//
// The number of such rebuilds is limited, because the applier may fail again after each.
func (d rebuildPlanner) rebuildIfBroken(n *NodeView, m Member) bool {
	limit, c := d.s.Policy.RebuildBroken, n.Report.Replica
	if limit <= 0 || c == nil || c.SQLError == "" {
		return false
	}
	if n.ApplierErrorFor < limit {
		d.recheck(limit - n.ApplierErrorFor)
		return false
	}
	if m.RepairRebuilds >= maxRebuildAttempts {
		d.explain("the applier of %s has stopped with an error again after %d rebuilds: check its error log", m.Name, m.RepairRebuilds)
		return false
	}
	return d.autoRebuild(m, Rebuild{Broken: true, Why: fmt.Sprintf("its applier has been stopped for %s by this error: %s", limit, c.SQLError)})
}

// rebuildIfDamaged rebuilds a member whose rows differ from the primary's through crash recovery or its own applier.
// Other differences are left to an operator, because the replica's rows may be the right ones.
// It reports whether a rebuild is about to start.
func (d rebuildPlanner) rebuildIfDamaged(n *NodeView, m Member) bool {
	if i := n.Report.Integrity; i == nil || !i.Crashed || !HasProblem(n.Report, coded.CodeUnverified) {
		return false
	}
	gap, _ := d.gapOf(m.ID)
	return gap.Kind == GapCompared && d.autoRebuild(m, Rebuild{Why: "a crash or a statement has left it with other rows: " + gap.Text})
}

// rebuildDiverged rebuilds a member that can never replicate with its current data.
func (d rebuildPlanner) rebuildDiverged(m Member, why string) { d.autoRebuild(m, Rebuild{Why: why}) }

// autoRebuild starts a rebuild if the policy allows automatic rebuilds. It reports whether a
// rebuild is about to start.
func (d rebuildPlanner) autoRebuild(m Member, lease Rebuild) bool {
	what := "has diverged (" + lease.Why + ")"
	if lease.Broken {
		what = "cannot apply transactions (" + lease.Why + ")"
	}
	if d.s.IsAcker(m.ID) {
		if d.mayBeAcknowledged(d.notAtPrimary(d.v.Node(d.s.Primary), d.v.Node(m.ID).Report.Position())) {
			d.explainFor(m.ID, "%s, may hold the last copy of acknowledged rows, and is in the ack set: only an operator can rebuild it", what)
			d.out.NeedsOperator = true
			return false
		}
		d.explainFor(m.ID, "%s and is in the ack set", what)
		return false // the member must leave the ack set before it is rebuilt
	}
	if d.s.RebuildRequested(m.ID) {
		return false // handleRequest explains what the request is waiting for
	}
	donor, refusal := d.autoRebuildRefusal(m, what)
	switch {
	case refusal != "":
		d.explainFor(m.ID, "%s", refusal)
		code := d.fitness(m.ID, UseReplace).Code
		d.out.NeedsOperator = code == coded.CodeNeeded || code == coded.CodeUnverified
		return false
	case !d.cannotAcknowledge(m.ID): // a server that is being replaced must not acknowledge
		d.explainFor(m.ID, "%s and must first stop acknowledging", what)
		d.ensure(Order{To: m.ID, Op: OpExclude})
	default:
		_, lease.Copying = d.autoDonors(m)
		lease.Recipient = m.ID
		lease.Donor = donor
		d.commit(Command{Kind: CmdRebuild, Rebuild: &lease})
	}
	return true
}

// autoRebuildRefusal returns the donor for an automatic rebuild of m, or the reason why m cannot be rebuilt now.
// The reason is a sentence without its subject, and starts with the argument what (such as "has diverged").
func (d rebuildPlanner) autoRebuildRefusal(m Member, what string) (donor NodeID, refusal string) {
	donor, o := d.autoRebuildObstacle(m)
	if o.text == "" {
		return donor, ""
	}
	return "", what + o.text
}

// obstacle is a reason why an automatic rebuild cannot start.
type obstacle struct {
	text      string // continues a sentence such as "n2 has diverged"
	permanent string // the reason as a text of its own; empty if the obstacle goes away with time
}

// autoRebuildObstacle returns the donor for an automatic rebuild of m, or the reason why the rebuild cannot start.
func (d rebuildPlanner) autoRebuildObstacle(m Member) (NodeID, obstacle) {
	replace := d.fitness(m.ID, UseReplace)
	cands, _ := d.autoDonors(m)
	wait, paused := d.backoff(m)
	const noDonor = " and no donor is free"
	switch {
	case replace.Code != "":
		return "", obstacle{" and " + replace.Predicate, replace.Text}
	case !d.s.Policy.RebuildDiverged:
		return "", obstacle{"; the policy disables automatic rebuilds", "rebuild_diverged is false"}
	case d.loading() != "":
		return "", obstacle{text: ", and is not rebuilt while the primary is loading data (" + d.loading() + ")"}
	case wait == forever:
		return "", obstacle{": " + paused, paused}
	case wait > 0:
		return "", obstacle{text: ": " + paused}
	case d.isCopySource(m.ID):
		return "", obstacle{text: " and is the source of a running rebuild or backup"}
	case len(cands) > 0 && cands[0].refusal.Code != "" && cands[0].refusal.Code != coded.CodeDonorBusy && len(d.s.Rebuilds) == 0:
		return "", obstacle{noDonor + " (" + cands[0].refusal.Text + ")", cands[0].refusal.Text}
	case len(cands) == 0 || cands[0].refusal.Code != "" || len(d.s.Rebuilds) >= d.s.Policy.rebuildCap():
		return "", obstacle{text: noDonor}
	}
	return cands[0].m.ID, obstacle{}
}

// autoDonors returns the donors and options of an automatic rebuild. It uses CLONE or, if that is impossible,
// the first tool that some donor supports.
func (d rebuildPlanner) autoDonors(m Member) ([]donor, Copying) {
	req := RebuildRequest{Recipient: m.ID}
	if m.RebuildsFailed > 0 {
		req.Failed = d.lastRebuild(m.ID).Donor
	}
	engines := defaultEngines(d.s, d.v, m.ID)
	if engines[0].Streams() { // an empty Engine means CLONE
		req.Engine = engines[0]
	}
	preferred, copying := d.donors(m, req), req.Copying
	if len(preferred) == 0 || preferred[0].refusal.Code == "" {
		return preferred, copying
	}
	for _, req.Engine = range engines[1:] {
		if cands := d.donors(m, req); cands[0].refusal.Code == "" {
			return cands, req.Copying
		}
	}
	return preferred, copying
}

// NotRebuilt returns why a replica will not be rebuilt until an operator acts, or "". It covers two cases. Either
// commits on the primary are blocked (availability=strict with too few ackers), and commitsWait is true. Or
// something permanently prevents an automatic rebuild.
func NotRebuilt(s *State, v *View, id NodeID) (why string, commitsWait bool) {
	d := newDecider(s, v)
	m, _ := s.Member(id)
	p := v.Node(s.Primary)
	if id == s.Primary || m.Witness || !d.running(p) {
		return "", false
	}
	if s.Policy.Availability == Strict && !p.Report.SuperReadOnly && len(d.acknowledging()) < s.K {
		return "commits wait for an acknowledgement", true
	}
	if s.Rebuilding(id) || v.Node(id).Report == nil {
		return "", false
	}
	if s.Outdated(id) {
		_, o := d.rebuilds.autoRebuildObstacle(m)
		return o.permanent, false
	}
	if r := d.fitness(id, UseReplace); !s.RebuildRequested(id) && r.Code == coded.CodeNeeded {
		return r.Text, false
	}
	return "", false
}
