package explain

import (
	"slices"

	"ha/internal/coded"
	"ha/raftfsm"
)

// Change describes how the primary of an epoch was chosen.
type Change struct {
	Epoch   uint64 `json:"epoch"`             // the new epoch
	Primary string `json:"primary,omitempty"` // empty if no node was promoted yet
	Before  string `json:"before,omitempty"`  // the previous primary; empty if none or unknown
	Why     string `json:"why,omitempty"`     // why the previous epoch was closed
	SeenBy  string `json:"seen_by,omitempty"` // who detected the failure, as text
	Asked   bool   `json:"asked,omitempty"`   // an operator requested the change
	// Pending is true while the change is in progress.
	Pending bool  `json:"pending,omitempty"`
	Settled int64 `json:"settled,omitempty"` // when the primary became writable, in Unix milliseconds; 0 if not yet or unknown
	// OutageMS is how long no server accepted writes; 0 if unknown.
	OutageMS int64 `json:"outage_ms,omitempty"`
	Loss     bool  `json:"loss,omitempty"` // acknowledged rows may have been lost
	// Ackers is the ack set of the previous epoch. Need is how many ackers had to report their position for a
	// failover without the previous primary.
	Ackers []string `json:"ackers,omitempty"`
	Need   int      `json:"need,omitempty"`
	// Seen holds the nodes' positions as the coordinator saw them, and Chosen says why it chose Primary. Older
	// agents record neither.
	Seen   *Seen           `json:"seen,omitempty"`
	Chosen string          `json:"chosen,omitempty"`
	Events []raftfsm.Event `json:"events"`
}

// lastEpoch returns the epoch that the latest change of primary started, or is about to start.
func lastEpoch(s *raftfsm.State) uint64 {
	if s.Phase == raftfsm.PhaseRevoke {
		return s.Epoch + 1
	}
	return s.Epoch
}

// changeTo describes how an epoch began, as far as the state still records it.
func changeTo(s *raftfsm.State, epoch uint64) (*Change, error) {
	c := &Change{Epoch: epoch, Events: changeEvents(s.Events, epoch)}
	known := len(c.Events) > 0
	var cause raftfsm.Cause
	var target string // the requested primary, if the change was a switchover
	for _, r := range s.History {
		switch r.Epoch {
		case epoch:
			known, c.Primary = true, s.Name(r.Primary)
		case epoch - 1:
			c.Before = s.Name(r.Primary)
			c.Why = r.Why
			c.Loss = r.Lossy
			r = r.Decoded()
			cause, target = r.Cause, r.Target
		}
	}
	switch {
	case epoch == 0 || epoch > lastEpoch(s):
		return nil, coded.Usage("epoch %d does not exist yet", epoch).WithHint("The latest epoch is %d; `ha events` lists the epochs.", lastEpoch(s))
	case !known:
		return nil, coded.Failed("there is no record of how epoch %d began", epoch).WithHint("The last 300 events are kept: `ha events -n 300`.")
	}
	for _, e := range c.Events {
		switch e = e.Decoded(); {
		case e.Kind == raftfsm.CmdRevoke && e.Reason != "":
			c.Why = e.Reason
			cause = e.Cause
			target = e.Name
		case e.Kind == raftfsm.CmdPromote:
			c.Primary, c.Loss = e.Name, e.Loss
		case e.Kind == raftfsm.CmdSettle:
			c.Primary = e.Name
			c.Settled = e.At
			c.OutageMS = e.Outage
		}
	}
	c.setPrevious(s.Events)
	c.SeenBy, c.Asked = seenBy(cause, c.Before), cause == raftfsm.CauseSwitchover || cause == raftfsm.CauseFailover
	c.Pending = epoch == lastEpoch(s) && s.Phase != raftfsm.PhaseSettled
	for _, seen := range decodeRecord(s.SharedRecord(Page).Text) {
		if seen.Epoch == epoch {
			c.Seen = &seen
		}
	}
	switch {
	case target != "" && target == c.Primary:
		c.Chosen = "it was the requested target"
	case c.Seen != nil:
		c.Chosen = c.Seen.choiceReason(c.Primary, c.Loss)
	}
	return c, nil
}

// changeEvents returns the events of the change of primary that began an epoch. They start with the operator's
// request or the detection of the failure, and end when the new primary accepted writes or was abandoned.
func changeEvents(events []raftfsm.Event, epoch uint64) []raftfsm.Event {
	from := -1
	for i, e := range events {
		if e.Kind == raftfsm.CmdRevoke && e.Epoch+1 == epoch {
			from = i // use the last match, because an earlier switchover may have been abandoned
		}
	}
	if from < 0 {
		return []raftfsm.Event{}
	}
	to := len(events)
	for i, e := range events[from+1:] {
		if e.Kind == raftfsm.CmdSettle {
			to = from + i + 2
			break
		}
		if e.Kind == raftfsm.CmdRevoke || e.Kind == raftfsm.CmdResume {
			to = from + i + 1
			break
		}
	}
	for i := from - 1; i >= 0; i-- {
		e := events[i]
		if e.Kind == raftfsm.CmdRequest && !e.EndsRequest() {
			from = i
		}
		if e.Kind == raftfsm.CmdRequest || e.Kind == raftfsm.CmdResume || e.Kind == raftfsm.CmdSettle || e.Kind == raftfsm.CmdRevoke {
			break
		}
	}
	return slices.Clone(events[from:to])
}

// setPrevious sets the previous primary and ack set from the events before the change of primary began.
func (c *Change) setPrevious(events []raftfsm.Event) {
	closing := slices.IndexFunc(c.Events, func(e raftfsm.Event) bool { return e.Kind == raftfsm.CmdRevoke })
	if closing < 0 {
		return
	}
	for _, e := range events {
		if e.Index >= c.Events[closing].Index {
			return
		}
		if e = e.Decoded(); e.Kind == raftfsm.CmdPromote || e.Kind == raftfsm.CmdSettle {
			c.Before = e.Name
		}
		if a := e.Acks; a != nil {
			c.Ackers, c.Need = a.Names, 0
			if a.K > 0 {
				c.Need = len(a.Names) - a.K + 1
			}
		}
	}
}

// seenBy returns who detected the primary's failure.
func seenBy(cause raftfsm.Cause, primary string) string {
	switch cause {
	case raftfsm.CauseCrash, raftfsm.CauseAnswered, raftfsm.CauseDisk, raftfsm.CauseFenced:
		return "the agent of " + primary
	case raftfsm.CauseUnreachable:
		return "the coordinator and the replicas"
	case raftfsm.CauseAgentLost:
		return "the coordinator"
	}
	return ""
}
