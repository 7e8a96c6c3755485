package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/raftfsm"
)

// waitReportThreshold is how long a commit must wait for acknowledgements before the status shows an issue.
const waitReportThreshold = time.Second

// issue adds an issue about a node, or about the cluster if node is empty. next is the advice for the operator;
// if it is empty, the default advice for the code is used.
func (b *statusBuilder) issue(sev api.Severity, code, node, next, format string, args ...any) {
	b.advisedIssue(sev, code, node, advice{text: next}, format, args...)
}

// advisedIssue is like issue, but takes an advice value, which also records whether the advice is to wait or rebuild.
func (b *statusBuilder) advisedIssue(sev api.Severity, code, node string, next advice, format string, args ...any) {
	if next.text == "" {
		next = advice{text: codes.Do(code, node), wait: slices.Contains(transientCodes, code)}
	}
	next = b.reviewAdvice(code, node, next)
	if code == coded.CodeNoPrimary {
		b.needsAction = !next.wait
	}
	i := api.Issue{Code: code, Severity: sev, Node: node, Text: fmt.Sprintf(format, args...), Next: next.text}
	b.st.Issues, b.waiting[i] = append(b.st.Issues, i), next.wait
}

func (b *statusBuilder) clusterIssues() {
	s := &b.State
	if !b.Quorum {
		b.noQuorum()
	}
	if s.Policy.Paused {
		b.issue(api.Info, coded.CodePaused, "", "",
			"automatic failover is paused")
	}
	if r := s.Request; r != nil {
		to := ""
		if r.Target != "" {
			to = " to " + b.name(r.Target)
		}
		b.issue(api.Info, coded.CodeRequest, "", "", "a %s%s is in progress%s", r.Kind, to, Colon(b.Doing))
	}
	data, voters := s.DataMembers(), 0
	for _, r := range b.Raft {
		if r.Voter {
			voters++
		}
	}
	switch {
	case len(data) == 1 && len(s.Members) == 1:
		b.issue(api.Info, coded.CodeSingle, "", "run this on other hosts: ha setup --join "+b.members[0].Address,
			"one node only: there is nothing to fail over to")
	case len(data) == 2 && len(s.Members) == 2:
		b.issue(api.Info, coded.CodeNoWitness, "", "start a witness on a third host: ha setup --join "+b.members[0].Address+" --witness",
			"no automatic failover with two nodes if the primary's host fails: the other has no majority")
	case len(data) == 1:
		b.issue(api.Info, coded.CodeSingle, "", "start an agent with a mysqld on another host: ha setup --join "+b.members[0].Address,
			"one data node only: there is nothing to fail over to")
	}
	for _, m := range b.members {
		if voters > 0 && b.raftRole(m.ID) == "nonvoter" && voters%2 == 0 && voters < s.Policy.MaxVoters {
			b.issue(api.Info, coded.CodeJoining, m.Name, "", "%s is catching up and has no vote yet", m.Name)
		}
	}
}

func (b *statusBuilder) noQuorum() {
	var voters, silent []string
	for _, r := range b.Raft {
		if !r.Voter {
			continue
		}
		voters = append(voters, b.name(r.ID))
		if !b.up(r.ID) {
			silent = append(silent, b.name(r.ID))
		}
	}
	slices.Sort(silent)
	need := len(voters)/2 + 1
	up := len(voters) - len(silent)
	switch {
	case len(voters) == 0:
		// A member whose disks were wiped is in this state too, and must not be advised to bootstrap a cluster.
		b.issue(api.Critical, coded.CodeNoQuorum, "", "start the other agents; this agent's log says what it is waiting for",
			"this agent has not joined or bootstrapped a cluster yet")
	case up >= need:
		b.issue(api.Critical, coded.CodeNoQuorum, "", "wait a second; if this persists, check the agents' logs and the network between the hosts",
			"%d of %d voting agents answer, but no coordinator is elected", up, len(voters))
	default:
		b.issue(api.Critical, coded.CodeNoQuorum, "", "start the agent on "+either(silent, need-up)+"; if those hosts are permanently lost: ha recover",
			"%d of %d voting agents answer and %d are needed: the cluster cannot make changes; unreachable: %s",
			up, len(voters), need, strings.Join(silent, " "))
	}
}

func (b *statusBuilder) primaryIssues() {
	s := &b.State
	why := Colon(s.Why)
	switch {
	case !b.Quorum:
	case b.external != nil:
		b.externalSourceIssues()
		return
	case s.Phase == raftfsm.PhaseNone && s.Primary == "":
		b.advisedIssue(api.Critical, coded.CodeNoPrimary, "", waitAdvice("wait; if this persists, check the log of the agent that bootstrapped the cluster"),
			"no primary has been chosen yet")
	case s.Phase == raftfsm.PhaseRevoke && !b.serving:
		next := waitAdvice("wait: a new primary is being chosen")
		missing := b.hostsToStart()
		if missing != "" {
			next = advice{text: missing}
		} else if b.Doing != "" && s.Request == nil {
			why += "; " + b.Doing
		}
		b.advisedIssue(api.Critical, coded.CodeNoPrimary, "", next, "%s", raftfsm.ClosingText(s.Epoch, why))
		b.blockedIssue(missing)
	case s.Phase == raftfsm.PhasePromote && !b.serving:
		next := waitAdvice("wait: the new primary is being made writable")
		if !b.up(s.Primary) {
			next = advice{text: "start the agent on " + b.primary.Name}
		}
		b.advisedIssue(api.Critical, coded.CodeNoPrimary, "", next, "%s is the primary of epoch %d and not writable yet",
			b.primary.Name, s.Epoch)
	case !b.serving:
		next := waitAdvice("wait: a failover will start")
		missing := b.hostsToStart()
		if missing != "" {
			next = advice{text: missing}
		} else if r := b.report; r != nil && r.Mysqld == raftfsm.MysqldRunning && r.ReadOnly && !r.SuperReadOnly {
			next = advice{text: "run SET GLOBAL read_only=OFF on " + b.primary.Name + ", or ha switchover: read_only does not trigger a failover"}
		} else if s.Policy.Paused {
			next = advice{text: "ha resume, ha failover, or start " + b.primary.Name}
		}
		state := "does not accept writes"
		if !b.up(s.Primary) && b.mysqldSeenByOthers(b.primary) {
			state = "its agent is down: its mysqld may still accept writes"
		}
		b.advisedIssue(api.Critical, coded.CodeNoPrimary, "", next, "%s is the primary but %s", b.primary.Name, state)
		b.blockedIssue(missing)
	case s.Phase != raftfsm.PhaseSettled:
		b.issue(api.Warning, coded.CodeChanging, "", "", "the primary is being changed (epoch %d, phase %s)%s", s.Epoch, s.Phase, why)
	}
	if b.serving {
		b.ackIssues()
	}
}

// unreachableAckers returns the sorted names of the ackers whose agents do not report.
func (b *statusBuilder) unreachableAckers() (names []string) {
	for _, a := range b.State.Ackers {
		if !b.up(a.Node) {
			names = append(names, b.name(a.Node))
		}
	}
	slices.Sort(names)
	return names
}

// hostsToStart returns advice on which hosts to start if too few are up for a failover without data loss.
func (b *statusBuilder) hostsToStart() string {
	s := &b.State
	if s.Primary == "" || b.up(s.Primary) {
		return ""
	}
	silent := b.unreachableAckers()
	missing := raftfsm.Need(s.Ackers, s.K) - (len(s.Ackers) - len(silent))
	switch {
	case missing <= 0:
		return ""
	case missing > len(silent) && b.View.Node(s.Primary).Replaced:
		return b.replacedAdvice(b.primary)
	case missing > len(silent):
		return "start " + b.primary.Name + ": only it has every acknowledged row"
	}
	return fmt.Sprintf("start %s, or %s", b.primary.Name, either(silent, missing))
}

// blockedIssue adds an issue that explains why no failover is possible. missing is the advice from hostsToStart.
func (b *statusBuilder) blockedIssue(missing string) {
	switch {
	case missing != "":
	case b.impasse == nil:
		return
	case b.impasse.Closed:
		b.issue(api.Critical, coded.CodeFailoverBlocked, "", b.impasseAdvice(), "no node can take over from %s: %s", b.primary.Name, b.impasse.Why)
		return
	default:
		b.issue(api.Critical, coded.CodeCannotClose, "", b.impasseAdvice(), "%s", b.impasse.Why)
		return
	}
	s := &b.State
	why := "its commits did not wait for any replica"
	if s.K > 0 {
		up := len(s.Ackers) - len(b.unreachableAckers())
		why = fmt.Sprintf("%d of its %d acknowledging replicas must report their position, but only %d answer", raftfsm.Need(s.Ackers, s.K), len(s.Ackers), up)
	}
	b.issue(api.Critical, coded.CodeCannotClose, "", missing,
		"epoch %d cannot be closed without %s: %s (`ha failover --allow-data-loss --dry-run` shows what a forced failover would lose)",
		s.Epoch, b.primary.Name, why)
}

func (b *statusBuilder) attachedAckers() (n int) {
	for _, a := range b.State.Ackers {
		if b.attached(a.Node) {
			n++
		}
	}
	return n
}

func (b *statusBuilder) ackIssues() {
	s := &b.State
	want := s.KPolicy()
	if b.report == nil { // the primary's agent does not report
		return
	}
	b.slowAcksIssue()
	b.slowDiskIssue()
	attached := b.attachedAckers()
	switch {
	case s.K == 0 && want > 0:
		b.issue(api.Critical, coded.CodeAsync, "", "",
			"commits wait for no replica: if %s dies now, rows may be lost, so no failover starts automatically", b.primary.Name)
	case s.K == 0 && raftfsm.AsyncForMaintenance(s):
		b.issue(api.Warning, coded.CodeAsync, "", "end the maintenance as soon as possible",
			"commits wait for no replica during the maintenance: if the host of %s is lost, rows may be lost", b.primary.Name)
	case s.K == 0 && len(s.DataMembers()) > 1:
		b.issue(api.Info, coded.CodeAsync, "", "",
			"commits wait for no replica: the cluster is configured for asynchronous replication")
	case attached < s.K:
		next := ""
		if s.Policy.Availability == raftfsm.Strict {
			next = cmp.Or(raftfsm.EndMaintenanceAdvice(s), "bring the replicas back: see their issues") +
				". If the replicas are permanently lost or must be rebuilt, " +
				"run `ha config set availability=available` to allow writes until a replica acknowledges again"
		}
		b.issue(api.Critical, coded.CodeAcksShort, "", next,
			"only %d of %d required replicas acknowledge commits: writes are blocked", attached, want)
	case raftfsm.EnforcedAcks(b.report) < s.K && s.Phase == raftfsm.PhaseSettled:
		b.issue(api.Warning, coded.CodeNoFailover, "", "find out who changes the semi-sync variables on "+b.primary.Name,
			"a failover could lose rows: mysqld of %s waits for fewer acknowledgements than the cluster state requires", b.primary.Name)
	case attached < want || s.K < want:
		b.issue(api.Warning, coded.CodeAcksShort, "", "",
			"%d of %d required replicas acknowledge commits; each commit currently waits for %d of them", attached, want, s.K)
	}
	for _, uuid := range b.strays() {
		if m, isMember := b.memberWithUUID(uuid); isMember {
			name := m.Name
			b.issue(api.Critical, coded.CodeStrayAcker,
				name, "ha is locking the node's replication account to disconnect it; if this persists, restart the agent on "+name,
				"the agent of %s acknowledges commits of %s but is not in the ack set: a failover would lose any commit that only this agent has received",
				name, b.primary.Name)
			continue
		}
		b.issue(api.Critical, coded.CodeStrayAcker, b.primary.Name, "",
			"%s acknowledges commits of %s but is not a member: "+
				"ha keeps killing its connection, because a failover would lose any commit that only this server has received",
			raftfsm.ServerText(uuid), b.primary.Name)
	}
	_, slowDisk := raftfsm.SlowPrimaryDisk(s, b.View)
	waitForDisk := slowDisk && attached >= s.K && b.report.WaitingFor < b.report.SlowCommitTime()
	if commitsWait(b.report) && !waitForDisk {
		b.issue(api.Critical, coded.CodeWritesWait, b.primary.Name, "",
			"%s on %s for acknowledgements, the oldest for %s",
			Plural(b.report.Waiting, "commit waits", "commits wait"), b.primary.Name, seconds(b.report.WaitingFor))
	}
}

func commitsWait(primary *raftfsm.Report) bool {
	return primary.Waiting > 0 && primary.WaitingFor >= waitReportThreshold
}

// strays returns the server_uuids that acknowledge commits without being in the ack set. It omits a member whose
// mysqld runs: either that has just left the ack set, or its agent reports this.
func (b *statusBuilder) strays() []string {
	return slices.DeleteFunc(b.State.Strays(b.report), func(uuid string) bool {
		m, isMember := b.memberWithUUID(uuid)
		return b.State.K == 0 || isMember && (!b.up(m.ID) || b.Reports[m.ID].Report.Mysqld == raftfsm.MysqldRunning)
	})
}

func (b *statusBuilder) memberWithUUID(uuid string) (raftfsm.Member, bool) {
	if i := slices.IndexFunc(b.members, func(m raftfsm.Member) bool { return m.ServerUUID == uuid }); i >= 0 {
		return b.members[i], true
	}
	return raftfsm.Member{}, false
}

// maintenanceIssue reports that a node is under maintenance. After the planned end, the issue becomes a warning.
func (b *statusBuilder) maintenanceIssue(m raftfsm.Member) {
	until := time.UnixMilli(m.MaintainedUntil)
	switch {
	case m.ID == b.State.Primary:
		b.issue(api.Warning, coded.CodeMaintenance, m.Name, "do not work on its mysqld: run `ha switchover` first, or `ha maintenance "+m.Name+" off`",
			"%s became the primary before its maintenance could begin", m.Name)
	case b.State.IsAcker(m.ID):
		b.issue(api.Info, coded.CodeMaintenance,
			m.Name, "do not begin work on its mysqld; if this lasts, repair another replica or run `ha maintenance "+m.Name+" off`",
			"%s is still in the ack set, but was put under maintenance %s", m.Name, m.Maintenance)
	case m.MaintainedUntil == 0:
		b.issue(api.Info, coded.CodeMaintenance, m.Name, "", "%s is under maintenance %s", m.Name, m.Maintenance)
	case b.Now.Before(until):
		b.issue(api.Info, coded.CodeMaintenance, m.Name, "", "%s is under maintenance until %s %s", m.Name, until.Format(time.DateTime), m.Maintenance)
	default:
		b.issue(api.Warning, coded.CodeMaintenance, m.Name,
			"", "%s is still under maintenance, which should have ended at %s, %s", m.Name, until.Format(time.DateTime), m.Maintenance)
	}
}

func (b *statusBuilder) memberIssues(m raftfsm.Member) {
	seen := b.Reports[m.ID]
	if m.Leaving {
		next := waitAdvice("wait: the node is removed once the cluster no longer depends on it")
		if !b.up(m.ID) && !m.Witness {
			next = advice{text: "start its agent; if its host is permanently lost: ha remove " + m.Name + " --gone"}
		}
		b.advisedIssue(api.Info, coded.CodeLeaving, m.Name, next, "%s is leaving the cluster", m.Name)
	}
	if m.Maintained() {
		b.maintenanceIssue(m)
		if m.ID != b.State.Primary {
			b.differenceInMaintenance(m)
			return
		}
	}
	if !b.up(m.ID) {
		b.unreachableIssue(m, seen)
		return
	}
	r := seen.Report
	b.problemIssues(m, r)
	if m.Witness {
		b.witnessPortIssue(m)
		if m.KeepsLog && b.serving && b.external == nil { // a witness receives nothing before the cutover
			b.witnessReceiverIssue(m, r)
		}
		return
	}
	b.rebuildBacklogIssues(m, r)
	if b.isRebuilding(m, r) {
		b.rebuildIssue(m, r.Rebuild)
		return
	}
	if raftfsm.HasProblem(r, coded.CodeOtherFlavor) && r.Mysqld != raftfsm.MysqldRunning {
		return // that problem explains why mysqld is not started
	}
	log := "see mysqld's error log on " + m.Name
	if e := r.DecodedStartError(); e != nil {
		next := b.adviceFor(startAdvice, e.Class, m.Name, e.Subject)
		if r.Container && e.Class == raftfsm.ClassDataInUse {
			next.text = "stop the other container that uses the volume of " + m.Name
		}
		b.advisedIssue(api.Warning, coded.CodeMysqldDown, m.Name, next, "mysqld of %s does not start: %s", m.Name, e.Text)
		return
	}
	if r.Stopping && r.Mysqld != raftfsm.MysqldDown {
		b.advisedIssue(api.Warning, coded.CodeMysqldDown,
			m.Name, waitAdvice("wait: a clean shutdown can take minutes"), "mysqld of %s is shutting down, as requested", m.Name)
		return
	}
	switch r.Mysqld {
	case raftfsm.MysqldDown, raftfsm.MysqldNone:
		next := waitAdvice("wait: its agent starts it again; if it stays down, " + log + ", or rebuild the node: ha rebuild --node " + m.Name + " --from best")
		if raftfsm.HasProblem(r, coded.CodeKeptDown) {
			next = advice{text: codes.Do(coded.CodeKeptDown, m.Name)}
		}
		b.advisedIssue(api.Warning, coded.CodeMysqldDown, m.Name, next,
			"mysqld of %s is down%s", m.Name, Colon(r.MysqldErr))
		return
	case raftfsm.MysqldStarting:
		b.issue(api.Info, coded.CodeMysqldStarting, m.Name, "", "mysqld of %s %s", m.Name, startingText(r.HungFor))
		return
	case raftfsm.MysqldHung:
		b.issue(api.Critical, coded.CodeMysqldHung, m.Name, "",
			"mysqld of %s is running but has not answered for %s%s", m.Name, seconds(r.HungFor), Colon(r.MysqldErr))
		return
	}
	if m.ID != b.State.Primary {
		b.defectIssue(m, r)
		b.replicaIssues(m, r)
	} else if b.external != nil {
		b.defectIssue(m, r)
		b.suspectedReceiverIssue(m, r)
	}
}

// unreachableIssue adds the issue for a node whose agent does not report.
func (b *statusBuilder) unreachableIssue(m raftfsm.Member, seen Seen) {
	silent := "does not answer"
	if seen.Report != nil {
		silent = "has not answered for " + seconds(seen.Age)
	}
	sev := api.Warning
	if m.ID == b.State.Primary {
		sev = api.Critical
	}
	start, revive := b.startAgentAdvice(m)
	switch {
	case b.View.Node(m.ID).Replaced:
		b.issue(sev, coded.CodeNodeDown, m.Name, b.replacedAdvice(m), "%s %s, and an agent with an empty data_dir waits to take its place", m.Name, silent)
	case m.Witness:
		b.issue(sev, coded.CodeAgentDown, m.Name, start, "the witness %s %s", m.Name, silent)
	case b.mysqldSeenByOthers(m):
		b.issue(sev, coded.CodeAgentDown, m.Name, start, "the agent of %s %s; its mysqld still runs", m.Name, silent)
	case b.lastPrimary() == m.ID:
		b.issue(sev, coded.CodeNodeDown, m.Name, revive,
			"%s %s. It was the primary: if its mysqld still runs, clients that connect to it directly hang in their commits", m.Name, silent)
	default:
		b.issue(sev, coded.CodeNodeDown, m.Name, revive,
			"%s %s, and no other node is connected to its mysqld", m.Name, silent)
	}
}

// lastPrimary returns the primary of the previous epoch, or "" if that server is known to be read-only or stopped,
// or has replicated from the current primary.
func (b *statusBuilder) lastPrimary() raftfsm.NodeID {
	h := b.State.History
	if len(h) < 2 || h[len(h)-2].Primary == b.State.Primary {
		return ""
	}
	id := h[len(h)-2].Primary
	if r := b.Reports[id].Report; r != nil && (r.SuperReadOnly || r.Mysqld == raftfsm.MysqldDown) {
		return ""
	}
	// A new coordinator has no report of a silent node, but it has the node's checkpoint.
	if s := &b.State; !s.Floor.Contains(s.Checkpoint(id).Only(s.PrimaryUUID)) {
		return ""
	}
	return id
}
