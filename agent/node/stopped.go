package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"ha/coded"
	"ha/raftfsm"
)

const (
	// toldFor is how long reports tell of it.
	toldFor = time.Minute
	// poisonQuickly is for the try to keep a server that is stopping from answering those
	// that wait: it does so 2 ms after it was told to stop where no acker is attached.
	poisonQuickly = 20 * time.Millisecond
	// lastWords is what it has then to answer whoever told it.
	lastWords = 2 * time.Millisecond
)

// stopWatcher is a [Mysqld] that sees when somebody tells it to end.
type stopWatcher interface {
	// AwaitStop returns as soon as somebody has told mysqld to end, and says who; "" when
	// it has ended without that.
	AwaitStop(ctx context.Context) (by string)
	// LetGo says that the last one has answered commits then that nobody acknowledged.
	LetGo() bool
	// WasStopped says who told the last one to end.
	WasStopped() string
}

// stopper is a [Mysqld] that ends in an orderly way, with all of its pages written.
type stopper interface {
	Stop(ctx context.Context) error
}

// stopped is what is known of the last time that somebody told mysqld to end.
type stopped struct {
	mu    sync.Mutex
	by    string
	at    time.Duration
	ends  bool   // it has been told, and is not gone yet
	left  bool   // it was stopped as a replica, and has not been connected since
	reign uint64 // the last one whose mysqld has ended
	letGo bool   // it answered commits then that nobody had acknowledged
}

func (s *stopped) note(by string, at time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.by, s.at, s.ends = by, at, true
}

func (s *stopped) ended() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ends = false
}

// shuttingDown says that mysqld has been told to end, by whomever, and is not gone yet.
func (n *Node) shuttingDown() bool {
	n.sup.mu.Lock()
	stopping := n.sup.stopping
	n.sup.mu.Unlock()
	n.stopped.mu.Lock()
	defer n.stopped.mu.Unlock()
	return stopping || n.stopped.ends
}

// leaves notes that mysqld ends before its source.
func (s *stopped) leaves() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left = true
}

// receives says that mysqld is connected to its source.
func (n *Node) receives() bool {
	if !n.isUp() {
		return false
	}
	n.obs.mu.Lock()
	defer n.obs.mu.Unlock()
	return n.obs.seen && n.obs.status.Replica != nil && n.obs.status.Replica.IOState == "Yes"
}

// problems are those of the agent, and what somebody who stopped mysqld should know.
func (n *Node) problems(others func() []raftfsm.Problem) []raftfsm.Problem {
	var out []raftfsm.Problem
	if others != nil {
		out = slices.Clip(others())
	}
	w, ok := As[stopWatcher](n.md)
	if !ok {
		return out
	}
	kept, isKept := n.keptProblem()
	if isKept {
		out = append(out, kept)
	}
	receives := n.receives()
	n.stopped.mu.Lock()
	defer n.stopped.mu.Unlock()
	n.stopped.left = n.stopped.left && (n.stopped.ends || !receives)
	if ago := n.clock.Boottime() - n.stopped.at; !isKept && n.stopped.by != "" && ago < toldFor {
		out = append(out, raftfsm.Problem{Code: coded.CodeStopped, Text: "somebody stopped mysqld " + ago.Round(time.Second).String() + " ago (" + n.stopped.by + ")"})
	}
	s := n.tokens.Now()
	if s.Role != RolePrimary {
		if n.stopped.left {
			out = append(out, raftfsm.Problem{Code: coded.CodeLeftFirst, Text: "mysqld was stopped while it replicated, and is not connected yet"})
		}
		return out
	}
	if n.stopped.reign != s.Reign && n.isDead() { // a reign ends with its mysqld
		n.stopped.reign, n.stopped.letGo = s.Reign, w.LetGo()
	}
	if n.stopped.reign == s.Reign && n.stopped.letGo { // also when it has been started again
		out = append(out, raftfsm.Problem{Code: coded.CodeLetGo, Text: "when it was stopped mysqld answered commits that no replica had acknowledged"})
	}
	return out
}

// keepFromStopping kills a primary that somebody has told to end. It would take seconds
// for that, with its clients gone, and answer OK to commits that nobody has acknowledged
// once too few ackers are attached. Killed it is one that crashed, and the group hears of
// it when it is gone: before any of its ackers is sealed.
func (n *Node) keepFromStopping(ctx context.Context) error {
	w, ok := As[stopWatcher](n.md)
	if ok && !n.md.Alive() && w.WasStopped() != "" { // with the whole host, perhaps
		n.leavesFirst()
	}
	for ok && ctx.Err() == nil {
		n.sup.mu.Lock()
		starting, changed := n.sup.starting, n.sup.changed
		n.sup.mu.Unlock()
		if starting || !n.md.Alive() {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		exited := n.md.Exited()
		n.endStrangers(ctx)
		if by := w.AwaitStop(ctx); by != "" {
			n.stopped.note(by, n.clock.Boottime())
			if n.reigned() && !n.alone() && !n.handsOff() { // alone, no commit waits and nobody takes over
				n.endStopping(ctx, by)
			} else {
				n.leavesFirst()
				n.log.Warn("somebody stops mysqld", "how", by)
				n.Trigger()
			}
		}
		select {
		case <-exited:
			n.stopped.ended()
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// leavesFirst notes that a replica was stopped: what its source does after that is not
// known here, and MySQL may answer commits then that nobody acknowledges.
func (n *Node) leavesFirst() {
	if n.tokens.Now().Role == RoleReplica {
		n.stopped.leaves()
	}
}

// endStopping kills the primary's mysqld, which has begun to stop.
func (n *Node) endStopping(ctx context.Context, by string) {
	quick, cancel := context.WithTimeout(ctx, poisonQuickly)
	poisoned := make(chan error, 1)
	go func() { poisoned <- n.md.Poison(quick) }()
	select {
	case err := <-poisoned:
		if err == nil {
			time.Sleep(lastWords)
		}
	case <-quick.Done(): // it ends with its server
	}
	cancel()
	cause := fmt.Errorf("a primary that stops (%s) would answer commits that nobody has acknowledged", by)
	if err := n.kill(ctx, KillShutdown, cause); err != nil {
		n.log.Error("mysqld not ended", "err", err)
	}
}
