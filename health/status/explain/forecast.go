package explain

import (
	"slices"
	"time"

	"ha/api"
	"ha/health/status"
	"ha/raftfsm"
)

// Forecast is what would happen if the primary failed now.
type Forecast struct {
	Primary string `json:"primary"` // empty if no server accepts writes
	// Elsewhere is true if an external source accepts the writes.
	Elsewhere bool `json:"elsewhere,omitempty"`
	// Doing describes what the coordinator is currently doing or waiting for.
	Doing string `json:"doing,omitempty"`
	// Mysqld predicts the outcome if the primary's mysqld fails. Host predicts the outcome if its whole host fails.
	Mysqld Outlook `json:"mysqld_dies"`
	Host   Outlook `json:"host_dies"`
	// Zones predicts the outcome if all hosts of a zone fail.
	Zones []api.ZoneOutlook `json:"zones,omitempty"`
	// HangWait is how many seconds remain of the cool_down period after the primary's promotion. A failover for a
	// hung mysqld waits until that period ends.
	HangWait float64     `json:"hang_wait_seconds,omitempty"`
	Nodes    []Candidate `json:"nodes"`
	// Issues are the reasons why no server accepts writes.
	Issues []api.Issue `json:"issues,omitempty"`
}

// Outlook describes which node would take over, or why none would.
type Outlook = api.Outlook

// Candidate is a node with a mysqld that is not the primary.
type Candidate struct {
	Name  string   `json:"name"`
	After *float64 `json:"after_seconds"` // time to promote; null if impossible, with the reason in Not
	Not   string   `json:"not,omitempty"`
}

func forecastOf(s *raftfsm.State, st api.Status, now time.Time) Forecast {
	a := Forecast{Primary: st.Primary, Doing: st.Doing, Nodes: []Candidate{}}
	for _, n := range st.Nodes {
		if n.TakeoverSeconds == nil && n.TakeoverNot == "" {
			continue // the primary, or a witness
		}
		a.Nodes = append(a.Nodes, Candidate{Name: n.Name, After: n.TakeoverSeconds, Not: n.TakeoverNot})
	}
	verdict := status.Complete(s, st).Verdict
	if verdict.MysqldDies == nil || verdict.HostDies == nil {
		a.Primary, a.Elsewhere = "", verdict.Writes == api.WritesElsewhere
		for _, i := range st.Issues {
			if i.Severity == api.Critical {
				a.Issues = append(a.Issues, i)
			}
		}
		return a
	}
	a.Mysqld, a.Host, a.Zones = *verdict.MysqldDies, *verdict.HostDies, verdict.Zones
	if promoted := promotedAt(s); len(s.History) > 1 && !promoted.IsZero() {
		since := max(0, now.Sub(promoted)) // promoted comes from another host's clock
		a.HangWait = max(0, s.Policy.CoolDown-since).Seconds()
	}
	return a
}

// promotedAt returns when the current primary took over, or the zero time if unknown.
func promotedAt(s *raftfsm.State) time.Time {
	for _, e := range slices.Backward(s.Events) {
		if e.Kind == raftfsm.CmdSettle && e.Epoch == s.Epoch && e.At != 0 {
			return time.UnixMilli(e.At)
		}
	}
	return time.Time{}
}
