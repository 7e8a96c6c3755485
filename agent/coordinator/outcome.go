// This file derives the progress and the result of a requested switchover, failover or removal from the events.

package coordinator

import (
	"slices"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Outcome returns the result of the switchover or failover request at Raft index index: the new primary, or why
// the request was abandoned. target is the requested primary, or "" if any other node is acceptable.
func Outcome(s *raftfsm.State, index uint64, target raftfsm.NodeID, doing string) api.Outcome {
	o := api.Outcome{Doing: doing, Events: []raftfsm.Event{}, Primary: s.Name(s.Primary), Epoch: s.Epoch}
	first := slices.IndexFunc(s.Events, func(e raftfsm.Event) bool { return e.Index >= index })
	switch {
	case first < 0:
		o.Doing = "waiting for Raft to replicate the request to this agent"
		return o
	case s.Events[first].Index != index:
		o.Done, o.Exit = true, coded.ExitTimeout
		o.Text, o.Next = "the outcome of the request is no longer recorded", "`ha status` shows the current primary"
		return o
	}
	before := s.Name(primaryOf(s, s.Events[first].Epoch))
	o.Events = append(o.Events, s.Events[first+1:]...)
	lost := "" // describes the data that the promotion may have lost
	for _, e := range o.Events {
		o.TookMS = max(e.At-s.Events[first].At, 0)
		end := func(exit int, code, text, next string) api.Outcome {
			o.Done = true
			o.Doing = ""
			o.OK = exit == coded.ExitOK
			o.Exit = exit
			o.Code = code
			o.Text = text
			o.Next = next
			return o
		}
		switch e.Kind {
		case raftfsm.CmdResume:
			return end(coded.ExitBusy, coded.CodeBlocked, e.Text,
				"try again once the blocking sessions have ended; `ha switchover --end-blockers` kills all client sessions, but does not wait for a long rollback")
		case raftfsm.CmdRequest:
			if !e.EndsRequest() {
				continue // a newer request, such as one with --allow-data-loss, replaced this request
			}
			return end(coded.ExitFailed, coded.CodeGivenUp, e.Text, "nothing has changed; `ha status` shows the state of the nodes")
		case raftfsm.CmdPromote:
			lost = e.LossText()
		case raftfsm.CmdSettle:
			now := primaryOf(s, e.Epoch)
			o.Epoch, o.Primary = e.Epoch, s.Name(now)
			text := raftfsm.SettledText(o.Primary, o.Epoch)
			if lost != "" {
				text += "; " + lost
			}
			if now == target || target == "" && o.Primary != before {
				return end(coded.ExitOK, "", text, "")
			}
			want := "a node other than " + before
			if target != "" {
				want = s.Name(target)
			}
			return end(coded.ExitFailed, coded.CodeOtherPrimary, text+", but the request was for "+want,
				"`ha events` shows what happened; `ha switchover --to NODE` changes the primary again")
		}
	}
	return o
}

// primaryOf returns the primary of an epoch, or "" if the history does not have that epoch.
func primaryOf(s *raftfsm.State, epoch uint64) raftfsm.NodeID {
	for _, r := range s.History {
		if r.Epoch == epoch {
			return r.Primary
		}
	}
	return ""
}

// Removal returns the progress of the node removal recorded at index.
func Removal(s *raftfsm.State, index uint64, id raftfsm.NodeID, doing string) api.Outcome {
	o := api.Outcome{Doing: doing, Events: []raftfsm.Event{}, Primary: s.Name(s.Primary), Epoch: s.Epoch}
	for _, e := range s.Events {
		if e.Index > index {
			o.Events = append(o.Events, e)
		}
	}
	switch m, ok := s.Member(id); {
	case s.LastEvent() < index:
		o.Doing = "waiting for Raft to replicate the request to this agent"
	case !ok:
		o.Done = true
		o.OK = true
		o.Doing = ""
		o.Text = "the node was removed"
	case !m.Leaving:
		o.Done = true
		o.Doing = ""
		o.Exit = coded.ExitFailed
		o.Code = coded.CodeGivenUp
		o.Text = m.Name + " is no longer being removed"
	}
	return o
}
