// This file replaces the advice to wait when nothing is making progress.

package status

import (
	"cmp"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/raftfsm"
)

const (
	// phaseStallTimeout is how long a failover or switchover may make no progress before the advice is to investigate.
	phaseStallTimeout = 20 * time.Second
	// attachTimeout is how long an acker may be disconnected from the primary before the advice is to investigate.
	attachTimeout = 10 * time.Second
	// slowStartThreshold is how long mysqld may take to start before the advice points to its error log.
	slowStartThreshold = time.Minute
)

// advice tells the operator what to do about an issue in the status.
type advice struct {
	text    string
	wait    bool // the advice is to wait
	rebuild bool // the advice announces or recommends a rebuild of the node
}

func waitAdvice(text string) advice { return advice{text: text, wait: true} }

// transientCodes are the issues that the cluster resolves by itself. The default advice for them is to wait.
var transientCodes = []string{
	coded.CodeNoPrimary, coded.CodeChanging, coded.CodeRequest, coded.CodeJoining, coded.CodeLeaving,
	coded.CodeMysqldStarting, coded.CodeNotAcking, coded.CodeErrant, coded.CodeRebuild, coded.CodeGTIDReset,
	coded.CodeStopped, coded.CodeLeftFirst,
}

// reviewAdvice returns the final advice for an issue. It replaces advice to wait with something more useful if
// the cluster is making no progress on the issue.
func (b *statusBuilder) reviewAdvice(code, node string, next advice) advice {
	m, member := b.State.MemberByName(node)
	if instead := b.afterRecovery(code, m); instead.text != "" {
		return instead
	}
	if b.isGone(m) {
		return waitAdvice("wait: " + m.Name + " is being removed")
	}
	if b.external != nil && code == coded.CodeNotRefilled {
		return advice{text: "they cannot be refilled before the cutover, which lists the tables whose rows would be lost"}
	}
	if b.external != nil && strings.Contains(next.text, "ha rebuild") {
		return b.insteadOfRebuild(code)
	}
	if member && next.wait && b.waitsForResume(code, m) {
		return advice{text: "run `ha resume`: while failover is paused, the primary is neither restarted nor replaced"}
	}
	if member && next.wait && b.impasse != nil && b.lastsUntilFailover(code, m) {
		return advice{text: b.impasseAdvice()}
	}
	if member && curedByRebuild(code, next) {
		switch why, commitsWait := raftfsm.NotRebuilt(&b.State, b.View, m.ID); {
		case commitsWait:
			return advice{text: "no rebuild starts while " + why +
				": run `ha config set availability=available`, and set it back to strict once " + m.Name + " is rebuilt"}
		case why != "":
			return advice{text: "run `ha rebuild --node " + m.Name + " --from " + b.primary.Name + "`. No rebuild starts automatically: " + why}
		}
	}
	if !next.wait {
		return next
	}
	instead := ""
	if member {
		instead = b.nodeStalled(code, m)
	} else if code == coded.CodeNoPrimary || code == coded.CodeChanging || code == coded.CodeRequest {
		instead = b.changeStalled()
	}
	if instead != "" {
		return advice{text: instead}
	}
	return next
}

// insteadOfRebuild returns the advice for a member that cannot be rebuilt, because the cutover has not happened yet.
func (b *statusBuilder) insteadOfRebuild(code string) advice {
	switch {
	case code != coded.CodeUnverified:
		return advice{text: raftfsm.NoRebuildBeforeCutover}
	case b.State.DoubtsSource():
		return advice{text: "first compare " + b.primary.Name + " with the source: ha verify --data --user ACCOUNT --password-file FILE"}
	}
	return advice{text: "wait for the comparison. If it finds a difference, " + raftfsm.NoRebuildBeforeCutover}
}

// waitsForResume reports whether an issue of a node lasts until a failover that cannot start because failover is paused.
func (b *statusBuilder) waitsForResume(code string, m raftfsm.Member) bool {
	s := &b.State
	if !s.Policy.Paused || !b.Quorum || b.serving || b.external != nil || s.Phase != raftfsm.PhaseSettled || s.Request != nil {
		return false
	}
	return b.lastsUntilFailover(code, m)
}

func (b *statusBuilder) lastsUntilFailover(code string, m raftfsm.Member) bool {
	return code == coded.CodeLeftFirst || m.ID == b.State.Primary && (code == coded.CodeMysqldDown || code == coded.CodeStopped)
}

// curedByRebuild reports whether an issue is resolved by rebuilding the affected node.
func curedByRebuild(code string, next advice) bool {
	return code == coded.CodeErrant || code == coded.CodeGTIDReset || code == coded.CodeUnlogged || code == coded.CodeNotReplicating && next.rebuild
}

// changeStalled returns what to do if the change of the primary makes no progress.
func (b *statusBuilder) changeStalled() string {
	switch {
	case !b.Quorum:
		return restoreQuorumAdvice
	case b.impasse != nil:
		return b.impasseAdvice()
	case !b.up(b.State.Primary) && !b.afterHostLoss.Votes.Majority(): // a voter whose disk is full elects, but stores nothing
		return b.afterHostLoss.NoQuorum.Advice
	case b.State.Phase == raftfsm.PhaseSettled:
		return ""
	}
	stalled := ""
	for _, m := range b.members {
		n := b.View.Node(m.ID)
		if !b.up(m.ID) {
			continue
		}
		applies := n.Backlog > 0 && n.Report.Replica != nil && n.Report.Replica.SQLRunning
		switch {
		case applies && n.StalledFor >= raftfsm.StalledAfter:
			stalled = "see SHOW PROCESSLIST on " + m.Name + ": it has applied nothing for " + seconds(n.StalledFor) +
				". Kill any session that blocks its applier; let a large transaction finish"
		case applies, n.Report.Mysqld == raftfsm.MysqldStarting && n.Report.DecodedStartError() == nil:
			return ""
		}
	}
	switch {
	case stalled != "" && b.View.PhaseAge >= raftfsm.StalledAfter:
		return stalled
	case b.View.PhaseAge >= phaseStallTimeout:
		return "see the issues of the nodes and the log of the agent on " + b.name(b.Leader) + ": this step has taken " +
			seconds(b.View.PhaseAge) + Colon(b.Doing)
	}
	return ""
}

const restoreQuorumAdvice = "restore the quorum first: the cluster cannot make changes without a majority of agents"

// replacedAdvice is for a member whose agent has returned without its state, so that starting it would not help.
func (b *statusBuilder) replacedAdvice(m raftfsm.Member) string {
	if b.impasse == nil {
		return "none if its disks are lost: the new agent joins once the cluster no longer depends on " + m.Name
	}
	return "give " + m.Name + " its former disks back; if they are lost, `ha failover --allow-data-loss --dry-run` shows what a failover would lose"
}

func (b *statusBuilder) impasseAdvice() string {
	if b.impasse.Successor == "" {
		return b.impasse.Advice
	}
	return b.impasse.Advice + "; `ha failover --allow-data-loss --dry-run` shows what a failover to " + b.name(b.impasse.Successor) + " would lose"
}

// nodeStalled returns what to do if the issue of a node will not go away by waiting.
func (b *statusBuilder) nodeStalled(code string, m raftfsm.Member) string {
	n := b.View.Node(m.ID)
	if n.Replaced {
		return b.replacedAdvice(m)
	}
	if !b.up(m.ID) {
		return "start the agent on " + m.Name
	}
	if code != coded.CodeMysqldDown && code != coded.CodeLeaving && raftfsm.HasProblem(n.Report, coded.CodeKeptDown) {
		return codes.Do(coded.CodeKeptDown, m.Name)
	}
	switch code {
	case coded.CodeMysqldStarting:
		if n.Report.HungFor >= slowStartThreshold {
			return "see mysqld's error log on " + m.Name + ": it shows the progress of the startup"
		}
		return ""
	case coded.CodeJoining, coded.CodeLeaving, coded.CodeNotAcking, coded.CodeNotReplicating, coded.CodeErrant, coded.CodeRebuild, coded.CodeGTIDReset:
	default:
		return "" // the coordinator does not resolve this issue
	}
	_, copying := b.State.Rebuild(m.ID)
	_, acker := b.State.Acker(m.ID)
	switch failing := raftfsm.FailingOrder(&b.State, b.View, m.ID); {
	case !b.Quorum:
		return restoreQuorumAdvice
	case failing != "":
		return "see the log of the agent on " + m.Name + ": " + failing
	case (code == coded.CodeErrant || code == coded.CodeRebuild || code == coded.CodeGTIDReset) && !copying && b.View.Subject == m.ID:
		return "no rebuild has started yet, because " + b.Doing
	case code == coded.CodeNotReplicating && n.Report.ClusterOnDisk != "" && n.Report.ClusterOnDisk != b.State.Cluster:
		return "check the datadir of " + m.Name + ": it holds the data of another cluster. To replace them: ha rebuild --node " + m.Name + " --from best"
	case code == coded.CodeNotReplicating && !b.errantOf(m).IsEmpty():
		return "see " + coded.CodeErrant + ": replication is not started on a server with errant transactions"
	case code != coded.CodeNotAcking:
	case acker && n.Detached >= attachTimeout:
		return "see the log of the agent on " + m.Name + ", and check whether " + b.primary.Name +
			" accepts its connection: it has not acknowledged for " + seconds(n.Detached)
	case !acker && n.StalledFor >= raftfsm.StalledAfter:
		return "see SHOW PROCESSLIST on " + m.Name + ": its applier is not catching up with the primary"
	}
	return ""
}

// startAgentAdvice says how to start a member's agent, and how to revive its host. A member that has not reported is
// assumed to run like this agent.
func (b *statusBuilder) startAgentAdvice(m raftfsm.Member) (start, revive string) {
	start, lost := "start it: systemctl start ha on "+m.Name, "; if the host is permanently lost: ha remove "+m.Name+" --gone"
	switch r := cmp.Or(b.Reports[m.ID].Report, b.Reports[b.Self].Report, &raftfsm.Report{}); {
	case r.Pod:
		start, lost = "see why its pod does not run: kubectl describe pod "+
			m.Name, "; if its volume is permanently lost: kubectl delete pvc/data-"+m.Name+" pod/"+m.Name
	case r.Container:
		start = "start the container of " + m.Name
	}
	revive = "check that the host is up, then " + start
	if b.Quorum && b.serving && m.ID != b.State.Primary { // otherwise the cluster may need the node's data or vote
		revive += lost
	}
	return start, revive
}
