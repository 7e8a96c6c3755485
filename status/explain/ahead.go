package explain

import (
	"slices"
	"time"

	"ha/api"
	"ha/raftfsm"
	"ha/status"
)

// Ahead is what would follow if the primary failed at this moment.
type Ahead struct {
	Primary string `json:"primary"` // empty: nobody takes writes
	// Elsewhere says that a server outside the cluster takes the writes.
	Elsewhere bool `json:"elsewhere,omitempty"`
	// Doing is what the coordinator does or waits for.
	Doing string `json:"doing,omitempty"`
	// Mysqld is what would follow if its mysqld died, Host if its whole host did.
	Mysqld Outlook `json:"mysqld_dies"`
	Host   Outlook `json:"host_dies"`
	// HangWait is for how many seconds a mysqld that hangs would be left alone, as it took over
	// only a moment ago (cool_down).
	HangWait float64     `json:"hang_wait_seconds,omitempty"`
	Nodes    []Candidate `json:"nodes"`
	// Issues are why nobody takes writes now.
	Issues []api.Issue `json:"issues,omitempty"`
}

// Outlook says who would take over, or why nobody would.
type Outlook = api.Outlook

// Candidate is a node with a mysqld that is not the primary.
type Candidate struct {
	Name  string   `json:"name"`
	After *float64 `json:"after_seconds"` // to become the primary; null: it could not, and Not says why
	Not   string   `json:"not,omitempty"`
}

func ahead(s *raftfsm.State, st api.Status, now time.Time) Ahead {
	a := Ahead{Primary: st.Primary, Doing: st.Doing, Nodes: []Candidate{}}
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
	a.Mysqld, a.Host = *verdict.MysqldDies, *verdict.HostDies
	if promoted := settled(s); len(s.History) > 1 && !promoted.IsZero() {
		since := max(0, now.Sub(promoted)) // by another host's clock
		a.HangWait = max(0, s.Policy.CoolDown-since).Seconds()
	}
	return a
}

// settled is when the present primary took over; zero: not known.
func settled(s *raftfsm.State) time.Time {
	for _, e := range slices.Backward(s.Events) {
		if e.Kind == raftfsm.CmdSettle && e.Epoch == s.Epoch && e.At != 0 {
			return time.UnixMilli(e.At)
		}
	}
	return time.Time{}
}
