package raftfsm

import (
	"testing"
)

// A request is recognized by its kind and target, even if one member's name is a prefix of another's, and
// even in events from before level 2, which have only a text.
func TestRequestEventsAreRecognized(t *testing.T) {
	for _, level := range []int{levelFirst, levelEventFields} {
		s := State{Cluster: "c", Level: level, Members: []Member{{ID: "a", Name: "db1"}, {ID: "b", Name: "db10"}}}
		before := s.Clone()
		before.Request = &Request{Kind: RequestFailover}
		s.recordEvent(7, &before, Command{Kind: CmdRequest, Request: &Request{Kind: RequestSwitchover, Target: "b"}})
		s.recordEvent(8, &before, Command{Kind: CmdRequest, Why: "too late"})
		s.recordEvent(9, &before, Command{Kind: CmdPromote, Lossy: true})
		s.recordEvent(10, &before, Command{Kind: CmdPromote})
		asks, ends, lossy, fine := s.Events[0], s.Events[1], s.Events[2], s.Events[3]
		if !asks.IsRequest(&s, RequestSwitchover, "b") || !asks.IsRequest(&s, RequestSwitchover, "") || asks.IsRequest(&s, RequestSwitchover, "a") || asks.IsRequest(&s, RequestFailover, "b") || asks.EndsRequest() {
			t.Errorf("level %d: %+v", level, asks)
		}
		if !ends.EndsRequest() || ends.IsRequest(&s, RequestFailover, "") {
			t.Errorf("level %d: %+v", level, ends)
		}
		if lossy.LossText() == "" || fine.LossText() != "" {
			t.Errorf("level %d: %+v, %+v", level, lossy, fine)
		}
	}
}

func TestRemovedMemberIsRecognized(t *testing.T) {
	s := State{Members: []Member{{ID: "b", Name: "db10"}}}
	before := s.Clone()
	s.recordEvent(1, &before, Command{Kind: CmdRemoveMember, Node: "b", Why: "its host is gone"})
	if !s.WasRemoved("db10") || s.WasRemoved("db1") {
		t.Error(s.Events)
	}
	s.recordEvent(2, &State{}, Command{Kind: CmdMember, Member: &Member{ID: "x", Name: "db10"}})
	if s.WasRemoved("db10") {
		t.Error("it is back")
	}
}
