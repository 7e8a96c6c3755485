// This file decides the cluster's health. It follows from a few claims, which rest on the members' reports and never on
// the issues: a fault that no issue explains still gives no ok.

package status

import (
	"fmt"
	"slices"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/raftfsm"
	"ha/vip"
)

// claim collects the evidence for an [api.Claim].
type claim struct {
	api.Claim
	// waived is true if the cluster is set up without what is claimed. A fault can still refute the claim.
	waived bool
}

// require refutes the claim unless a condition holds.
func (c *claim) require(holds bool, format string, args ...any) {
	if !holds && c.Truth != api.False {
		c.Truth, c.Why = api.False, fmt.Sprintf(format, args...)
	}
}

// requireKnown makes a true claim unknown unless there is evidence.
func (c *claim) requireKnown(known bool, format string, args ...any) {
	if !known && c.Truth == api.True {
		c.Truth, c.Why = api.Unknown, fmt.Sprintf(format, args...)
	}
}

// evidence returns a member's report for a claim. Without a recent one, it returns nil and the claim is unknown.
func (b *statusBuilder) evidence(c *claim, m raftfsm.Member) *raftfsm.Report {
	c.requireKnown(b.up(m.ID), "%s does not report", m.Name)
	seen := b.Reports[m.ID]
	age := max(seen.Age, b.View.Node(m.ID).ReportAge)
	if m.Witness && seen.Report != nil { // a write that has not returned yet may hang
		age += seen.Report.DiskProbeAge
	}
	c.AgeMS = max(c.AgeMS, age.Milliseconds())
	if !b.up(m.ID) {
		return nil
	}
	return seen.Report
}

// judge sets the claims and the health.
func (b *statusBuilder) judge() {
	if !b.Quorum {
		b.st.Health = api.HealthNoQuorum
		return
	}
	b.addClaim(api.ClaimCommits, b.claimCommits)
	b.addClaim(api.ClaimProtected, b.claimProtected)
	b.addClaim(api.ClaimReplicas, b.claimReplicas)
	b.addClaim(api.ClaimFailover, b.claimFailover)
	b.addClaim(api.ClaimBackups, b.claimBackups)
	switch {
	case !b.serving && b.external == nil:
		b.st.Health = api.HealthNoPrimary
	case b.firstDoubt() != nil:
		b.st.Health = api.HealthDegraded
	default:
		b.st.Health = api.HealthOK
	}
}

func (b *statusBuilder) addClaim(name api.ClaimName, check func(*claim)) {
	c := claim{Claim: api.Claim{Name: name, Truth: api.True}}
	check(&c)
	for _, m := range b.liveMembers(func(*raftfsm.Report) bool { return true }) {
		for _, p := range b.problemsOf(m) {
			c.require(!b.refutes(name, m, p.Code), "%s reports %s", m.Name, p.Code)
		}
	}
	if !c.waived || c.Truth != api.True {
		b.st.Claims = append(b.st.Claims, c.Claim)
	}
}

// refutes reports whether a problem that a member reports refutes a claim.
func (b *statusBuilder) refutes(name api.ClaimName, m raftfsm.Member, code string) bool {
	effect, isPrimary := codes.EffectOf(code), m.ID == b.State.Primary
	switch name {
	case api.ClaimCommits:
		return isPrimary && stopsClients(code)
	case api.ClaimProtected:
		hasReplicas := len(b.State.DataMembers()) > 1
		return effect == codes.SplitsWrites || effect == codes.LosesRows && isPrimary && hasReplicas
	case api.ClaimReplicas:
		return effect == codes.Impairs || effect == codes.StopsHost || effect == codes.Unknown
	}
	return false
}

// firstDoubt returns the first claim that is not true, or nil.
func (b *statusBuilder) firstDoubt() *api.Claim {
	if i := slices.IndexFunc(b.st.Claims, func(c api.Claim) bool { return c.Truth != api.True }); i >= 0 {
		return &b.st.Claims[i]
	}
	return nil
}

func (b *statusBuilder) claimCommits(c *claim) {
	name := b.primary.Name
	c.waived = b.external != nil
	c.require(b.serving, "no server accepts or receives writes")
	c.require(b.State.Phase == raftfsm.PhaseSettled, "the primary is being changed")
	r := b.evidence(c, b.primary)
	if r == nil {
		return
	}
	c.requireKnown(!r.Overloaded(), "the host of %s is overloaded, so its reports may be seconds old", name)
	if b.external != nil {
		return
	}
	_, slowDisk := raftfsm.SlowPrimaryDisk(&b.State, b.View)
	c.require(b.attachedAckers() >= b.State.K && !commitsWait(r), "commits wait for acknowledgements")
	c.require(!slowDisk, "commits wait for the disk of %s", name)
	for _, v := range b.st.VIPs {
		c.require(v.Holder != "" || v.Role != string(vip.Primary), "no node holds %s", v.Address)
	}
}

func (b *statusBuilder) claimProtected(c *claim) {
	s, wanted := &b.State, b.State.KPolicy()
	c.waived = b.external != nil || wanted == 0
	if b.external != nil {
		return
	}
	r := b.evidence(c, b.primary)
	if r == nil {
		return
	}
	c.require(s.K >= wanted && b.attachedAckers() >= wanted, "fewer than %d replicas acknowledge commits", wanted)
	c.require(s.K > 0 || !raftfsm.AsyncForMaintenance(s), "commits wait for no replica during the maintenance")
	c.require(raftfsm.EnforcedAcks(r) >= s.K, "mysqld waits for fewer acknowledgements than the cluster state requires")
	c.require(len(b.strays()) == 0, "a server outside the ack set acknowledges commits")
	c.require(!b.staysInOneZone(), "commits may stay in one zone")
}

func (b *statusBuilder) claimReplicas(c *claim) {
	for _, m := range b.members {
		if b.isExcused(m) {
			c.require(!b.State.ComparisonFailed(m.ID), "%s does not have the primary's data", m.Name)
			continue
		}
		switch r := b.evidence(c, m); {
		case r == nil:
		case !m.Witness:
			b.requireServer(c, m, r)
		case m.KeepsLog && b.external == nil:
			c.require(r.Replica != nil && (b.receiverWorks(m, r) || b.isEnteringAckSet(m, r.Replica)), "%s does not receive", m.Name)
		}
	}
	for _, v := range b.st.VIPs {
		needsHolder := b.external == nil && len(b.State.DataMembers()) > 1
		c.require(v.Holder != "" || !needsHolder, "no node holds %s", v.Address)
	}
}

// requireServer requires that a member's mysqld runs, and that a replica has the primary's data and follows it.
func (b *statusBuilder) requireServer(c *claim, m raftfsm.Member, r *raftfsm.Report) {
	s := &b.State
	c.require(!b.isRebuilding(m, r), "%s is being rebuilt", m.Name)
	c.require(r.Mysqld == raftfsm.MysqldRunning && !r.Stopping && r.DecodedStartError() == nil, "mysqld of %s does not run", m.Name)
	if m.ID == s.Primary {
		if b.external != nil {
			b.requireFitReceiver(c, m, r)
		}
		return
	}
	inDoubt := raftfsm.InDoubt(s, m.ID, r)
	differs := s.Outdated(m.ID) || s.HasGap(m.ID) || inDoubt && !raftfsm.PartialCopy(s, r)
	empty := raftfsm.NotProvisioned(s, b.View, m.ID).Code != ""
	c.require(r.ReadOnly || r.SuperReadOnly, "%s is writable", m.Name)
	c.require(!differs && !empty && b.errantOf(m).IsEmpty(), "%s does not have the primary's data", m.Name)
	for witness, failure := range r.UnreachableLogs {
		c.require(failure == "" || !s.IsAcker(witness), "%s cannot connect to the log of %s", m.Name, b.name(witness))
	}
	rep := r.Replica
	c.require(rep != nil && !b.hasOtherSource(rep), "%s does not replicate from the primary", m.Name)
	if rep == nil {
		return
	}
	stalled := b.Reports[m.ID].StalledFor >= raftfsm.ProgressLimit && !isDelayed(m, r) // a shorter stall is usually one long transaction
	c.require(b.receiverWorks(m, r) || b.isEnteringAckSet(m, rep), "%s does not receive", m.Name)
	c.require(rep.SQLRunning && rep.SQLError == "" && !stalled, "%s does not apply", m.Name)
}

// requireFitReceiver requires that nothing is known about the data of the receiver for which a cutover would be refused.
func (b *statusBuilder) requireFitReceiver(c *claim, m raftfsm.Member, r *raftfsm.Report) {
	defect := raftfsm.Defect(&b.State, b.View, m.ID)
	c.require(!raftfsm.InDoubt(&b.State, m.ID, r), "%s may not have the data of its source", m.Name)
	c.require(!raftfsm.HasProblem(r, coded.CodeErrant), "%s has transactions that its source lacks", m.Name)
	c.require(defect.Code == "", "%s", defect.Text)
}

// maxPromotionTime is the longest estimated takeover time for which the cluster still counts as healthy.
const maxPromotionTime = 10 * time.Second

func (b *statusBuilder) claimFailover(c *claim) {
	if b.external != nil || !slices.ContainsFunc(b.State.DataMembers(), b.isSuccessor) {
		c.waived = true
		return
	}
	if b.evidence(c, b.primary) == nil {
		return
	}
	for _, m := range b.liveMembers(func(*raftfsm.Report) bool { return true }) {
		b.evidence(c, m)
	}
	f := b.afterHostLoss
	c.waived = b.State.Policy.Paused
	for _, no := range []raftfsm.Obstacle{f.NoSuccessor, f.NoQuorum, f.NotClosed, f.NoCopy, f.NoAcker} {
		c.require(no.Why == "" || no.Chosen, "%s", no.Why)
		c.waived = c.waived || no.Chosen
	}
	c.require(f.After <= maxPromotionTime, "a takeover would take %s", seconds(f.After))
}

func (b *statusBuilder) claimBackups(c *claim) {
	duty := api.BackupDutyOf(&b.State)
	schedule, archive := backupJobs(duty)
	point, holder := b.bestRecoveryPoint()
	c.waived = duty.Store == "" && schedule.host == nil && archive.host == nil && point == nil
	c.require(len(b.liveMembers(backupsLate)) == 0, "scheduled backups were missed")
	c.require(!b.isUndone(duty, schedule), "no node %s", schedule.what)
	c.require(!b.isUndone(duty, archive) && len(b.stuckArchives(archive)) == 0, "no node %s", archive.what)
	if point == nil {
		settled := b.View.Node(duty.Worker).RunFor > dutyGrace && !b.dutyJustChanged(duty) && b.up(duty.Worker)
		c.requireKnown(duty.Store == "" || !settled, "no node knows what %s can restore", duty.Store)
		return
	}
	c.AgeMS = b.Reports[holder.ID].Age.Milliseconds()
	c.require(point.Behind <= point.Limit, "the recovery point is %s behind", point.Behind.Round(time.Second))
}

// explainDoubt adds an issue for a claim that is not true, if no issue has a warning or describes work in progress.
func (b *statusBuilder) explainDoubt() {
	explains := func(i api.Issue) bool { return i.Severity != api.Info || b.waiting[i] }
	if c := b.firstDoubt(); c != nil && !slices.ContainsFunc(b.st.Issues, explains) {
		b.issue(api.Warning, coded.CodeProblem, "", "run `ha doctor`, and see the agents' logs", "%s", c.Why)
	}
}
