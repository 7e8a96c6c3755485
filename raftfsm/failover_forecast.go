// This file predicts the failover after hosts that now work are lost. It gives the failover's own rules the answers that
// the remaining members would give.

package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// Obstacle is a reason why writes would not resume after a loss. The zero value is none.
type Obstacle struct {
	Why, Advice string
	// Chosen is true if the obstacle follows from how the cluster is set up, and not from a fault.
	Chosen bool
}

// Forecast is how a failover would end.
type Forecast struct {
	Votes Votes
	// A failover meets these obstacles in this order.
	NoQuorum, NotClosed, NoSuccessor, NoCopy, NoAcker Obstacle
	// Next names the members that it would most likely promote. The one that has received the most transactions wins.
	Next []string
	// After is how long the winner may need to apply its relay log, or 0 if that is less than a second.
	After time.Duration
	// LastResort names the unfit members that it would promote, if Next is empty.
	LastResort []string
}

// AfterLoss predicts the failover after the loss of the given hosts. Without any, only the primary's mysqld fails.
func AfterLoss(s *State, v *View, lost ...NodeID) Forecast {
	d := newDecider(s, v).failover
	f := Forecast{Votes: d.votesWithout(lost...), NoCopy: d.noCopy(lost), NoAcker: d.noAcker(lost)}
	f.NoQuorum = d.noQuorum(f.Votes)
	seals, failures := d.sealsWithout(lost)
	f.NotClosed = d.notClosed(seals, failures)
	f.Next, f.After = d.likelySuccessors(seals)
	if len(f.Next) == 0 {
		f.LastResort, f.NoSuccessor = d.noSuccessor(seals)
	}
	return f
}

func (d failoverPlanner) noQuorum(votes Votes) Obstacle {
	if votes.Majority() {
		return Obstacle{}
	}
	var cures []string
	for _, id := range votes.Silent {
		if m, isMember := d.s.Member(id); m.Leaving || !isMember {
			cures = append(cures, "let the removal of "+d.name(id)+" finish")
		} else {
			cures = append(cures, "start the agent on "+d.name(id))
		}
	}
	for _, id := range votes.FullDisk {
		cures = append(cures, "free up space for the Raft store of "+d.name(id))
	}
	staying := slices.DeleteFunc(slices.Clone(d.s.Members), func(m Member) bool { return m.Leaving })
	no := Obstacle{
		Why:    fmt.Sprintf("%d of %d voting agents would be left, and %d are needed", votes.Left, votes.Voters, votes.Voters/2+1),
		Chosen: len(staying) < 3 || d.s.Policy.MaxVoters < 3,
	}
	switch {
	case len(cures) > 0:
		no.Advice = strings.Join(cures, ", or ")
	case len(d.s.Members) < 3:
		no.Advice = "start a witness on one more host: ha setup --join ADDRESS --witness"
	case d.s.Policy.MaxVoters < 3:
		no.Advice = "ha config set max_voters=3"
	default:
		no.Advice = "check that all agents are running: they become voters when they have caught up"
	}
	return no
}

// sealsWithout returns the answers to the seal order that the remaining replicas and witnesses would give, and why
// ackers would give none.
func (d failoverPlanner) sealsWithout(lost []NodeID) (f []sealed, failures []string) {
	for _, m := range d.s.LogMembers() {
		if m.ID == d.s.Primary || slices.Contains(lost, m.ID) {
			continue
		}
		why := d.cannotSeal(m)
		switch {
		case why == "":
			f = append(f, sealed{m: m, a: reportedSeal(d.v.Node(m.ID).Report)})
		case d.s.IsAcker(m.ID):
			failures = append(failures, m.Name+" "+why)
		}
	}
	return f, failures
}

// reportedSeal returns the answer that a member would give to the seal order, by its report.
func reportedSeal(r *Report) *Answer {
	return &Answer{OK: true, Running: true, ServerUUID: r.ServerUUID, Executed: r.Executed, Received: r.Received, NoOps: r.NoOps}
}

// cannotSeal says why a failover could not rely on a member's final position, or returns "" if it could.
func (d failoverPlanner) cannotSeal(m Member) string {
	n := d.v.Node(m.ID)
	switch r := n.Report; {
	case !n.Live(d.s):
		return "does not answer"
	case d.s.HandsOff(m.ID):
		return "is under maintenance"
	case d.s.Rebuilding(m.ID):
		return "is being rebuilt"
	case HasProblem(r, coded.CodeKeptDown):
		return "has its mysqld stopped"
	case HasProblem(r, coded.CodeLogLost):
		return "has lost the stored copy of the transactions that it acknowledged"
	case r.Mysqld == MysqldRunning && d.lostData(m, reportedSeal(r)):
		return "has lost transactions, or its data were replaced"
	}
	return ""
}

func (d failoverPlanner) notClosed(f []sealed, failures []string) Obstacle {
	switch {
	case d.s.K == 0:
		return Obstacle{Why: "commits wait for no replica, so acknowledged rows could be lost", Chosen: true,
			Advice: "bring the replicas back; if `ha config show` shows acks=0: ha config set acks=half"}
	case d.fullyClosed(f):
		return Obstacle{}
	case d.closed(f):
		return Obstacle{Why: "the primary may have confirmed commits that no acker has received", Advice: "see the issues of " + d.name(d.s.Primary)}
	}
	ackers := slices.Sorted(slices.Values(d.s.Names(d.s.AckerIDs())))
	no := Obstacle{Advice: "bring the ackers back", Why: fmt.Sprintf("%d of the ackers (%s) must answer, but only %d did",
		Need(d.s.Ackers, d.s.K), strings.Join(ackers, ", "), sealedAckers(d.s, ids(f)))}
	if len(failures) > 0 {
		no.Advice += ": " + strings.Join(failures, "; ")
	}
	return no
}

// immediateTakeover is the time below which a takeover counts as immediate.
const immediateTakeover = time.Second

// successor is a candidate, with the time that it needs to apply its relay log.
type successor struct {
	sealed
	after time.Duration
}

// likelySuccessors returns the names of the candidates that nothing but their final positions would tell apart. The
// position counts before zone and priority, so the time is that of the slowest candidate that it could favor.
func (d failoverPlanner) likelySuccessors(f []sealed) (next []string, after time.Duration) {
	nothing := requirement{gtid.Set{}}
	var able []successor
	for _, c := range d.candidates(f, nothing, false) {
		if after, no := TimeToPromote(d.s, d.v, c.m.ID); no.Code == "" {
			able = append(able, successor{c, after})
		}
	}
	if len(able) == 0 {
		return nil, 0
	}
	// A failover waits for a backlog of up to drainTimeout. If all are longer, it takes the candidate that is ready first,
	// and the estimates are rough.
	quickest := slices.MinFunc(able, func(a, b successor) int { return cmp.Compare(a.after, b.after) }).after
	limit := drainTimeout
	if quickest > drainTimeout {
		limit = 2 * quickest
	}
	able = slices.DeleteFunc(able, func(c successor) bool { return c.after > limit })
	possible := firstOf(able, func(a, b successor) int { return d.compareCondition(a.sealed, b.sealed, nothing) })
	for _, c := range possible {
		if c.after >= immediateTakeover {
			after = max(after, c.after)
		}
	}
	if quickest > drainTimeout {
		after = quickest
	}
	zones := d.s.Policy.PrimaryZones
	preferred := firstOf(possible, func(a, b successor) int {
		return cmp.Or(cmp.Compare(zones.Rank(a.m.Zone), zones.Rank(b.m.Zone)), cmp.Compare(b.m.Priority, a.m.Priority))
	})
	for _, c := range preferred {
		next = append(next, c.m.Name)
	}
	slices.Sort(next)
	return next, after
}

// firstOf returns the successors that share the first place in an order. There must be at least one.
func firstOf(all []successor, order func(a, b successor) int) []successor {
	first := slices.MinFunc(all, order)
	return slices.DeleteFunc(slices.Clone(all), func(c successor) bool { return order(c, first) != 0 })
}

func (d failoverPlanner) noSuccessor(f []sealed) (lastResorts []string, no Obstacle) {
	for _, x := range f {
		refusal, g := d.defect(x.m.ID, UsePromote)
		if g == lastResort && d.fitness(x.m.ID, UsePromote) == refusal {
			lastResorts = append(lastResorts, x.m.Name)
		}
	}
	slices.Sort(lastResorts)
	no = Obstacle{Why: "no other node could take over", Advice: "see the reason listed for each node"}
	if len(lastResorts) > 0 {
		no.Why = "no other node is fit to take over"
	}
	return lastResorts, no
}

// noCopy returns an obstacle if a commit can get all its acknowledgements from members that are lost or cannot pass it on.
func (d failoverPlanner) noCopy(lost []NodeID) Obstacle {
	var stranding []string
	unusable, causes := 0, ""
	for _, id := range d.s.AckerIDs() {
		cause, strands := d.strandsCommits(id)
		if strands {
			stranding = append(stranding, d.name(id))
			causes += cause
		}
		if strands || slices.Contains(lost, id) {
			unusable++
		}
	}
	if d.s.K == 0 || unusable < d.s.K {
		return Obstacle{}
	}
	slices.Sort(stranding)
	holders := strings.Join(stranding, ", ")
	why := "the last acknowledged commits may be only on " + holders
	if causes != "" {
		return Obstacle{Why: why + causes, Advice: "remove that cause, or replace no_promote with follower, so that the replica does not acknowledge"}
	}
	return Obstacle{Why: why + ", whose data a failover cannot use",
		Advice: "see the issues of " + holders + ": such a replica leaves the ack set once enough healthy replicas acknowledge"}
}

// strandsCommits reports whether a failover could not use the commits that only this member has received: it cannot
// be promoted, and no other member may fetch from it. cause begins with "; ", and is set if no_promote is what prevents
// the promotion. An outdated member is ignored, because it is about to be rebuilt.
func (d failoverPlanner) strandsCommits(id NodeID) (cause string, strands bool) {
	switch m, _ := d.s.Member(id); {
	case m.Witness || d.s.Outdated(id):
	case d.grade(id, UsePromote) == unfit:
		return "", true
	case m.NoPromote:
		if defect := d.relayDefect(id); defect != "" {
			return "; " + m.Name + " has no_promote, and cannot pass commits on while " + defect, true
		}
	}
	return "", false
}

// noAcker returns an obstacle if the strict policy would block writes, because the new primary would have no acker.
func (d failoverPlanner) noAcker(lost []NodeID) Obstacle {
	left := 0
	for _, m := range d.s.Members {
		available := !m.Maintained() && !slices.Contains(lost, m.ID)
		if available && (d.s.IsAcker(m.ID) || d.readySpare(m.ID)) {
			left++
		}
	}
	if d.s.Policy.Availability != Strict || d.s.K == 0 || left > 1 {
		return Obstacle{}
	}
	cure := EndMaintenanceAdvice(d.s)
	return Obstacle{Why: "writes would wait, because no replica would be left to acknowledge commits and availability is strict",
		Advice: cmp.Or(cure, "add or repair a replica") + ", or run `ha config set availability=available`", Chosen: cure == ""}
}

// EndMaintenanceAdvice says how to end the maintenance of a replica that could then acknowledge commits, or returns "".
func EndMaintenanceAdvice(s *State) string {
	for _, m := range s.Members {
		if m.Maintained() && !m.Follower && !m.Leaving && m.ID != s.Primary {
			return "finish the work on " + m.Name + " and run `ha maintenance " + m.Name + " off`"
		}
	}
	return ""
}
