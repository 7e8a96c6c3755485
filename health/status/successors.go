// This file reports how soon each replica could take over, and explains why no failover would finish.

package status

import (
	"strings"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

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

// successorIssue reports that no replica could be promoted within maxPromotionTime, although one may be.
func (b *statusBuilder) successorIssue() {
	f := b.afterHostLoss
	if !b.serving || b.report == nil || b.external != nil || len(f.Next) > 0 && f.After <= maxPromotionTime {
		return
	}
	var not []string
	for _, m := range b.State.DataMembers() {
		if !b.isSuccessor(m) {
			continue
		}
		why := "its final position could not be used"
		if after, no := raftfsm.TimeToPromote(&b.State, b.View, m.ID); no.Code != "" {
			why = no.Text
		} else if after > maxPromotionTime {
			why = "has to apply " + b.Reports[m.ID].BacklogText()
		}
		not = append(not, m.Name+" ("+why+")")
	}
	if len(not) > 0 {
		b.issue(api.Warning, coded.CodeNoSuccessor,
			"", "see the replicas' issues; if "+b.primary.Name+" fails before those issues are fixed, restart that server",
			"no node could take over from %s within seconds: %s", b.primary.Name, strings.Join(not, "; "))
	}
}

// survivalIssue reports that no failover would be possible after the loss of the primary's host. It adds nothing if
// something else is wrong too, so that one fault raises only one alarm.
func (b *statusBuilder) survivalIssue() {
	f, doubt := b.afterHostLoss, b.firstDoubt()
	otherFault := doubt != nil && doubt.Name != api.ClaimFailover && doubt.Name != api.ClaimBackups
	if otherFault || !b.Quorum || b.external != nil || len(f.Next) == 0 || f.After > maxPromotionTime {
		return
	}
	severity, no := api.Info, f.NoAcker // a cluster that is always this small only gets a note
	for _, o := range []raftfsm.Obstacle{f.NoAcker, f.NoCopy, f.NotClosed, f.NoQuorum} {
		if o.Why != "" && !o.Chosen {
			severity, no = api.Warning, o
		}
	}
	if no.Why != "" {
		b.issue(severity, coded.CodeNoFailover, "", no.Advice, "the cluster would not survive the loss of the host of %s: %s", b.primary.Name, no.Why)
	}
}
