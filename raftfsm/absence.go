// This file decides whether the cluster can do without a member now.

package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ha/internal/coded"
)

// Absence is a way in which a member goes out of service.
type Absence int

// The absences. After all but ForStop and ForShutdown, the member leaves the ack set before anything is done to it.
const (
	// ForStop is a stop or restart of mysqld, or of its container. A primary is assumed to switch over first.
	ForStop Absence = iota
	ForMaintenance
	ForRebuild
	ForRemoval
	// ForShutdown is a stop of both the agent and mysqld.
	ForShutdown
)

// CanDoWithout decides whether a member can go out of service now. The zero Refusal means yes. If WaitFor is set,
// the answer is expected to become yes by itself. Any other Refusal means no. Whether the member's data may be
// discarded is a question for [Fitness].
func CanDoWithout(s *State, v *View, id NodeID, absence Absence) Refusal {
	d := newJudge(s, v)
	m, _ := s.Member(id)
	switch absence {
	case ForMaintenance:
		return d.checkMaintenance(m)
	case ForRebuild:
		return d.checkLeavesAckSet(m, s.K, m.Name+" is needed: without it, too few replicas would acknowledge commits")
	case ForShutdown:
		return d.checkShutdown(m)
	case ForRemoval:
		return d.checkRemoval(m)
	}
	return d.checkStop(m)
}

func needed(format string, args ...any) Refusal {
	return Refusal{Code: coded.CodeNeeded, Text: fmt.Sprintf(format, args...)}
}

func (d *judge) checkStop(m Member) Refusal {
	p, n, wanted := d.v.Node(d.s.Primary), d.v.Node(m.ID), d.s.KPolicy()
	if wanted == 0 || d.s.External != nil || !d.running(p) || p.Report.SuperReadOnly {
		return Refusal{} // no commit waits for anyone
	}
	// A member of the ack set is needed even if it has not connected to the primary yet, as after a switchover.
	acknowledges := d.s.IsAcker(m.ID) || d.readySpare(m.ID)
	alreadyStopped := n.Live(d.s) && n.Report.Mysqld != MysqldRunning
	if m.ID != d.s.Primary && (!acknowledges || alreadyStopped) {
		return Refusal{}
	}
	left, waitFor := d.ackersWithout(m.ID)
	var no Refusal
	switch {
	case left >= wanted:
		return Refusal{}
	case d.s.Policy.Availability == Strict:
		no = needed("too few replicas acknowledge commits while %s is down: writes wait until it is back", m.Name)
	case left == 0:
		no = needed("no replica acknowledges commits while %s is down: "+
			"writes pause briefly and are then asynchronous, so a failure of the primary could lose rows", m.Name)
	default:
		no = needed("only %d of the %d required replicas acknowledge commits while %s is down", left, wanted, m.Name)
	}
	no.WaitFor = waitFor
	return no
}

func (d *judge) checkMaintenance(m Member) Refusal {
	acks := acksWith(d.s, func(o Member) bool { return o.Maintained() || o.ID == m.ID })
	switch {
	case m.Witness:
		return m.refusal(coded.CodeNoData, "is a witness and has no mysqld")
	case !slices.ContainsFunc(d.s.DataMembers(), func(o Member) bool { return o.ID != m.ID && !o.Maintained() && !o.Leaving }):
		return needed("%s is the last node with a mysqld that is not under maintenance", m.Name)
	case m.ID == d.s.Primary:
		return m.refusal(coded.CodeIsPrimary, "is the primary")
	case d.s.Rebuilding(m.ID) || d.s.RebuildRequested(m.ID):
		return m.refusal(coded.CodeRebuilding, "is being rebuilt")
	case d.s.Policy.Availability == Strict && d.s.KPolicy() > 0 && acks == 0:
		return needed("no replica would acknowledge commits without %s, and availability is strict; "+
			"to accept that, run `ha config set availability=available`", m.Name)
	}
	no := d.checkLeavesAckSet(m, min(d.s.K, acks), "commits need acknowledgements from "+m.Name)
	if no.Code != "" { // a maintenance can be recorded in advance, and begins whenever the member is replaced
		no.WaitFor = cmp.Or(no.WaitFor, "another replica")
	}
	return no
}

func (d *judge) checkRemoval(m Member) Refusal {
	switch {
	case len(d.s.DataMembers()) == 1 && !m.Witness:
		return needed("%s is the last node with a mysqld", m.Name)
	case m.ID == d.s.Primary:
		return m.refusal(coded.CodeIsPrimary, "is the primary")
	}
	if no := d.checkQuorumWithout(m); no.Code != "" {
		return no
	}
	acks := acksWith(d.s, func(o Member) bool { return o.Maintained() && o.ID != d.s.Primary || o.ID == m.ID })
	return d.checkLeavesAckSet(m, min(d.s.K, acks), "commits need acknowledgements from "+m.Name+": no other replica can acknowledge now")
}

// checkQuorumWithout requires that a majority of the other voters answers. Otherwise Raft cannot remove m.
func (d *judge) checkQuorumWithout(m Member) Refusal {
	var voters []NodeID
	for _, r := range d.v.Servers {
		if _, member := d.s.Member(r.ID); !member {
			return Refusal{Code: coded.CodeInProgress, Text: "another node is being removed from the Raft group"}
		}
		if r.Voter && r.ID != m.ID {
			voters = append(voters, r.ID)
		}
	}
	up := d.votesWithout(m.ID).Left
	if 2*up > len(voters) {
		return Refusal{}
	}
	return needed("without %s only %d of the remaining %d voting agents (%s) would answer: the cluster would lose its quorum; "+
		"start the unreachable agents, or remove them first",
		m.Name, up, len(voters), strings.Join(d.s.Names(voters), ", "))
}

// checkLeavesAckSet refuses with the given text if m is in the ack set, and fewer than wanted others can acknowledge.
func (d *judge) checkLeavesAckSet(m Member, wanted int, text string) Refusal {
	left, waitFor := d.ackersWithout(m.ID)
	if !d.s.IsAcker(m.ID) || left >= wanted {
		return Refusal{}
	}
	return Refusal{Code: coded.CodeNeeded, Text: text, WaitFor: waitFor}
}

// ackersWithout counts the members that will acknowledge commits when id, and all that are already on their way
// out, have gone. waitFor names a member that may soon add to that number.
func (d *judge) ackersWithout(id NodeID) (left int, waitFor string) {
	for _, m := range d.s.LogMembers() {
		switch n := d.v.Node(m.ID); {
		case m.ID == id:
		case d.stopping(m.ID): // its report is of no use, because a mysqld that is shutting down may appear hung
			waitFor = m.Name
		case m.barredFromAcks() || d.s.RebuildRequested(m.ID):
		case !n.Live(d.s) && Acknowledges(d.s, d.v, m.ID): // the primary goes on listing a host that is lost
			waitFor = m.Name
		case Protects(d.s, d.v, m.ID):
			left++
		case Returning(d.s, d.v, m.ID):
			waitFor = m.Name
		}
	}
	if id == d.s.Primary || d.stopping(d.s.Primary) {
		left-- // one of them becomes the primary
	}
	return max(left, 0), waitFor
}

// stopping reports whether a member's agent is stopping its mysqld, or has announced that it will.
func (d *facts) stopping(id NodeID) bool {
	n := d.v.Node(id)
	return n.StopAnnounced || n.Live(d.s) && n.Report.Stopping
}

// readySpare reports whether a member is a spare that replicates, and so can replace an acker at once.
func (d *judge) readySpare(id NodeID) bool {
	n := d.v.Node(id)
	return d.running(n) && Spare(d.s, d.v, id) && d.replicatesFromPrimary(n)
}

// Protects reports whether a member acknowledges commits, or is a spare that would when it is needed.
func Protects(s *State, v *View, id NodeID) bool {
	return Acknowledges(s, v, id) || newJudge(s, v).readySpare(id)
}

// Returning reports whether a member that does not acknowledge is expected to do so without an operator's help.
func Returning(s *State, v *View, id NodeID) bool {
	n := v.Node(id)
	r := n.Report
	if !n.Live(s) {
		return false
	}
	if r.applierFailed() || HasProblem(r, coded.CodeKeptDown) {
		return false
	}
	no := Fitness(s, v, id, UseAck)
	return no.Code == "" || no.Code == coded.CodeSilent && r.Mysqld != MysqldHung
}

// AwaitsSpare reports whether a member whose stop has been decided should go on for a moment, because commits would
// wait without it and another member is about to acknowledge them.
func AwaitsSpare(s *State, v *View, id NodeID) bool {
	d := newJudge(s, v)
	staying, coming := 0, false
	for _, m := range s.LogMembers() {
		switch {
		case m.ID == id || d.stopping(m.ID):
		case Acknowledges(s, v, m.ID):
			staying++
		case d.readySpare(m.ID) || s.IsAcker(m.ID) && Returning(s, v, m.ID):
			coming = true
		}
	}
	return coming && staying < s.K && Acknowledges(s, v, id) && !d.stopping(s.Primary) && !v.Node(s.Primary).Report.SuperReadOnly
}
