// This file reports how soon each replica could take over, and degrades the cluster if none could.

package status

import (
	"fmt"
	"strings"
	"time"

	"ha/internal/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// maxPromotionTime is the longest estimated takeover time for which the cluster still counts as healthy.
const maxPromotionTime = 10 * time.Second

// viewOf builds a partial coordinator view from reports alone.
func viewOf(reports map[raftfsm.NodeID]Seen) *raftfsm.View {
	v := raftfsm.View{}
	for id, seen := range reports {
		v.Nodes = append(v.Nodes, raftfsm.NodeView{ID: id, Report: seen.Report, Age: seen.Age, Applying: seen.Applying})
	}
	return &v
}

// setTakeoverTime fills in how soon the node could become the primary, or why it could not.
func (b *statusBuilder) setTakeoverTime(n *api.NodeStatus, m raftfsm.Member) {
	if m.Witness || m.ID == b.State.Primary {
		return
	}
	after, no := raftfsm.TimeToPromote(&b.State, b.View, m.ID)
	if no.Code != "" {
		n.TakeoverNot = no.Text
		return
	}
	s := after.Seconds()
	n.TakeoverSeconds = &s
}

// isSuccessor reports whether the configuration lets a data member become the next primary.
func (b *statusBuilder) isSuccessor(m raftfsm.Member) bool {
	return m.ID != b.State.Primary && !m.NoPromote && !m.Leaving
}

// successorIssue marks the cluster as degraded if no replica could be promoted within maxPromotionTime. It does
// nothing if the configuration allows no replica to be promoted.
func (b *statusBuilder) successorIssue() {
	if !b.serving || b.report == nil || b.external != nil {
		return
	}
	var not []string
	for _, m := range b.State.DataMembers() {
		if !b.isSuccessor(m) {
			continue
		}
		after, no := raftfsm.TimeToPromote(&b.State, b.View, m.ID)
		switch {
		case no.Code != "":
			not = append(not, m.Name+" ("+no.Text+")")
		case after <= maxPromotionTime:
			return
		default:
			not = append(not, fmt.Sprintf("%s (has to apply %s)", m.Name, b.Reports[m.ID].BacklogText()))
		}
	}
	if len(not) == 0 {
		return
	}
	b.degraded = true
	b.issue(api.Warning, coded.CodeNoSuccessor, "", "see the replicas' issues; if "+b.primary.Name+" fails before those issues are fixed, restart that server",
		"no node could take over from %s within seconds: %s", b.primary.Name, strings.Join(not, "; "))
}

// survivalIssue degrades the cluster if no failover would be possible after the loss of the primary's host,
// because too few voters or usable ackers would be left. It adds no issue if the cluster is already degraded, so that
// one fault raises only one alarm.
func (b *statusBuilder) survivalIssue() {
	s := &b.State
	if b.degraded || !b.Quorum || !b.serving || b.external != nil || s.Phase != raftfsm.PhaseSettled {
		return
	}
	staying, successors := 0, 0
	for _, m := range s.Members {
		if m.Leaving {
			continue
		}
		staying++
		if m.ID != s.Primary && !m.Witness && !m.NoPromote {
			successors++
		}
	}
	if successors == 0 {
		return
	}
	f, lost := b.forecast(), []string{b.st.Primary}
	var no api.Outlook
	if staying >= 3 && s.Policy.MaxVoters >= 3 {
		no = f.noQuorum(lost)
	}
	if no.Not == "" && s.K > 0 {
		no = f.noClosing(lost)
	}
	if no.Not == "" {
		no = f.noUsableCopy(lost)
	}
	if no.Not == "" && b.report != nil && raftfsm.EnforcedAcks(b.report) < s.K {
		no = api.Outlook{Not: "its mysqld waits for fewer acknowledgements than the cluster state requires", Do: "find out who changes the semi-sync variables on " + b.primary.Name}
	}
	severity := api.Warning
	if no.Not == "" {
		if no = f.noNewAcker(lost); endMaintenance(s) == "" {
			severity = api.Info // the cluster is always this small, so the operator has chosen that
		}
	}
	if no.Not != "" {
		b.degraded = severity == api.Warning
		b.issue(severity, coded.CodeNoFailover, "", no.Do, "the cluster would not survive the loss of the host of %s: %s", b.primary.Name, no.Not)
	}
}
