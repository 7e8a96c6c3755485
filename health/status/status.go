package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/config"
	"ha/raftfsm"
)

// Input holds the observations that a status is computed from. Build never reads the clock.
type Input struct {
	// Self is the agent that computes the status. Leader is the coordinator, if one is known.
	Self, Leader raftfsm.NodeID
	// Quorum is true if a majority of voters can be reached.
	Quorum  bool
	State   raftfsm.State
	Reports map[raftfsm.NodeID]Seen
	Raft    []api.RaftServer
	// GivenUp lists the nodes that `ha recover` has declared lost.
	GivenUp []raftfsm.NodeID
	// Doing describes what the coordinator is currently doing or waiting for.
	Doing string
	// View is the coordinator's full view, including its orders. If nil, it is built from Reports.
	View *raftfsm.View
	Now  time.Time
	// Started is when this agent started.
	Started time.Time
}

// Seen is a node's last report and its age.
type Seen struct {
	Report *raftfsm.Report
	Age    time.Duration
	raftfsm.Applying
}

// Build computes the status. Its health follows from the claims in claims.go, and the issues only explain it.
func Build(in Input) api.Status {
	b := newStatusBuilder(in)
	for _, m := range b.members {
		b.addNode(m)
	}
	for _, r := range in.Raft {
		if _, ok := in.State.Member(r.ID); !ok {
			b.addFormerMember(r)
		}
	}
	b.vips()
	b.judge()
	b.addIssues()
	b.explainDoubt()
	if in.View != nil {
		b.drains()
	}
	return b.finish()
}

func (b *statusBuilder) addIssues() {
	b.clusterIssues()
	b.levelIssues()
	b.seriesIssue()
	b.rollingIssue()
	b.primaryIssues()
	b.successorIssue()
	b.zoneIssues()
	b.vipIssues()
	for _, m := range b.members {
		b.memberIssues(m)
	}
	b.survivalIssue()
	b.backupIssues()
	b.recoveryPoint()
}

// statusBuilder holds the input and intermediate results of Build.
type statusBuilder struct {
	Input
	st        api.Status
	members   []raftfsm.Member // sorted by name
	deadAfter time.Duration    // a node that has not reported for this long counts as down
	primary   raftfsm.Member
	report    *raftfsm.Report         // the primary's latest report; nil if it is not recent
	serving   bool                    // the primary accepts writes
	external  *raftfsm.ExternalSource // the external source, if any; primary is then the node that replicates from it
	impasse   *raftfsm.Impasse        // why the failover is blocked; nil if it is not
	// afterHostLoss is the failover that would follow the loss of the primary's host.
	afterHostLoss raftfsm.Forecast
	// needsAction is true if there is no primary and the advice is not to wait.
	needsAction bool
	// waiting holds the issues whose advice is to wait.
	waiting map[api.Issue]bool
}

func newStatusBuilder(in Input) *statusBuilder {
	external := in.State.External
	in.State = in.State.WithReceiverAsPrimary()
	b := &statusBuilder{Input: in, members: slices.Clone(in.State.Members), external: external, waiting: map[api.Issue]bool{}}
	b.deadAfter = cmp.Or(in.State.Policy.DeadAfter, raftfsm.DefaultPolicy().DeadAfter)
	b.View = new(*cmp.Or(in.View, viewOf(in.Reports)))
	b.View.Servers = nil
	for _, r := range in.Raft {
		b.View.Servers = append(b.View.Servers, raftfsm.RaftServer(r))
	}
	b.afterHostLoss = raftfsm.AfterLoss(&b.State, b.View, b.State.Primary)
	slices.SortFunc(b.members, func(x, y raftfsm.Member) int { return cmp.Compare(x.Name, y.Name) })
	s := in.State
	b.primary, _ = s.Member(s.Primary)
	if b.up(s.Primary) {
		b.report = in.Reports[s.Primary].Report
	}
	b.serving = b.isServing() || b.receives()
	if in.Quorum && !b.serving && external == nil {
		if im, blocked := raftfsm.FindImpasse(&b.State, b.View, ""); blocked {
			b.impasse = &im
		}
	}
	if b.awaitsLossConsent() {
		b.Doing = b.primary.Name + " was declared lost, and acknowledged rows may be lost with it"
	}
	if m, _ := s.Member(b.View.Subject); b.isGone(m) && strings.Contains(b.Doing, raftfsm.MayAcknowledgeText) {
		b.Doing = "removing " + m.Name
	}
	b.st = api.Status{
		Cluster: s.Cluster, Epoch: s.Epoch, Phase: string(s.Phase),
		Coordinator: b.name(in.Leader), Source: b.name(in.Self),
		Acks: s.K, AcksWanted: s.KPolicy(), AckSet: []string{},
		Nodes: []api.NodeStatus{}, Issues: []api.Issue{}, Doing: b.Doing,
		Paused: s.Policy.Paused,
	}
	if r := s.Request; r != nil {
		b.st.Request = &api.RequestStatus{Kind: r.Kind, Target: b.name(r.Target), Index: r.Index}
	}
	if external != nil {
		b.st.Phase, b.st.AcksWanted, b.st.Follows = "following", 0, b.follows()
	}
	// A server whose epoch is being closed counts as the primary only while it accepts writes.
	if s.Primary != "" && external == nil && (s.Phase != raftfsm.PhaseRevoke || b.serving) {
		b.st.Primary = b.name(s.Primary)
	}
	for _, a := range s.Ackers {
		b.st.AckSet = append(b.st.AckSet, b.name(a.Node))
	}
	slices.Sort(b.st.AckSet)
	return b
}

// name returns a node's name, or its id if it is not a member.
func (b *statusBuilder) name(id raftfsm.NodeID) string {
	if id == "" {
		return ""
	}
	return b.State.Name(id)
}

// up reports whether the node's agent has reported recently.
func (b *statusBuilder) up(id raftfsm.NodeID) bool {
	r := b.Reports[id]
	return r.Report != nil && r.Age <= b.deadAfter
}

// isServing reports whether the primary recorded in the cluster state accepts writes.
func (b *statusBuilder) isServing() bool {
	s := &b.State
	seen := b.Reports[s.Primary]
	if seen.Report == nil || s.Primary == "" {
		return false
	}
	r := seen.Report
	if r.Mysqld != raftfsm.MysqldRunning || r.ReadOnly || r.SuperReadOnly {
		return false
	}
	if s.PrimaryUUID != "" && r.ServerUUID != s.PrimaryUUID {
		return false
	}
	if s.Phase == raftfsm.PhaseSettled {
		// A primary whose agent is unreachable keeps serving clients until its lease expires.
		lease := cmp.Or(s.Policy.Lease, raftfsm.DefaultPolicy().Lease)
		return b.up(s.Primary) || seen.Age <= lease && b.primaryAppearsUp()
	}
	return seen.Age <= b.deadAfter && r.LeaseEpoch == s.Epoch
}

// attached reports whether the node acknowledges the commits of a primary that reports.
func (b *statusBuilder) attached(id raftfsm.NodeID) bool {
	return b.report != nil && raftfsm.Acknowledges(&b.State, b.View, id)
}

// mysqldSeenByOthers reports whether other nodes still see the member's mysqld: the primary sends to it, or a
// replica receives from it.
func (b *statusBuilder) mysqldSeenByOthers(m raftfsm.Member) bool {
	if m.ServerUUID == "" {
		return false
	}
	if b.report != nil && m.ID != b.State.Primary && slices.Contains(b.report.Dumps, m.ServerUUID) {
		return true
	}
	for id, seen := range b.Reports {
		// The report of a mysqld that does not run repeats its last replication status.
		if id == m.ID || !b.up(id) || seen.Report.Replica == nil || seen.Report.Mysqld != raftfsm.MysqldRunning {
			continue
		}
		r := seen.Report.Replica
		if r.SourceUUID == m.ServerUUID && r.IORunning && r.Silence < b.deadAfter {
			return true
		}
	}
	return false
}

// primaryAppearsUp reports whether a primary whose agent is unreachable still appears to run: a replica
// receives from it, or no replica reports at all.
func (b *statusBuilder) primaryAppearsUp() bool {
	if b.mysqldSeenByOthers(b.primary) {
		return true
	}
	for _, m := range b.State.DataMembers() {
		if m.ID != b.primary.ID && b.up(m.ID) && b.Reports[m.ID].Report.Replica != nil {
			return false
		}
	}
	return true
}

func (b *statusBuilder) addNode(m raftfsm.Member) {
	seen := b.Reports[m.ID]
	n := api.NodeStatus{
		ID: string(m.ID), Name: m.Name, Address: m.Address,
		Role: b.role(m), Raft: b.raftRole(m.ID), Agent: "down", SeenMS: -1,
		Mysqld: raftfsm.MysqldDown, ReadOnly: true,
		Attached: b.attached(m.ID), Leaving: m.Leaving, Maintenance: m.Maintenance, Zone: m.Zone,
	}
	_, n.Acker = b.State.Acker(m.ID)
	if m.Witness {
		n.Mysqld, n.ReadOnly = raftfsm.MysqldNone, false
	} else {
		n.MySQL = config.WithPort(m.MySQLHost, m.MySQLPort)
		n.GTIDExecuted = b.State.Checkpoint(m.ID).String()
	}
	if seen.Report != nil {
		n.SeenMS, n.Overrides = seen.Age.Milliseconds(), seen.Report.Overrides
	}
	switch {
	case b.up(m.ID):
		n.Agent = "up"
		n.Spare = b.external == nil && Replicates(seen.Report.Replica) && raftfsm.Spare(&b.State, b.View, m.ID)
		n.Needed = raftfsm.CanDoWithout(&b.State, b.View, m.ID, raftfsm.ForStop).Text
		b.fromReport(&n, m, seen.Report)
	case seen.Report != nil && !m.Witness:
		// The agent is unreachable. Show its last report, but show mysqld as running only if other nodes confirm that.
		n.Version = seen.Report.Version
		if set := seen.Report.Executed; !set.IsEmpty() {
			n.GTIDExecuted = set.String()
		}
		if b.mysqldSeenByOthers(m) || b.serving && m.ID == b.State.Primary {
			n.Mysqld, n.ReadOnly = raftfsm.MysqldRunning, seen.Report.ReadOnly || seen.Report.SuperReadOnly
		}
	case b.mysqldSeenByOthers(m):
		n.Mysqld = raftfsm.MysqldRunning
	}
	b.setTakeoverTime(&n, m)
	b.st.Nodes = append(b.st.Nodes, n)
}

func (b *statusBuilder) fromReport(n *api.NodeStatus, m raftfsm.Member, r *raftfsm.Report) {
	if m.KeepsLog {
		n.GTIDExecuted = r.Executed.String()
	}
	if m.Witness {
		return
	}
	n.Mysqld, n.Version = r.Mysqld, r.Version
	if r.Mysqld == raftfsm.MysqldRunning || r.Mysqld == raftfsm.MysqldHung {
		n.ReadOnly = r.ReadOnly || r.SuperReadOnly
	}
	if !r.Executed.IsEmpty() {
		n.GTIDExecuted = r.Executed.String()
	}
	if rep := r.Replica; (m.ID != b.State.Primary || b.external != nil) && r.Mysqld == raftfsm.MysqldRunning && Replicates(rep) {
		lag := rep.Lag.Seconds()
		n.LagSeconds = &lag
	}
	if m.ID != b.State.Primary && r.Mysqld == raftfsm.MysqldRunning {
		missing := b.Reports[m.ID].Missing
		n.Missing = &missing
	}
	if !r.Archived.IsZero() {
		n.Archived = &r.Archived
	}
	if r.Rebuild != nil && !r.Rebuild.Done && r.Rebuild.Err == "" {
		n.Doing, n.RebuildPercent = rebuildProgress(r.Rebuild), rebuildPercent(r.Rebuild)
	}
	for _, lease := range b.State.Rebuilds {
		if lease.Donor == m.ID {
			n.DonorOf = b.name(lease.Recipient)
			n.Doing = raftfsm.DonorText(n.DonorOf)
		}
	}
}

// drains adds the coordinator's answer to orchestrators.
func (b *statusBuilder) drains() {
	b.st.NoDrain = raftfsm.CanDrain(&b.State, b.View).Text
	for i, m := range b.members {
		n := &b.st.Nodes[i]
		n.OutOfService = raftfsm.OutOfService(&b.State, b.View, m.ID)
		n.Drainable = n.OutOfService == "" && b.st.NoDrain == ""
	}
}

// addFormerMember lists a node that is still in the Raft configuration but is not a member. Such a node must be
// leaving, because a joining node becomes a member before it is added to Raft.
func (b *statusBuilder) addFormerMember(r api.RaftServer) {
	n := api.NodeStatus{ID: string(r.ID), Name: string(r.ID), Role: "leaving", Raft: b.raftRole(r.ID),
		Agent: "down", SeenMS: -1, Mysqld: raftfsm.MysqldNone}
	if b.up(r.ID) {
		n.Agent, n.SeenMS = "up", b.Reports[r.ID].Age.Milliseconds()
		n.Mysqld = b.Reports[r.ID].Report.Mysqld
	}
	b.st.Nodes = append(b.st.Nodes, n)
}

func (b *statusBuilder) role(m raftfsm.Member) string {
	switch {
	case m.Witness:
		return "witness"
	case b.raftRole(m.ID) == "":
		return "joining"
	case b.st.Primary != "" && m.ID == b.State.Primary:
		return "primary"
	case m.ServerUUID == "":
		return "joining"
	case b.external != nil && m.ID == b.State.Primary:
		return "receiver"
	case m.Follower:
		return "follower"
	}
	return "replica"
}

func (b *statusBuilder) raftRole(id raftfsm.NodeID) string {
	if id == b.Leader && id != "" {
		return "leader"
	}
	for _, r := range b.Raft {
		if r.ID == id && r.Voter {
			return "voter"
		}
		if r.ID == id {
			return "nonvoter"
		}
	}
	return ""
}

func (b *statusBuilder) finish() api.Status {
	rank := map[api.Severity]int{api.Critical: 0, api.Warning: 1, api.Info: 2}
	slices.SortStableFunc(b.st.Issues, func(x, y api.Issue) int {
		return cmp.Compare(rank[x.Severity], rank[y.Severity])
	})
	b.st.Progress = b.progress()
	b.st.Verdict = forecast{s: &b.State, v: b.View, st: &b.st, sealDelay: b.sealDelay()}.verdict()
	b.st.Verdict.NeedsAction = b.needsAction
	if doubt := b.firstDoubt(); doubt != nil {
		b.st.Verdict.OnlyBackups = doubt.Name == api.ClaimBackups
	}
	if b.st.Health == api.HealthNoPrimary && b.State.Phase == raftfsm.PhaseRevoke {
		b.st.Verdict.Reason = b.State.Why
	}
	return b.st
}

// Replicates reports whether both replication threads of the channel are running.
func Replicates(r *raftfsm.ReplicaReport) bool { return r != nil && r.IORunning && r.SQLRunning }
