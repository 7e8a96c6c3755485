package raftfsm

import (
	"fmt"
	"slices"
	"strings"
)

const maxEvents = 300

// Event is something that happened to the cluster, as shown by `ha events`.
type Event struct {
	Index uint64 `json:"index"` // the Raft index of the command that caused the event
	At    int64  `json:"at"`    // the coordinator's wall clock, in Unix milliseconds
	Epoch uint64 `json:"epoch"` // the epoch after the event
	Kind  Kind   `json:"kind"`
	Text  string `json:"text"`
	// Node is the member that the event is about: the requested primary, the new primary, or the member that
	// joined or was removed.
	Node NodeID `json:"node,omitempty" level:"2"`
	// Request is the kind of an operator's request, and Outcome says whether it was made or aborted.
	Request RequestKind `json:"request,omitempty" level:"2"`
	Outcome Outcome     `json:"outcome,omitempty" level:"2"`
	// Loss is true if acknowledged rows may have been lost.
	Loss bool `json:"loss,omitempty" level:"2"`
	// Outage is how many milliseconds the cluster accepted no writes before this primary was settled.
	Outage int64 `json:"outage_ms,omitempty" level:"2"`
	// Steps lists the stages of the outage and when each of them finished.
	Steps []Step `json:"steps,omitempty" level:"2"`

	// In events recorded below feature level 3, the following fields are empty. [Event.Decoded] fills them in
	// from the event's text.

	// Name is the name of the new primary, of the target of a switchover that closes an epoch, or of the
	// member that joined or was removed. It remains available after the member has left.
	Name string `json:"name,omitempty" level:"3"`
	// Cause says why an epoch was closed, as a code for programs. Reason says the same as a text for operators.
	Cause  Cause  `json:"cause,omitempty" level:"3"`
	Reason string `json:"reason,omitempty" level:"3"`
	// Acks is the ack set after a promotion or a change of that set.
	Acks *AckSet `json:"acks,omitempty" level:"3"`
}

// AckSet says that commits wait for K of the named members. It has no names if K is 0.
type AckSet struct {
	K     int      `json:"k"`
	Names []string `json:"names,omitempty"` // sorted
}

// Step is one stage of a change of primary.
type Step struct {
	What string `json:"what"`
	// After is how many milliseconds the outage had lasted when the step finished.
	After int64 `json:"after_ms"`
}

// Outcome says whether an event starts or aborts an operator's request. It is empty at feature level 1.
type Outcome string

// The outcomes. Success has no value here, because the event of the new primary shows it.
const (
	Asked   Outcome = "asked"
	GivenUp Outcome = "given_up"
)

// levelEventFields is the first feature level at which events have machine-readable fields besides their text.
const levelEventFields = 2

// recordEvent appends the event for a command, unless the command is of no interest to operators.
func (s *State) recordEvent(index uint64, before *State, c Command) {
	text := s.eventText(before, c)
	if text == "" {
		return
	}
	e := Event{Index: index, At: c.At, Epoch: s.Epoch, Kind: c.Kind, Text: text}
	if s.At(levelEventFields) {
		e.addLevel2Fields(s, c)
	}
	if s.At(levelTyped) {
		e.addLevel3Fields(s, before, c)
	}
	s.Events = append(s.Events, e)
	if n := len(s.Events) - maxEvents; n > 0 {
		s.Events = slices.Clone(s.Events[n:])
	}
}

// addLevel2Fields fills in the machine-readable fields that an event has from feature level 2 on.
func (e *Event) addLevel2Fields(s *State, c Command) {
	switch c.Kind {
	case CmdMember:
		e.Node = c.Member.ID
	case CmdRemoveMember, CmdMaintain:
		e.Node = c.Node
	case CmdPromote, CmdSettle:
		e.Node = s.Primary
		e.Loss = c.Lossy
		e.Outage = c.Outage
		e.Steps = c.Steps
	case CmdRequest:
		e.Outcome = GivenUp
		if c.Request != nil {
			e.Outcome, e.Request, e.Node = Asked, c.Request.Kind, c.Request.Target
		}
	case CmdResume:
		e.Outcome = GivenUp
	}
}

// addLevel3Fields fills in the machine-readable fields that an event has from feature level 3 on.
func (e *Event) addLevel3Fields(s, before *State, c Command) {
	switch c.Kind {
	case CmdMember:
		e.Name = c.Member.Name
	case CmdRemoveMember:
		e.Name = before.Name(c.Node)
	case CmdRevoke:
		e.Name = s.switchoverTarget()
		e.Cause = c.Cause
		e.Reason = c.Why
	case CmdPromote:
		e.Name, e.Acks = s.Name(s.Primary), s.ackSet()
	case CmdSettle:
		e.Name = s.Name(s.Primary)
	case CmdAcks:
		e.Acks = s.ackSet()
	}
}

// switchoverTarget returns the name of the next primary if a switchover is closing the epoch, and "" otherwise.
func (s *State) switchoverTarget() string {
	if s.Cause != CauseSwitchover || s.Request == nil || s.Request.Kind != RequestSwitchover {
		return ""
	}
	return s.Name(s.Request.Target)
}

func (s *State) ackSet() *AckSet {
	set := &AckSet{K: s.K}
	if s.K > 0 {
		set.Names = s.Names(s.AckerIDs())
	}
	return set
}

// IsRequest reports whether the event is an operator's request of that kind for target. If target is empty,
// a request for any member matches.
func (e Event) IsRequest(s *State, kind RequestKind, target NodeID) bool {
	e = e.Decoded()
	if e.Outcome != Asked || e.Request != kind {
		return false
	}
	byName := e.Node == "" && e.Name == s.Name(target)
	return target == "" || e.Node == target || byName
}

// EndsRequest reports whether the event aborts a request.
func (e Event) EndsRequest() bool { return e.Decoded().Outcome == GivenUp }

// LossText returns a warning if the event is a promotion that may have lost acknowledged rows, and "" otherwise.
func (e Event) LossText() string {
	if e.Kind == CmdPromote && e.Decoded().Loss {
		return textMayLose
	}
	return ""
}

// eventText returns the text of the event for a command, or "" if the command has no event. The texts are
// part of the replicated state: rewording one needs a new level.
func (s *State) eventText(before *State, c Command) string {
	because := ""
	if c.Why != "" {
		because = ": " + c.Why
	}
	if text := s.fixedEventText(before, c, because); text != "" {
		return text
	}
	switch c.Kind {
	case CmdBootstrap:
		return "cluster " + s.Cluster + " founded"
	case CmdMember:
		if old, _ := before.Member(c.Member.ID); c.Member.Leaving && !old.Leaving {
			return c.Member.Name + " is to leave"
		}
		return "" // a node has updated its own description
	case CmdMaintain:
		if c.Why == "" {
			return "the maintenance of " + s.Name(c.Node) + " has ended"
		}
		return s.Name(c.Node) + " is under maintenance: " + c.Why
	case CmdPolicy:
		return "policy: " + strings.Join(policyChanges(before.Policy, s.Policy), ", ")
	case CmdResume:
		return "switchover given up, " + s.Name(s.Primary) + " goes on" + because
	case CmdRebuild, CmdRebuildEnd, CmdRebuildRequest, CmdCancel:
		return s.rebuildEventText(c, because)
	case CmdFinal:
		return s.Name(s.Primary) + " has stopped cleanly, and its final position is recorded"
	case CmdUnacked:
		return s.Name(s.Primary) + " has committed without acknowledgements, so the failover needs that node"
	case CmdBreak:
		return s.breakEventText(before, c)
	case CmdNote:
		return s.noteText(c)
	case CmdExternal:
		return c.Why
	case CmdCutover, CmdHandBack:
		return s.Why
	case CmdRollback:
		return "the cluster lacks transactions that it had archived: they stay in the store, and the history " + s.Line().Current().ID + " begins"
	case CmdLevel:
		return fmt.Sprintf("all agents are upgraded, level %d is in force: there is no way back to an older release", s.Level)
	}
	return ""
}

// checkNote validates a CmdNote command, which only adds an event. It drops a duplicate, because a node
// sends the command again if it gets no confirmation.
func (s mutation) checkNote(c Command) string {
	if _, ok := s.Member(c.Node); !ok {
		return "no such member"
	}
	if n := len(s.Events); n > 0 && s.Events[n-1].Kind == CmdNote && s.Events[n-1].Text == s.noteText(c) {
		return "unchanged"
	}
	return ""
}

func (s *State) noteText(c Command) string { return s.Name(c.Node) + ": " + c.Why }

func policyChanges(a, b Policy) []string {
	var out []string
	for _, f := range PolicyFields {
		if x, y := f.Get(&a), f.Get(&b); x != y {
			out = append(out, f.Name+"="+y)
		}
	}
	return out
}

// LastEvent returns the index of the newest event, or 0 if there is none.
func (s *State) LastEvent() uint64 {
	if n := len(s.Events); n > 0 {
		return s.Events[n-1].Index
	}
	return 0
}

// WasRemoved reports whether the last event about a member of that name was its removal.
func (s *State) WasRemoved(name string) bool {
	for _, e := range slices.Backward(s.Events) {
		if (e.Kind == CmdMember || e.Kind == CmdRemoveMember) && e.Decoded().Name == name {
			return e.Kind == CmdRemoveMember
		}
	}
	return false
}
