package restart

import (
	"slices"
	"time"

	"ha/raftfsm"
)

const (
	// signalSpread is how long a node waits for others to announce that they are stopping too. A runtime that stops
	// several containers signals them at slightly different times.
	signalSpread = 300 * time.Millisecond
	// neededDelay replaces signalSpread for a node whose stop would leave commits waiting.
	neededDelay = 2 * time.Second
)

// step is what a stopping node does next.
type step string

const (
	stepWait     step = "wait"
	stepHandOver step = "hand over"
	stepStop     step = "stop"
)

// exitView is the cluster as a stopping node sees it.
type exitView struct {
	Cluster
	self    raftfsm.NodeID
	servers []raftfsm.RaftServer
}

// next returns the next step of a node that received SIGTERM the given time ago.
func (v exitView) next(elapsed time.Duration) step {
	s := &v.State
	switch {
	case elapsed < signalSpread:
		return stepWait
	case s.Primary == v.self && v.runs(v.self) && v.hasSuccessor():
		return stepHandOver
	case v.primaryLeaving() && v.hasSuccessor(): // the switchover may need this node
		return stepWait
	case elapsed >= neededDelay:
		return stepStop
	case s.Phase != raftfsm.PhaseSettled, s.Request != nil:
		return stepWait
	case s.Primary != v.self && !v.Stopping[s.Primary] && v.MayStop(v.self).Code != "":
		return stepWait
	}
	return stepStop
}

func (v exitView) runs(id raftfsm.NodeID) bool {
	return v.Reports[id] != nil && v.Reports[id].Mysqld == raftfsm.MysqldRunning
}

func (v exitView) stays(id raftfsm.NodeID) bool {
	_, answered := v.Reports[id]
	return id != v.self && answered && !v.Stopping[id]
}

// allStopping reports whether every member with a mysqld has announced its stop.
func (v exitView) allStopping() bool {
	return !slices.ContainsFunc(v.State.DataMembers(), func(m raftfsm.Member) bool { return !v.Stopping[m.ID] })
}

func (v exitView) majorityStays() bool {
	margin := 0
	for _, s := range v.servers {
		if s.Voter && v.stays(s.ID) {
			margin++
		} else if s.Voter {
			margin--
		}
	}
	return margin > 0
}

// hasSuccessor reports whether a switchover is worth requesting. The coordinator decides whether it is allowed.
func (v exitView) hasSuccessor() bool {
	return v.majorityStays() && slices.ContainsFunc(v.State.DataMembers(), func(m raftfsm.Member) bool { return v.stays(m.ID) && v.runs(m.ID) })
}

// primaryLeaving reports whether another node is the primary, is stopping, and still needs acknowledgements.
func (v exitView) primaryLeaving() bool {
	p := v.State.Primary
	return p != v.self && v.Stopping[p] && v.runs(p) && !v.Reports[p].SuperReadOnly
}

// awaitsFinal reports whether the primary has reported a final position that is not recorded yet.
func (v exitView) awaitsFinal() bool {
	r := v.Reports[v.State.Primary]
	return r != nil && r.Final != nil && v.State.AwaitsFinal(r.Final.Epoch)
}
