// This file records and aborts an operator's request for a switchover or a failover.

package raftfsm

import (
	"slices"
	"time"
)

// RequestKind is an operation that an operator can request.
type RequestKind string

// The operations that an operator can request.
const (
	// RequestSwitchover makes another member the primary while the current primary is running. If it cannot be
	// prepared within its timeout, the current primary stays.
	RequestSwitchover RequestKind = "switchover"
	// RequestFailover promotes another member, whether or not the current primary responds.
	RequestFailover RequestKind = "failover"
)

// Request is a pending request of an operator.
type Request struct {
	Kind RequestKind `json:"kind"`
	// Target is the requested next primary. A failover may leave it empty to choose the best member other
	// than the current primary.
	Target NodeID `json:"target,omitempty"`
	// Chain lists the ackers that are pointed at Target before the switchover, so that they can acknowledge the new
	// primary's first commit immediately.
	Chain []NodeID `json:"chain,omitempty"`
	// EndBlockers kills the sessions that keep the primary from becoming read-only. If it is false, such a session
	// makes the switchover fail.
	EndBlockers bool `json:"end_blockers,omitempty"`
	// AllowLoss lets a failover promote the best member that responds, even if acknowledged rows may exist
	// only on other members.
	AllowLoss bool `json:"allow_loss,omitempty"`
	// Timeout limits the preparation of a switchover.
	Timeout time.Duration `json:"timeout,omitempty"`
	Index   uint64        `json:"index"` // the Raft index of the command that recorded the request
}

// Refusal says why a request is not carried out, and what to do about it. The zero value means that the
// request is allowed.
type Refusal struct {
	Code string `json:"code"`
	Text string `json:"text"`
	// Predicate is Text without the member's name at its start, such as "is a witness". It comes from [Fitness].
	Predicate string `json:"-"`
	// WaitFor names a member that is about to acknowledge commits, which ends the refusal. It comes from [CanDoWithout].
	WaitFor string `json:"-"`
}

func (s mutation) setRequest(index uint64, c Command) string {
	if c.Request == nil {
		if s.Request == nil {
			return "no request is pending"
		}
		if s.Phase != PhaseSettled {
			return "it is too late to abort the request"
		}
		s.Request = nil
		return ""
	}
	r := *c.Request
	m, ok := s.Member(r.Target)
	isDataMember := ok && !m.Witness
	settled := s.Phase == PhaseSettled && s.Intent == nil && s.Request == nil
	switch {
	case r.Kind != RequestSwitchover && r.Kind != RequestFailover:
		return "unknown request " + string(r.Kind)
	case r.Target == "" && r.Kind == RequestSwitchover, r.Target != "" && !isDataMember:
		return "the target is not a data member"
	case r.Target == s.Primary:
		return "the target is the primary"
	case s.Primary == "":
		return "the cluster has no primary yet"
	case r.Kind == RequestSwitchover && !settled, s.Request != nil && !r.AllowLoss:
		return "another operation is in progress"
	}
	r.Index = index
	s.Request = &r
	if len(r.Chain) > 0 && !slices.Contains(s.Targets, r.Target) {
		s.Targets = append(s.Targets, r.Target)
		slices.Sort(s.Targets)
	}
	return ""
}

// resume returns to normal operation after the primary declined to become read-only for a switchover. Nothing
// else has to be undone, because the primary and the ack set have not changed.
//
// No decision has used the answers to the seal orders, and a new epoch would interrupt clients for nothing.
func (s mutation) resume(index uint64, c Command) string {
	planned := s.Request != nil && (s.Request.Kind == RequestSwitchover || s.Request.Kind == RequestHandBack)
	if s.Phase != PhaseRevoke || c.Epoch != s.Epoch || !planned {
		return "there is no switchover to abort"
	}
	s.Phase = PhaseSettled
	s.PhaseIndex = index
	s.Why = ""
	s.Cause = ""
	s.Request = nil
	return ""
}
