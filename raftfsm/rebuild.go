package raftfsm

import (
	"fmt"
	"slices"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// rebuildPlanner decides when a member's data are replaced by a copy, and from which donor.
type rebuildPlanner struct {
	*planner
}

const (
	// maxRebuildAttempts is how many consecutive rebuilds of one node may fail before an operator's request
	// is abandoned. Automatic rebuilds are retried with backoff.
	maxRebuildAttempts = 3
	// recipientTimeout is how long the node being rebuilt may send no report before its rebuild fails.
	recipientTimeout = time.Minute
	// donorTimeout is how long a donor may send no report before the rebuild fails. It is long enough for an
	// upgrade of the donor's agent, which does not interrupt the copy.
	donorTimeout = 20 * time.Second
)

// CopyReady is the RebuildReport.Phase in which the copy is verified and waits for the order to replace the old data.
const CopyReady = "ready"

// DonorChoice describes how suitable a member is as a donor.
type DonorChoice struct {
	Node NodeID
	Text string
}

// PlanRebuild checks a request to rebuild a member, and returns it completed, or a refusal. It also describes each
// possible donor, best first. If the request names no engine, PlanRebuild picks the first one that both the
// recipient and some donor support.
func PlanRebuild(s *State, v *View, req RebuildRequest) (RebuildRequest, []DonorChoice, Refusal) {
	if req.Engine != "" {
		return planRebuild(s, v, req)
	}
	engines := defaultEngines(s, v, req.Recipient)
	req.Engine = engines[0]
	plan, lines, refusal := planRebuild(s, v, req)
	otherEngineMayWork := []string{coded.CodeVersion, coded.CodeNoEngine, coded.CodeNoCandidate, coded.CodeNotCloned}
	if !slices.Contains(otherEngineMayWork, refusal.Code) {
		return plan, lines, refusal
	}
	for _, e := range engines[1:] {
		req.Engine = e
		other, otherLines, why := planRebuild(s, v, req)
		if why.Code == "" {
			return other, otherLines, why
		}
		if refusal.Code != coded.CodeNoCandidate { // the refusal was specific to CLONE
			refusal.Text += "; " + why.Text
		}
	}
	return plan, lines, refusal
}

func planRebuild(s *State, v *View, req RebuildRequest) (RebuildRequest, []DonorChoice, Refusal) {
	d := newDecider(s, v)
	if refusal := d.rebuilds.checkRecipient(req); refusal.Code != "" {
		return req, nil, refusal
	}
	m, _ := s.Member(req.Recipient)
	cands := d.rebuilds.donors(m, req)
	var lines []DonorChoice
	for i, c := range cands {
		text := c.m.Name + " is fit: " + c.description
		switch {
		case c.refusal.Code != "":
			text = "not from " + c.m.Name + ": " + c.refusal.Text
		case i == 0:
			text = "from " + c.m.Name + ": " + c.description
		}
		lines = append(lines, DonorChoice{c.m.ID, text})
	}
	switch {
	case len(cands) == 0:
		return req, lines, Refusal{Code: coded.CodeNoCandidate, Text: "there is no other member with a mysqld that could be the donor"}
	case cands[0].refusal.Code != "" && req.From != "":
		return req, lines, cands[0].refusal
	case cands[0].refusal.Code != "":
		return req, lines, noDonorRefusal(cands)
	case len(s.Rebuilds) >= s.Policy.rebuildCap():
		return req, lines, Refusal{
			Code: coded.CodeDonorBusy,
			Text: fmt.Sprintf("the limit of concurrent rebuilds is reached (max_rebuilds): %d in progress", len(s.Rebuilds)),
		}
	}
	return req, lines, Refusal{}
}

// checkRecipient returns why the recipient's data must not be replaced now.
func (d rebuildPlanner) checkRecipient(req RebuildRequest) Refusal {
	m, ok := d.s.Member(req.Recipient)
	n, p := d.v.Node(req.Recipient), d.v.Node(d.s.Primary)
	refuse := func(code, text string) Refusal { return Refusal{Code: code, Text: m.Name + " " + text} }
	switch {
	case !ok:
		return Refusal{Code: coded.CodeNoData, Text: string(req.Recipient) + " is not a member"}
	case m.Witness:
		return refuse(coded.CodeNoData, "is a witness and has no data")
	case m.ID == d.s.Primary:
		return refuse(coded.CodeIsPrimary, "is the primary")
	case m.Leaving:
		return refuse(coded.CodeLeaving, "is being removed from the cluster")
	case m.Maintained():
		return refuse(coded.CodeMaintenance, "is under maintenance")
	case req.Engine != "" && !slices.Contains(Engines, req.Engine):
		return Refusal{Code: coded.CodeNoEngine, Text: "there is no engine " + string(req.Engine)}
	case d.s.RebuildRequested(req.Recipient) || d.s.Rebuilding(req.Recipient):
		return refuse(coded.CodeRebuilding, "is being rebuilt already")
	case d.s.External != nil:
		return Refusal{Code: coded.CodeNotSettled, Text: NoRebuildBeforeCutover}
	case d.s.Phase != PhaseSettled:
		return Refusal{Code: coded.CodeNotSettled, Text: "a rebuild needs a working primary, but the cluster has no primary or is changing its primary"}
	case d.s.Request != nil:
		return Refusal{Code: coded.CodeInProgress, Text: "a " + string(d.s.Request.Kind) + " is under way"}
	case d.s.Intent != nil:
		return Refusal{Code: coded.CodeInProgress, Text: "the set of replicas that acknowledge commits is being changed; try again in a second"}
	case !d.running(p):
		return Refusal{Code: coded.CodeSilent, Text: "the primary " + d.name(d.s.Primary) + " does not answer"}
	case !d.fresh(n):
		return refuse(coded.CodeSilent, "does not answer: start its agent, because the agent carries out the rebuild")
	case d.otherFlavor(m.ID):
		return d.fitness(m.ID, UseReplace)
	case HasProblem(n.Report, coded.CodeKeptDown):
		return refuse(coded.CodeKeptDown,
			"keeps its mysqld down, but a rebuild has to start it: run `ha mysqld start "+m.Name+"` first, even if that start fails")
	case n.Report.Mysqld == MysqldHung:
		return refuse(coded.CodeSilent, "has a hung mysqld that may acknowledge commits when it resumes: kill it first")
	case d.isCopySource(m.ID):
		return refuse(coded.CodeDonorBusy, "is the source of a running rebuild or backup: wait until that has finished")
	}
	if refusal := CanDoWithout(d.s, d.v, m.ID, ForRebuild); refusal.Code != "" {
		return refusal
	}
	if refusal := checkDatadir(m, n.Report, req.Engine); refusal.Code != "" {
		return refusal
	}
	if req.InPlace {
		return d.fitness(m.ID, UseOverwrite)
	}
	return Refusal{}
}

// handleRequest starts the rebuild that an operator has requested, as soon as that is possible. It returns true
// if the caller must send the node no other orders.
func (d rebuildPlanner) handleRequest(n *NodeView, m Member) bool {
	req, ok := d.s.RebuildRequest(m.ID)
	if !ok || !d.fresh(n) {
		return false
	}
	if errant := d.errantOfDonor(req.From); !errant.IsEmpty() {
		d.endRebuild(m.ID, fmt.Sprintf("the requested donor %s has diverged (errant transactions %s)", d.name(req.From), errant))
		return true
	}
	if d.s.IsAcker(m.ID) {
		if d.s.K > 0 && !d.replaceable(m.ID) {
			d.endRebuild(m.ID, "it is needed: no other member could acknowledge commits during the rebuild")
			return true
		}
		d.explainFor(m.ID, "is waiting to be rebuilt, but is still needed in the ack set")
		return false // removeAcker takes the member out of the ack set as soon as possible
	}
	// After a failed in-place attempt, the old data are already gone and need no check.
	if req.InPlace && (m.RebuildsFailed == 0 || n.Report.Mysqld == MysqldRunning) {
		switch refusal := d.fitness(m.ID, UseOverwrite); refusal.Code {
		case "":
		case coded.CodeErrant, coded.CodeUnverified, coded.CodeUnlogged: // the operator did not know this when asking
			d.endRebuild(m.ID, refusal.Text)
			return true
		default:
			d.explainFor(m.ID, "is waiting to be rebuilt: %s", refusal.Text)
			return false
		}
	}
	if wait, why := d.backoff(m); wait > 0 {
		d.explainFor(m.ID, "is waiting to be rebuilt: %s", why)
		return req.InPlace // an in-place rebuild has removed the data, so mysqld must not be started
	}
	cands := d.donors(m, req)
	switch {
	case HasProblem(n.Report, coded.CodeKeptDown):
		d.explainFor(m.ID, "is waiting to be rebuilt: its mysqld stays down until `ha mysqld start %s`", m.Name)
		return req.InPlace
	case len(d.s.Rebuilds) >= d.s.Policy.rebuildCap():
		d.explainFor(m.ID, "is waiting to be rebuilt: another rebuild has to finish first")
	case d.isCopySource(m.ID):
		d.explainFor(m.ID, "is waiting to be rebuilt: it is the source of a running rebuild or backup")
	case len(cands) == 0 || cands[0].refusal.Code != "":
		d.explainFor(m.ID, "is waiting to be rebuilt: no donor is available")
		if len(cands) > 0 {
			d.explainFor(m.ID, "is waiting to be rebuilt: %s", noDonorRefusal(cands).Text)
		}
	case !d.cannotAcknowledge(m.ID): // a server that is being replaced must not acknowledge
		d.explainFor(m.ID, "is waiting to be rebuilt: it must first stop acknowledging commits")
		d.ensure(Order{To: m.ID, Op: OpExclude})
		return true
	default:
		why := "requested"
		if req.By != "" {
			why += " by " + req.By
		}
		d.commit(Command{Kind: CmdRebuild, Rebuild: &Rebuild{Recipient: m.ID, Donor: cands[0].m.ID, Why: why, Request: req.Index, Copying: req.Copying}})
		return true
	}
	return false
}

// replaceable reports whether another replica could acknowledge commits in place of the member id.
func (d rebuildPlanner) replaceable(id NodeID) bool {
	return slices.ContainsFunc(d.s.DataMembers(), func(m Member) bool {
		return m.ID != id && m.ID != d.s.Primary && !m.barredFromAcks()
	})
}

// errantOfDonor returns the proven errant transactions of a donor that an operator has named. Such a member
// cannot be a donor until it has been rebuilt itself.
func (d rebuildPlanner) errantOfDonor(donor NodeID) gtid.Set {
	n := d.v.Node(donor)
	if d.s.Rebuilding(donor) || donor == "" || donor == d.s.Primary || !d.running(n) {
		return gtid.Set{}
	}
	return d.lastingErrant(d.v.Node(d.s.Primary), n)
}

// run sends the orders of a rebuild in progress, and ends the rebuild when the recipient reports the result.
func (d rebuildPlanner) run(lease Rebuild, n *NodeView, m Member) {
	if !d.fresh(n) {
		if n.Age > recipientTimeout {
			d.endRebuild(lease.Recipient, "its agent is silent")
		}
		return
	}
	d.explainFor(m.ID, "is being rebuilt from %s", d.name(lease.Donor))
	if b := d.s.Break; b != nil && lease.Index < b.Index && n.Report.Rebuild.inProgress() && n.Report.Rebuild.Phase == CopyRunning {
		d.endRebuild(lease.Recipient, "the copy would be incomplete: "+b.Text)
		return
	}
	if rb := n.Report.Rebuild; rb != nil && rb.Index == lease.Index {
		lost := d.donorLost(lease)
		switch {
		case rb.Err != "":
			d.endRebuildWithCode(lease.Recipient, rb.Err, rb.Code)
		case rb.Done:
			d.endRebuild(lease.Recipient, "")
		case rb.Phase == CopyReady: // replacing the data needs a separate order, so that a canceled rebuild replaces nothing
			keepOld := d.s.Policy.RebuildKeepOld || d.mayHaveRightRows(m.ID) && !n.Report.noData()
			d.ensure(Order{To: m.ID, Op: OpSwap, Lease: lease.Index, KeepOld: keepOld})
			d.endIfOrderFailed(lease, n, OpSwap)
		case rb.Phase == CopyRunning && lost != "":
			d.endRebuild(lease.Recipient, lost)
		default:
			d.explainFor(m.ID, "is being rebuilt from %s: %s", d.name(lease.Donor), rb.Phase)
			d.endIfOrderFailed(lease, n, OpSwap)
		}
		return
	}
	donor, _ := d.s.Member(lease.Donor)
	floor := d.s.Floor
	if last := n.lastOrder(OpRebuild); last != nil && last.Order.Lease == lease.Index {
		floor = last.Order.Keep // keep the original requirement, because a later primary may have transactions that the copy lacks
	}
	d.ensure(Order{
		To:       m.ID,
		Op:       OpRebuild,
		Lease:    lease.Index,
		Copying:  lease.Copying,
		Keep:     floor,
		Unlogged: d.hasUnloggedTables() || d.s.Outdated(m.ID),
		Source:   d.sourceFor(donor, m),
	})
	d.endIfOrderFailed(lease, n, OpRebuild)
}

// CopyPreparing is the RebuildReport.Phase before CopyRunning.
const CopyPreparing = "prepare"

// CopyRunning is the RebuildReport.Phase in which data are transferred from the donor.
const CopyRunning = "copy"

func (d rebuildPlanner) endRebuild(recipient NodeID, why string) {
	d.endRebuildWithCode(recipient, why, "")
}

// endRebuildWithCode ends a rebuild, and records the code of a transient error along with its text.
func (d rebuildPlanner) endRebuildWithCode(recipient NodeID, why, code string) {
	if !d.s.At(levelCodes) {
		code = ""
	}
	d.commit(Command{Kind: CmdRebuildEnd, Node: recipient, Why: why, Code: code})
}

// endIfOrderFailed ends a rebuild if the recipient's agent has failed to carry out the order op.
func (d rebuildPlanner) endIfOrderFailed(lease Rebuild, n *NodeView, op Op) {
	o := n.lastOrder(op)
	ofThisRebuild := o != nil && o.Order.Lease == lease.Index && o.Order.Token.Epoch == d.s.Epoch
	if ofThisRebuild && o.Answer != nil && o.Answer.Code == coded.CodeFailed {
		d.endRebuild(lease.Recipient, o.Answer.Err)
	}
}

// donorLost returns why the donor will send no more data: its mysqld has exited, or its host is silent. A
// restarted mysqld does not resume the copy.
func (d rebuildPlanner) donorLost(lease Rebuild) string {
	n := d.v.Node(lease.Donor)
	switch {
	case d.fresh(n) && n.Report.Mysqld == MysqldDown:
		return "mysqld of the donor " + d.name(lease.Donor) + " is down"
	case n.Age > donorTimeout:
		return "the donor " + d.name(lease.Donor) + " has stopped reporting"
	}
	return ""
}

// cancelOrphan stops an agent that is still copying data for a rebuild that has ended. It returns true if the
// caller must send the node no other orders.
func (d rebuildPlanner) cancelOrphan(n *NodeView, m Member) bool {
	if !d.fresh(n) || !n.Report.Rebuild.inProgress() {
		return false
	}
	d.explain("the rebuild of %s is being canceled", m.Name)
	d.ensure(Order{To: m.ID, Op: OpEndRebuild, Lease: n.Report.Rebuild.Index})
	return true
}

// NoRebuildBeforeCutover is what an operator is told about a rebuild while the cluster replicates from an external source.
const NoRebuildBeforeCutover = "a rebuild is not possible before the cutover: repair the rows by hand, or remove the node and join an empty one"
