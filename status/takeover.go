package status

import (
	"fmt"
	"strings"
	"time"

	"ha/api"
	"ha/coded"
	"ha/raftfsm"
)

// soon is how long a takeover may take for a cluster that is called ok.
const soon = 10 * time.Second

// viewOf returns as much of a coordinator's view as reports alone give.
func viewOf(reports map[raftfsm.NodeID]Seen) *raftfsm.View {
	v := raftfsm.View{}
	for id, seen := range reports {
		v.Nodes = append(v.Nodes, raftfsm.NodeView{ID: id, Report: seen.Report, Age: seen.Age, Applying: seen.Applying})
	}
	return &v
}

// takeover says how soon the node could be the primary.
func (b *statusBuilder) takeover(n *api.NodeStatus, m raftfsm.Member) {
	if m.Witness || m.ID == b.State.Primary {
		return
	}
	after, no := raftfsm.TakeOver(&b.State, b.View, m.ID)
	if no.Code != "" {
		n.TakeoverNot = no.Text
		return
	}
	s := after.Seconds()
	n.TakeoverSeconds = &s
}

// successorIssue: a cluster of several is ok only if the next fault costs seconds.
// Where nobody is meant to take over there is nobody to miss.
func (b *statusBuilder) successorIssue() {
	if !b.serving || b.report == nil || b.outside != nil {
		return
	}
	var not []string
	for _, m := range b.State.DataMembers() {
		if m.ID == b.State.Primary || m.NoPromote || m.Leaving {
			continue
		}
		after, no := raftfsm.TakeOver(&b.State, b.View, m.ID)
		switch {
		case no.Code != "":
			not = append(not, m.Name+" "+no.Text)
		case after <= soon:
			return
		default:
			not = append(not, fmt.Sprintf("%s has to apply %s", m.Name, b.Reports[m.ID].Backlogged()))
		}
	}
	if len(not) == 0 {
		return
	}
	b.degraded = true
	b.issue(api.Warning, coded.CodeNoSuccessor, "", "see the replicas' issues; if "+b.primary.Name+" fails meanwhile, start it again",
		"nobody could take over from %s within seconds: %s", b.primary.Name, strings.Join(not, "; "))
}

// survivalIssue keeps a cluster from being ok if the loss of the primary's host would leave no
// quorum, or an epoch that cannot be closed. It is raised only where no other issue has degraded
// the cluster, so that one fault makes one alarm; the verdict names the consequence in any case.
func (b *statusBuilder) survivalIssue() {
	s := &b.State
	if b.degraded || !b.Quorum || !b.serving || b.outside != nil || s.Phase != raftfsm.PhaseSettled {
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
	f := b.forecast()
	var no api.Outlook
	if staying >= 3 && s.Policy.MaxVoters >= 3 {
		no = f.noQuorum()
	}
	if no.Not == "" && s.K > 0 {
		no = f.noClosing()
	}
	if no.Not == "" && b.report != nil && raftfsm.EnforcedAcks(b.report) < s.K {
		no = api.Outlook{Not: "its mysqld waits for fewer acknowledgements than are recorded", Do: "find out who changes the semi-sync variables on " + b.primary.Name}
	}
	if no.Not != "" {
		b.degraded = true
		b.issue(api.Warning, coded.CodeNoFailover, "", no.Do, "the cluster would not survive the loss of the host of %s: %s", b.primary.Name, no.Not)
	}
}
