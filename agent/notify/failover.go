package notify

import (
	"cmp"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/raftfsm"
)

// queueChanges queues a message for each new failover or switchover, except those that are over an hour old.
func (b *Outbox) queueChanges(now time.Time, s *raftfsm.State, from api.Severity) {
	if last := s.LastEvent(); b.By == "" || b.Event > last { // the first call, or a different event history
		b.Event = last
		return
	}
	for i, e := range s.Events {
		if e.Index <= b.Event || e.Kind != raftfsm.CmdSettle {
			continue
		}
		if m, ok := changeMessage(s, i); ok && rank(m.Severity) >= rank(from) && now.Sub(m.Since) < quietPeriod {
			if !b.allows(now) {
				return
			}
			b.add(now, m)
		}
		b.Event = e.Index
	}
}

// changeMessage returns the notification for s.Events[at], if that event completed a change of primary.
func changeMessage(s *raftfsm.State, at int) (Message, bool) {
	e := &s.Events[at]
	if e.Kind != raftfsm.CmdSettle || e.Epoch < 2 {
		return Message{}, false
	}
	h := eventsBefore(s, at)
	if h.closed == nil {
		return Message{}, false
	}
	m := Message{Event: Failover, Code: coded.CodeFailover, Severity: api.Warning, Former: h.former, Outage: e.Outage, Since: time.UnixMilli(e.At).UTC()}
	if h.asked {
		m.Event = Switchover
		m.Code = coded.CodeSwitchover
		m.Severity = api.Info
	}
	m.Primary = e.Decoded().Name
	m.Node, m.Next = m.Primary, codes.Do(m.Code, m.Primary)
	switch m.Former {
	case m.Primary:
		m.What = m.Primary + " is the primary again"
	case "":
		m.What = m.Primary + " is the primary"
	default:
		m.What = m.Primary + " is the primary, replacing " + m.Former
	}
	if e.Outage > 0 {
		m.What += "; writes were unavailable for " + durationText(time.Duration(e.Outage)*time.Millisecond)
	}
	if why := h.closed.Decoded().Reason; why != "" {
		m.What += "; " + why
	}
	if h.loss != "" {
		m.Severity, m.What = api.Critical, m.What+"; "+h.loss
	}
	return m, true
}

// history is the sequence of events that led to a promotion.
type history struct {
	closed *raftfsm.Event // the event that revoked the old primary
	asked  bool           // an operator requested a switchover
	former string
	loss   string
}

func eventsBefore(s *raftfsm.State, at int) (h history) {
	over := false // true once the loop reaches the end of an earlier request, which is unrelated to this promotion
	for i := at - 1; i >= 0; i-- {
		switch o := &s.Events[i]; {
		case o.Kind == raftfsm.CmdSettle:
			h.former = o.Decoded().Name
			return h
		case o.Kind == raftfsm.CmdRevoke:
			h.closed = o
		case o.Kind == raftfsm.CmdPromote:
			h.loss = cmp.Or(h.loss, o.LossText())
		case o.EndsRequest():
			over = true
		case h.closed != nil && !over:
			h.asked = h.asked || o.IsRequest(s, raftfsm.RequestSwitchover, "")
		}
	}
	return h
}
