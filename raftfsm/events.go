package raftfsm

import (
	"fmt"
	"slices"
	"strings"
)

const maxEvents = 300

// Event is something that happened to the cluster, for people: `ha events`.
type Event struct {
	Index uint64 `json:"index"` // of the command
	At    int64  `json:"at"`    // the coordinator's wall clock, milliseconds since 1970
	Epoch uint64 `json:"epoch"` // after it
	Kind  Kind   `json:"kind"`
	Text  string `json:"text"`
	// Node is whom it is about: the wanted primary, the member that joined or was
	// forgotten, the new primary.
	Node NodeID `json:"node,omitempty" level:"2"`
	// Request is what people asked for, and Outcome what became of it.
	Request RequestKind `json:"request,omitempty" level:"2"`
	Outcome Outcome     `json:"outcome,omitempty" level:"2"`
	// Loss: acknowledged rows may be lost by it.
	Loss bool `json:"loss,omitempty" level:"2"`
	// Outage is for how many milliseconds nobody took writes before this primary was settled.
	Outage int64 `json:"outage_ms,omitempty" level:"2"`
	// Steps are what that time went into.
	Steps []Step `json:"steps,omitempty" level:"2"`
}

// Step is one on the way to a new primary.
type Step struct {
	What string `json:"what"`
	// After is how many milliseconds nobody had taken writes when it was done.
	After int64 `json:"after_ms"`
}

// Outcome is what became of what people asked for. Events of level 1 have none.
type Outcome string

// The outcomes. A request that was carried out ends with a new primary.
const (
	Asked   Outcome = "asked"
	GivenUp Outcome = "given_up"
)

// levelFacts brought the fields of events that programs decide by.
const levelFacts = 2

// remember adds the event that a command was, if it is one that people want to
// know of.
func (s *State) remember(index uint64, before *State, c Command) {
	text := s.tell(before, c)
	if text == "" {
		return
	}
	e := Event{Index: index, At: c.At, Epoch: s.Epoch, Kind: c.Kind, Text: text}
	if s.At(levelFacts) {
		e.facts(s, c)
	}
	s.Events = append(s.Events, e)
	if n := len(s.Events) - maxEvents; n > 0 {
		s.Events = slices.Clone(s.Events[n:])
	}
}

// facts fills in what the text says, for programs.
func (e *Event) facts(s *State, c Command) {
	switch c.Kind {
	case CmdMember:
		e.Node = c.Member.ID
	case CmdRemoveMember, CmdMaintain:
		e.Node = c.Node
	case CmdPromote, CmdSettle:
		e.Node, e.Loss, e.Outage, e.Steps = s.Primary, c.Lossy, c.Outage, c.Steps
	case CmdRequest:
		if e.Outcome = GivenUp; c.Request != nil {
			e.Outcome, e.Request, e.Node = Asked, c.Request.Kind, c.Request.Target
		}
	case CmdResume:
		e.Outcome = GivenUp
	}
}

// Asks says that the event is a request for that, as s knows it; an empty target is any.
// What was recorded before level 2 says so by its text only.
func (e Event) Asks(s *State, kind RequestKind, target NodeID) bool {
	if e.Outcome != "" {
		return e.Request == kind && (target == "" || e.Node == target)
	}
	text := s.requestText(Request{Kind: kind, Target: target})
	return e.Kind == CmdRequest && (e.Text == text || strings.HasPrefix(e.Text, text+", ") || target == "" && strings.HasPrefix(e.Text, text+" "))
}

// EndsRequest says that what was asked for was given up.
func (e Event) EndsRequest() bool {
	return e.Outcome == GivenUp || e.Outcome == "" && e.Kind == CmdRequest && strings.Contains(e.Text, givenUp)
}

// Loses says what may be lost by a promotion; empty: nothing.
func (e Event) Loses() string {
	if e.Kind == CmdPromote && (e.Loss || strings.HasSuffix(e.Text, "; "+mayLose)) {
		return mayLose
	}
	return ""
}

const mayLose = "the epoch before it was not closed: acknowledged rows may be lost"

const givenUp = " given up"

func (s *State) requestText(r Request) string {
	text := string(r.Kind) + " asked for"
	if r.Target != "" {
		text += " to " + s.Name(r.Target)
	}
	return text
}

func (s *State) tell(before *State, c Command) string {
	because := ""
	if c.Why != "" {
		because = ": " + c.Why
	}
	switch c.Kind {
	case CmdFound:
		return "cluster " + s.Cluster + " founded"
	case CmdMember:
		old, known := before.Member(c.Member.ID)
		switch {
		case !known:
			return c.Member.Name + joined
		case c.Member.Leaving && !old.Leaving:
			return c.Member.Name + " is to leave"
		}
		return "" // what it says of itself
	case CmdMaintain:
		if c.Why == "" {
			return "the maintenance of " + s.Name(c.Node) + " has ended"
		}
		return s.Name(c.Node) + " is under maintenance: " + c.Why
	case CmdRemoveMember:
		return before.Name(c.Node) + forgotten + because
	case CmdPolicy:
		return "policy: " + strings.Join(policyChanges(before.Policy, s.Policy), ", ")
	case CmdRevoke:
		return fmt.Sprintf("closing epoch %d%s", s.Epoch, because)
	case CmdPromote:
		text := fmt.Sprintf("promoting %s for epoch %d, %s", s.Name(s.Primary), s.Epoch, s.acksText())
		if c.Lossy {
			text += "; " + mayLose
		}
		return text
	case CmdSettle:
		return fmt.Sprintf("%s is the primary of epoch %d", s.Name(s.Primary), s.Epoch)
	case CmdRequest:
		if c.Request == nil {
			return string(before.Request.Kind) + givenUp + because
		}
		text := s.requestText(*c.Request)
		if c.Request.AllowLoss {
			text += ", a loss of rows accepted"
		}
		return text
	case CmdResume:
		return "switchover given up, " + s.Name(s.Primary) + " goes on" + because
	case CmdAcks:
		return s.acksText() + because
	case CmdRebuild, CmdRebuildEnd, CmdRebuildRequest, CmdCancel:
		return s.copyEvent(c, because)
	case CmdBreak:
		return s.breakEvent(before, c)
	case CmdNote:
		return s.noteText(c)
	case CmdOutside:
		return c.Why
	case CmdCutover, CmdHandBack:
		return s.Why
	case CmdLevel:
		return fmt.Sprintf("all agents are upgraded, level %d is in force: there is no way back to an older release", s.Level)
	}
	return ""
}

// note adds nothing but an event, and once: who did not hear that it was taken says
// it again.
func (s *State) note(c Command) string {
	if _, ok := s.Member(c.Node); !ok {
		return "no such member"
	}
	if n := len(s.Events); n > 0 && s.Events[n-1].Kind == CmdNote && s.Events[n-1].Text == s.noteText(c) {
		return "unchanged"
	}
	return ""
}

func (s *State) noteText(c Command) string { return s.Name(c.Node) + ": " + c.Why }

// acksText says who acknowledges.
func (s *State) acksText() string {
	if s.K == 0 {
		return "no acknowledgements (async)"
	}
	var ids []NodeID
	for _, a := range s.Ackers {
		ids = append(ids, a.Node)
	}
	if s.K > 1 && s.At(levelPlural) {
		return plural(s.K) + " acknowledgements of " + names(s, ids)
	}
	return plural(s.K) + " acknowledgement of " + names(s, ids)
}

// levelPlural is the level from which events say "2 acknowledgements". Older agents parse the singular.
const levelPlural = 3

func policyChanges(a, b Policy) []string {
	var out []string
	for _, f := range PolicyFields {
		if x, y := f.Get(&a), f.Get(&b); x != y {
			out = append(out, f.Name+"="+y)
		}
	}
	return out
}

// LastEvent is the index of the newest event; 0: there is none.
func (s *State) LastEvent() uint64 {
	if n := len(s.Events); n > 0 {
		return s.Events[n-1].Index
	}
	return 0
}

// Forgot says that the last that happened to a member of that name was that it was
// forgotten. There is none any more that could be asked for its name: the text has it.
func (s *State) Forgot(name string) bool {
	for _, e := range slices.Backward(s.Events) {
		switch {
		case e.Kind == CmdRemoveMember && (e.Text == name+forgotten || strings.HasPrefix(e.Text, name+forgotten+":")):
			return true
		case e.Kind == CmdMember && e.Text == name+joined:
			return false
		}
	}
	return false
}

const (
	joined    = " joined"
	forgotten = " was forgotten"
)
