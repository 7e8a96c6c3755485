// This file decides which issues are only signs of work that is planned or is making progress.

package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/raftfsm"
)

// reconnectLimit is how long the replicas may take to follow the new primary after a switchover.
const reconnectLimit = 30 * time.Second

// firstReportLimit is how long a new member may take to send its first report.
const firstReportLimit = 10 * time.Second

// removalLimit is how long `ha remove --gone` may take.
const removalLimit = 30 * time.Second

// bootstrapLimit is how long a new agent may take to form or find its cluster.
const bootstrapLimit = time.Minute

// work is something that a node is going through.
type work struct {
	text     string   // follows the node's name
	explains []string // the warnings that the work normally causes
}

var (
	restarting = work{"is restarting as requested", []string{coded.CodeMysqldDown, coded.CodeStopped, coded.CodeLeftFirst, coded.CodeNotReplicating}}
	restarted  = work{"was restarted as requested", []string{coded.CodeStopped, coded.CodeLeftFirst, coded.CodeNotReplicating, coded.CodeLag}}
	rebuilding = work{"", []string{coded.CodeStopped, coded.CodeLeftFirst}} // HA-REBUILD describes it
	rebuilt    = work{"was rebuilt", restarted.explains}
	joining    = work{"is joining the cluster", []string{coded.CodeNotReplicating, coded.CodeLag}}
	removing   = work{"does not answer", []string{coded.CodeNodeDown, coded.CodeAgentDown}} // HA-LEAVING describes it
	switching  = work{"is reconnecting after a switchover", []string{coded.CodeNotReplicating}}
)

// workOf returns what a node is going through. Work that has failed or has taken too long does not count.
func (b *statusBuilder) workOf(name string) work {
	s := &b.State
	m, ok := s.MemberByName(name)
	if ok && b.Reports[m.ID].Report == nil && b.isJoining(name, firstReportLimit) {
		return joining
	}
	if b.isGone(m) {
		return removing
	}
	if !ok || !b.up(m.ID) {
		return work{}
	}
	switch r := b.Reports[m.ID].Report; {
	case r.DecodedStartError() != nil:
	case r.Restart == raftfsm.Restarting:
		return restarting
	case s.Rebuilding(m.ID):
		return rebuilding
	case r.Restart == raftfsm.Restarted:
		return restarted
	case slices.ContainsFunc(s.RebuildResults, func(r raftfsm.RebuildResult) bool {
		return r.Recipient == m.ID && r.OK && b.within(raftfsm.ProgressLimit, r.At)
	}):
		return rebuilt
	case b.isJoining(name, raftfsm.ProgressLimit):
		return joining
	case b.justSwitchedOver():
		return switching
	}
	return work{}
}

// within reports whether a time in Unix milliseconds is recent. It may come from another host's clock.
func (b *statusBuilder) within(limit time.Duration, at int64) bool {
	return b.Now.Sub(time.UnixMilli(at)).Abs() < limit
}

// isJoining reports whether a node has recently become a member, and has been neither an acker nor the primary yet.
func (b *statusBuilder) isJoining(name string, limit time.Duration) bool {
	m, _ := b.State.MemberByName(name)
	for _, e := range slices.Backward(b.State.Events) {
		switch e = e.Decoded(); {
		case m.Leaving, !b.within(limit, e.At), e.Acks != nil && slices.Contains(e.Acks.Names, name), e.Kind == raftfsm.CmdSettle && e.Name == name:
			return false
		case e.Kind == raftfsm.CmdMember && e.Name == name, e.Kind == raftfsm.CmdBootstrap && m.ID == b.State.Founder:
			return true
		}
	}
	return false
}

// isGone reports whether a member's removal has just begun, and its host was silent even before.
func (b *statusBuilder) isGone(m raftfsm.Member) bool {
	if !m.Leaving || !b.Quorum || b.up(m.ID) || b.mysqldSeenByOthers(m) {
		return false
	}
	for _, e := range slices.Backward(b.State.Events) {
		if seen := b.Reports[m.ID]; e.Kind == raftfsm.CmdMember && e.Node == m.ID {
			return b.within(removalLimit, e.At) && (seen.Report == nil || b.within(seen.Age, e.At))
		}
	}
	return false
}

// takesFirstBackup reports whether a node does the backups of a cluster that was just restored, and has not failed.
func (b *statusBuilder) takesFirstBackup(name string) bool {
	m, _ := b.State.MemberByName(name)
	h, r := b.State.Line().Current(), b.Reports[m.ID].Report
	if h.Cause != history.Restore || !b.within(raftfsm.ProgressLimit, h.Began.UnixMilli()) || !b.up(m.ID) || r.Backups == nil {
		return false
	}
	return len(r.Backups.Schedules) > 0 && !r.Backups.Late && !archiveStuck(r) && !raftfsm.HasProblem(r, coded.CodeBackupFailed)
}

func (b *statusBuilder) justSwitchedOver() bool {
	for _, e := range slices.Backward(b.State.Events) {
		if e.Kind == raftfsm.CmdRevoke {
			return e.Cause == raftfsm.CauseSwitchover && b.within(reconnectLimit, e.At)
		}
	}
	return false
}

// isExpected reports whether an issue needs no attention. It relies on reviewAdvice, which withdraws the advice to
// wait when something stalls.
func (b *statusBuilder) isExpected(i api.Issue) bool {
	s, wait := &b.State, b.waiting[i]
	switch {
	case !b.Quorum:
		return i.Code == coded.CodeNoQuorum && s.Cluster == "" && len(b.Raft) == 0 && !b.Started.IsZero() && b.Now.Sub(b.Started) < bootstrapLimit
	case i.Code == coded.CodeNoPrimary: // only before the first primary, when there are no clients yet
		first := s.Epoch == 0 || s.Epoch == 1 && s.Phase == raftfsm.PhasePromote
		return wait && first && s.FormerExternal == nil && b.workOf(b.name(s.Founder)).text == joining.text
	case i.Severity == api.Critical:
		return false
	case i.Severity == api.Info:
		return wait || i.Code == coded.CodeRolling
	case i.Code == coded.CodeNodeDown && b.workOf(i.Node).text == joining.text:
		return true
	case i.Code == coded.CodeBackupOld, i.Code == coded.CodeRecoveryPoint:
		return b.takesFirstBackup(i.Node)
	case i.Code == coded.CodeChanging:
		return wait && (s.Epoch == 1 && s.Phase == raftfsm.PhasePromote || b.justSwitchedOver())
	case i.Code == coded.CodeNoSuccessor:
		return !slices.ContainsFunc(s.DataMembers(), func(m raftfsm.Member) bool { return b.isSuccessor(m) && !b.isReturning(m.Name) })
	}
	// A lagging replica still applies transactions. Otherwise it would have HA-STANDS.
	return (wait || i.Code == coded.CodeLag) && slices.Contains(b.workOf(i.Node).explains, i.Code)
}

// isReturning reports whether a node has issues because of some work, and no warning for another reason.
func (b *statusBuilder) isReturning(name string) bool {
	own := slices.DeleteFunc(slices.Clone(b.st.Issues), func(i api.Issue) bool { return i.Node != name })
	return len(own) > 0 && b.workOf(name).explains != nil && b.workOf(name).text != removing.text &&
		!slices.ContainsFunc(own, func(i api.Issue) bool { return i.Severity != api.Info && !b.isExpected(i) })
}

// progress summarizes the expected issues in one entry for the cluster, and one for each node.
func (b *statusBuilder) progress() (out []api.Progress) {
	expected := map[string][]api.Issue{}
	for _, i := range b.st.Issues {
		// Readers identify an issue by its code and node, so all issues that share them must be expected.
		if !slices.ContainsFunc(b.st.Issues, func(o api.Issue) bool { return o.Code == i.Code && o.Node == i.Node && !b.isExpected(o) }) {
			expected[i.Node] = append(expected[i.Node], i)
		}
	}
	for node, issues := range expected {
		p := api.Progress{Node: node}
		var parts []string
		if w := b.workOf(node); w.text != "" {
			parts = append(parts, node+" "+w.text)
		}
		for _, i := range issues {
			p.Codes = append(p.Codes, i.Code)
			if !b.isMinorSign(i) {
				parts = append(parts, i.Text)
			}
		}
		p.Text = cmp.Or(strings.Join(parts, "; "), issues[0].Text)
		out = append(out, p)
	}
	slices.SortFunc(out, func(x, y api.Progress) int { return cmp.Compare(x.Node, y.Node) })
	return out
}

// isMinorSign reports whether an issue adds nothing to the description of a node's work.
func (b *statusBuilder) isMinorSign(i api.Issue) bool {
	switch i.Code {
	case coded.CodeStopped, coded.CodeLeftFirst, coded.CodeJoining, coded.CodeNodeDown, coded.CodeAgentDown, coded.CodeMysqldDown:
		return true
	case coded.CodeNotReplicating: // an error may have a cause other than the work
		m, _ := b.State.MemberByName(i.Node)
		r := b.Reports[m.ID].Report
		return r == nil || r.Replica == nil || r.Replica.IOError == ""
	}
	return false
}
