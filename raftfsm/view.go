package raftfsm

import (
	"slices"
	"sort"
	"time"
)

// View is what a coordinator has observed of the nodes. Durations are measured on the coordinator's own clock, and
// exclude any time in which its process was suspended. That clock is slower than real time by the factor Slowdown.
type View struct {
	Self NodeID
	// Slowdown is how many times longer than usual most hosts need, or 0 if they are not slow (overload.go).
	Slowdown int
	// Leading is how long this coordinator has been the Raft leader.
	Leading time.Duration
	// PhaseAge is the time since this coordinator first saw the epoch's current phase.
	PhaseAge time.Duration
	// RequestAge is the real time since this coordinator first saw the pending switchover or failover request.
	RequestAge time.Duration
	Nodes      []NodeView   // sorted by ID
	Servers    []RaftServer // the Raft configuration
	// Routers is how far the routers are with the pending switchover.
	Routers RouterProgress
	// Subject is the member that the last [Decision] was about. It is used only to show the status.
	Subject NodeID
}

// NodeView is what the coordinator has observed of one node.
type NodeView struct {
	ID        NodeID
	Report    *Report       // the latest report; nil if this coordinator has received none
	Age       time.Duration // the time since the node was last seen or, if it never was, since this coordinator's election
	ReportAge time.Duration // the time since the latest report arrived
	RealAge   time.Duration // Age in real time, for display
	// Seen is the report's sequence number among all reports and answers received. Comparing two such numbers
	// shows which message arrived later.
	Seen uint64
	// Earlier is the node's last report before the primary's latest one, if the node has reported again since. Else it is nil.
	Earlier *Report
	// Arrivals is nil if the node has no replication source, or if no coordinator has built this view.
	Arrivals *Arrivals
	// Pause is the longest recent interval without a message from the node. SourcePause is the longest in which the
	// node received nothing from its replication source. Zero means not known yet.
	Pause, SourcePause time.Duration
	// Detached is how long the node has not been attached to the primary as an acker, or 0 while it is
	// attached.
	Detached time.Duration
	// AttachedFor is how long the node has been acknowledging without a break.
	AttachedFor time.Duration
	// ApplierErrorFor is how long the node's applier has been stopped by an error.
	ApplierErrorFor time.Duration
	// FailedAge is how long this coordinator has known that the node's last rebuild failed. FreeThen is the
	// node's free disk space at that time, in bytes.
	FailedAge time.Duration
	FreeThen  int64
	// RefusedFor is how long the node's source has been refusing to send its binary log, for lack of transactions.
	RefusedFor time.Duration
	// RunFor is the time since this coordinator first saw the node's current agent process.
	RunFor time.Duration
	// CheckpointAge is how long ago a checkpoint of the node was committed.
	CheckpointAge time.Duration
	// StopAnnounced is true if the node's agent has told other agents that it is about to stop its mysqld.
	StopAnnounced bool
	// Replaced is true if, since the node's last report, an agent without its state has tried to join in its place.
	Replaced bool
	// Voter is true if the node is a Raft voter.
	Voter bool
	// Orders holds, for each kind of order (Op), the latest one that this coordinator sent to the node.
	Orders []OrderView
	Applying
}

// Live reports whether the node has reported, and was last seen no longer than dead_after ago.
func (n *NodeView) Live(s *State) bool { return n.Report != nil && n.Age <= s.Policy.DeadAfter }

// reportedSince reports whether the node's latest report shows mysqld as it was after an answered order.
func (n *NodeView) reportedSince(o *OrderView) bool {
	stale := n.Report != nil && n.Report.Stale
	return n.Seen >= o.Seen && o.Age >= 2*retryStep && !stale
}

// OrderView is an order and its outcome.
type OrderView struct {
	Order    Order
	Answer   *Answer       // nil if the order is in flight or lost
	Earlier  *Answer       // the last answer to an earlier order of this kind in this epoch, or nil
	InFlight bool          // true if the order is unanswered and has not timed out
	Age      time.Duration // since the order was sent or, once it is answered, since the answer
	Seen     uint64        // the answer's sequence number; see NodeView.Seen
	Failed   int           // consecutive failures of the same operation
}

// Node returns the view of one node. It never returns nil.
func (v *View) Node(id NodeID) *NodeView {
	// Nodes is normally sorted like the members. Searching by index avoids copying the elements.
	if i := sort.Search(len(v.Nodes), func(i int) bool { return v.Nodes[i].ID >= id }); i < len(v.Nodes) && v.Nodes[i].ID == id {
		return &v.Nodes[i]
	}
	for i := range v.Nodes {
		if v.Nodes[i].ID == id {
			return &v.Nodes[i]
		}
	}
	return &NodeView{ID: id, Age: v.Leading}
}

// inFlight reports whether a new order must wait until the node has answered an earlier one. Orders of an earlier
// epoch never block it, and an urgent order is not blocked by orders with a lower Raft index. In those cases the
// agent cancels the older order.
func (n *NodeView) inFlight(o Op, epoch, index uint64) bool {
	// Rebuild orders are urgent, because they must get through even if starting mysqld or replacing its data hangs.
	urgent := o == OpPromote || o == OpSetAcks || o == OpExclude || o == OpLockOut || o == OpRebuild || o == OpEndRebuild
	for i := range n.Orders {
		t := n.Orders[i].Order.Token
		blocks := t.Epoch == epoch && (t.Index >= index || !urgent)
		if n.Orders[i].InFlight && blocks && o != OpSeal {
			return true
		}
	}
	return false
}

// Decision is what the coordinator should do next, as computed by Decide.
type Decision struct {
	// Commit lists commands to commit in order, after which Decide is called again. A decision has commands
	// or orders (Do), never both.
	Commit []Command
	Do     []Order
	// Ask lists the nodes that must poll their mysqld and report immediately.
	Ask []NodeID
	// Handover is the node to which Raft leadership should be transferred.
	Handover NodeID
	// DrainRouters, if positive, starts to drain the routers, and is the time limit for each of the two steps.
	DrainRouters time.Duration
	// AwaitLocks is how long the routers may wait for sessions that hold locks, before those steps.
	AwaitLocks time.Duration
	// Recheck is how soon Decide must run again even if nothing happens, or 0 if no timeout is pending.
	Recheck time.Duration
	// Why tells the operator what is being done or waited for, and why.
	Why string
	// Subject is the member that Why is about, if it is about one.
	Subject NodeID
	// NeedsOperator is true if Subject has to be rebuilt and only an operator may start that.
	NeedsOperator bool
}

// NeedsConfirmation reports whether a majority must confirm the coordinator's leadership after this decision, before its
// orders are sent. Tokens do not protect a node that has missed a later epoch, and its mysqld may have received that
// epoch's rows through another replica. OpPrepare would then apply abandoned rows on top of them.
func (d Decision) NeedsConfirmation() bool {
	return slices.ContainsFunc(d.Do, func(o Order) bool { return o.Op == OpPrepare })
}

// lastOrder returns the latest order of the kind op that was sent to the node, or nil.
func (n *NodeView) lastOrder(op Op) *OrderView {
	for i := range n.Orders {
		if n.Orders[i].Order.Op == op {
			return &n.Orders[i]
		}
	}
	return nil
}

// nextStep returns the Token.Step for the next order to this node. It is greater than every step with the same
// epoch and index that the agent has stored or this coordinator has sent.
func (n *NodeView) nextStep(epoch, index uint64) uint64 {
	var step uint64
	see := func(t Token) {
		if t.Epoch == epoch && t.Index == index {
			step = max(step, t.Step)
		}
	}
	if n.Report != nil {
		see(n.Report.Token)
	}
	for i := range n.Orders {
		see(n.Orders[i].Order.Token)
	}
	return step + 1
}

// inPhase returns the order if it was sent during the current phase, and otherwise nil.
func (o *OrderView) inPhase(s *State) *OrderView {
	if o == nil || o.Order.Token.Epoch != s.Epoch || o.Order.Token.Index < s.PhaseIndex {
		return nil
	}
	return o
}

// currentOrder returns the latest order of the kind op, or nil if the epoch or State.AuthIndex has changed since
// that order was sent.
func (n *NodeView) currentOrder(op Op, s *State) *OrderView {
	o := n.lastOrder(op)
	if o == nil || o.Order.Token.Epoch != s.Epoch || o.Order.Token.Index != s.AuthIndex {
		return nil
	}
	return o
}
