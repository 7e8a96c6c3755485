// This file decides whether clients can write, and predicts who takes over if mysqld or its host fails.

package status

import (
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// forecast computes the verdict of a status: whether clients can write, and what happens if the primary fails.
type forecast struct {
	s  *raftfsm.State
	v  *raftfsm.View
	st *api.Status
	// sealDelay is how much longer than usual the ackers need to stop receiving from a lost host.
	sealDelay time.Duration
}

func (f forecast) verdict() *api.Verdict {
	v := &api.Verdict{Blocked: f.find(func(i api.Issue) bool { return i.Code == coded.CodeCannotClose || i.Code == coded.CodeFailoverBlocked }) != nil}
	v.Writes, v.Cause = f.writes()
	if f.st.Primary == "" || f.st.Health == api.HealthNoPrimary {
		return v
	}
	mysqld, host := f.mysqldDies(), f.hostDies()
	v.MysqldDies, v.HostDies = &mysqld, &host
	v.Zones = f.zoneOutlooks()
	v.Summary = "if the host of " + f.st.Primary + " is lost, "
	switch {
	case len(host.LastResort) > 0:
		v.Summary += strings.Join(host.LastResort, " or ") + " takes over as a last resort: " + host.Not
	case host.Not != "":
		v.Summary += "no node takes over: " + host.Not
	default:
		v.Summary += strings.Join(host.Next, " or ") + " takes over within " + Span(host.After)
	}
	return v
}

// find returns a copy of the first issue that matches, or nil.
func (f forecast) find(match func(api.Issue) bool) *api.Issue {
	i := slices.IndexFunc(f.st.Issues, match)
	if i < 0 {
		return nil
	}
	found := f.st.Issues[i]
	return &found
}

// writes reports whether clients can write, and which issue prevents it.
func (f forecast) writes() (api.Writes, *api.Issue) {
	st := f.st
	switch {
	case st.Follows != nil:
		if closed := f.find(func(i api.Issue) bool { return i.Code == coded.CodeSourceClosed }); closed != nil {
			return api.WritesNo, closed
		}
		return api.WritesElsewhere, nil
	case st.Health == api.HealthNoQuorum:
		return f.writesWithoutQuorum(), nil
	case st.Health == api.HealthNoPrimary:
		return api.WritesNo, nil
	}
	for _, code := range []string{coded.CodeWritesWait, coded.CodeAcksShort} {
		if waits := f.find(func(i api.Issue) bool { return i.Code == code && i.Severity == api.Critical }); waits != nil {
			return api.WritesWait, waits
		}
	}
	if cause := f.find(func(i api.Issue) bool { return i.Node == st.Primary && stopsClients(i.Code) }); cause != nil {
		return api.WritesDoubtful, cause
	}
	for _, v := range st.VIPs {
		if v.Role == "primary" && v.Holder == "" {
			return api.WritesDoubtful, &api.Issue{Code: coded.CodeVIPNobody, Severity: api.Warning, Text: "no node holds the virtual IP " + v.Address}
		}
	}
	return api.WritesYes, nil
}

// writesWithoutQuorum returns whether clients can write when this agent reaches no majority. The unreachable
// agents may have formed a majority and chosen a primary of their own.
func (f forecast) writesWithoutQuorum() api.Writes {
	silent := false
	for _, n := range f.st.Nodes {
		switch {
		case n.Agent != "up":
			silent = true
		case n.Name != f.st.Primary:
		case n.Mysqld == raftfsm.MysqldRunning && !n.ReadOnly:
			return api.WritesEnding
		default:
			return api.WritesNo
		}
	}
	if silent && f.st.Cluster != "" {
		return api.WritesUnknown
	}
	return api.WritesNo
}

// mysqldDies predicts the failover after a crash of the primary's mysqld. The primary's agent is assumed to
// survive, so it can still read the final position from the binary log.
func (f forecast) mysqldDies() api.Outlook {
	if no := f.noFailover(); no.Not != "" {
		return no
	}
	next := successors(raftfsm.AfterLoss(f.s, f.v))
	return api.Outlook{Next: next.Next, After: next.After, Restart: f.s.K == 0 || len(next.Next) == 0}
}

// hostDies predicts the failover after the loss of the primary's host, which then can neither vote nor report
// its transactions.
func (f forecast) hostDies() api.Outlook {
	loss := raftfsm.AfterLoss(f.s, f.v, f.s.Primary)
	next := successors(loss)
	no := firstObstacle(f.noFailover(), f.noOtherData(), blocked(loss.NoQuorum), blocked(loss.NotClosed), next, blocked(loss.NoCopy), blocked(loss.NoAcker))
	if no.Not != "" {
		return no
	}
	next.After += (f.s.Policy.DeadAfter + f.sealDelay).Seconds()
	return next
}

// firstObstacle returns the first of the outlooks that gives a reason why writes would stop.
func firstObstacle(outlooks ...api.Outlook) api.Outlook {
	for _, o := range outlooks {
		if o.Not != "" {
			return o
		}
	}
	return api.Outlook{}
}

// noFailover returns the reason, if any, why no failover can start at all: there is no quorum, or failover is paused.
func (f forecast) noFailover() api.Outlook {
	switch {
	case f.st.Health == api.HealthNoQuorum:
		return api.Outlook{Not: "too few agents answer to form a quorum", Do: "start the unreachable agents"}
	case f.s.Policy.Paused:
		return api.Outlook{Not: "automatic failover is paused", Do: "ha resume"}
	}
	return api.Outlook{}
}

func (f forecast) noOtherData() api.Outlook {
	if len(f.s.DataMembers()) < 2 {
		return api.Outlook{Not: "there is no other node with data", Do: "start an agent with a mysqld on another host"}
	}
	return api.Outlook{}
}

func blocked(no raftfsm.Obstacle) api.Outlook { return api.Outlook{Not: no.Why, Do: no.Advice} }

// successors returns who would take over after a loss, or why no node could.
func successors(loss raftfsm.Forecast) api.Outlook {
	out := blocked(loss.NoSuccessor)
	out.Next, out.After, out.LastResort = loss.Next, loss.After.Seconds(), loss.LastResort
	return out
}
