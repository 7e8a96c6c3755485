package raftfsm

import (
	"cmp"
	"slices"
	"time"
)

// Observations holds what a coordinator has seen since it was elected: the latest report of each node, and
// the orders sent to it with their answers. Its clock skips the coordinator's own pauses, so that they are
// not mistaken for the silence of other nodes. It is not safe for concurrent use.
type Observations struct {
	self   NodeID
	active time.Duration // real time since this coordinator was elected, without its pauses
	clock  time.Duration // the same, slowed down during an overload
	last   time.Duration // the time that was passed to the last Tick
	seen   uint64        // counts reports and answers

	nodes        map[NodeID]*observedNode
	phase        phaseKey
	phaseSince   time.Duration
	request      uint64
	requestSince time.Duration // when that request was first seen
	ackers       []Acker       // the ack set when View was last called
	history      executedHistory
	deadAfter    time.Duration // Policy.DeadAfter when View was last called
	slowdown     int           // commonSlowdown when View was last called
}

type phaseKey struct {
	epoch, index uint64
	phase        Phase
}

type observedNode struct {
	report      *Report
	at          time.Duration // when the report came
	clockBehind time.Duration // how far the clock was behind real time then
	seen        uint64
	earlier     *Report // the last replaced report that a report of the primary had followed
	earlierSeen uint64
	arrivals    *Arrivals
	applying    ApplyMeter
	orders      map[Op]*sentOrder
	attachedAt  time.Duration // when the node was last seen connected to the primary
	detachedAt  time.Duration // when it was last seen disconnected
	applyingAt  time.Duration // when the node's applier was last seen without an error
	checkAt     time.Duration // when the node's checkpoint was last committed
	checked     bool
	replaced    bool
	runAt       time.Duration // when the current process of the node's agent first reported
	failed      int           // the node's consecutive failed rebuilds when View was last called
	failedAt    time.Duration // when the current value of failed was first seen
	freeThen    int64
	refusedAt   time.Duration // since when the replication source has refused the node; 0 if it does not
	heartbeatAt time.Duration // when the node last answered a Raft heartbeat
	paused      time.Duration // the node's longest silence since its last report
	pauses      pauseTracker  // recent pauses of the node's agent
	source      pauseTracker  // recent pauses of the node's replication source
}

type sentOrder struct {
	order    Order
	answer   *Answer
	earlier  *Answer       // to the previous attempt
	at       time.Duration // when the order was sent or, once it is answered, when the answer came
	deadline time.Duration
	seen     uint64
	failed   int
}

// maxStep is the most that the clock advances per tick. A longer gap between two ticks was a pause of this
// process or host.
const maxStep = 250 * time.Millisecond

// NewObservations returns empty observations for a newly elected coordinator. The time now may come from any
// monotonic clock.
func NewObservations(self NodeID, now time.Duration) *Observations {
	return &Observations{self: self, last: now, nodes: map[NodeID]*observedNode{}}
}

// Tick advances the clock. Call it before each of the other methods, and at least every 100 ms.
func (obs *Observations) Tick(now time.Duration) {
	if step := now - obs.last; step > 0 {
		obs.active += min(step, stretch(maxStep, obs.slowdown))
		obs.clock += min(shrink(step, obs.slowdown), maxStep)
	}
	obs.last = now
}

func (obs *Observations) node(id NodeID) *observedNode {
	n := obs.nodes[id]
	if n == nil {
		n = &observedNode{orders: map[Op]*sentOrder{}, attachedAt: obs.clock, applyingAt: obs.clock}
		obs.nodes[id] = n
	}
	return n
}

// Reported records a report and returns the previous one, or nil. A report that was overtaken by a later one
// is dropped.
func (obs *Observations) Reported(r *Report) (before *Report) {
	n := obs.node(r.Node)
	before = n.report
	if before != nil && before.Run == r.Run && r.Seq <= before.Seq {
		return before
	}
	if before != nil && before.Run != r.Run { // the agent has restarted, and its pending orders are lost
		for _, o := range n.orders {
			if o.answer == nil {
				o.deadline = min(o.deadline, obs.clock)
			}
		}
	}
	if before == nil || before.Run != r.Run {
		n.runAt = obs.clock
	}
	obs.recordPauses(n, before, r)
	obs.recordArrivals(n, r)
	n.replaced = false
	if obs.primarySeen() > n.seen {
		n.earlier = before
		n.earlierSeen = n.seen
	}
	obs.seen++
	n.report = r
	n.at = obs.clock
	n.seen = obs.seen
	n.clockBehind = obs.active - obs.clock
	if r.Mysqld != MysqldRunning || r.Replica == nil || r.Replica.SQLError == "" {
		n.applyingAt = obs.clock
	}
	switch {
	case !r.refusedBySource():
		n.refusedAt = 0
	case n.refusedAt == 0:
		n.refusedAt = obs.clock
	}
	n.report = obs.measureLag(n, r)
	return before
}

// primarySeen returns the sequence number of the primary's latest report, or 0.
func (obs *Observations) primarySeen() uint64 {
	if p := obs.nodes[obs.history.primary]; p != nil {
		return p.seen
	}
	return 0
}

// Replaced records that a new node with this member's name or address waits to join.
func (obs *Observations) Replaced(id NodeID) { obs.node(id).replaced = true }

// Sent records an outgoing order. It carries over the failure count of the previous order with the same Op.
func (obs *Observations) Sent(o Order) {
	n := obs.node(o.To)
	s := &sentOrder{order: o, at: obs.clock, deadline: obs.clock + shrink(obs.OrderTimeout(o), obs.slowdown)}
	if old := n.orders[o.Op]; old != nil && old.order.Token.Epoch == o.Token.Epoch {
		s.failed = old.failed
		s.earlier = cmp.Or(old.answer, old.earlier)
	}
	n.orders[o.Op] = s
}

// Answered records the answer to an order, unless a newer order with the same Op was sent. An agent cancels all
// older orders when it carries one out, so the coordinator stops waiting for their answers.
func (obs *Observations) Answered(o Order, a Answer) {
	n := obs.node(o.To)
	if a.OK {
		for _, older := range n.orders {
			if older.answer == nil && older.order.Token.Compare(o.Token) < 0 {
				older.deadline = min(older.deadline, obs.clock)
			}
		}
	}
	s := n.orders[o.Op]
	if s == nil || s.order.Token != o.Token || s.answer != nil {
		return
	}
	obs.seen++
	s.answer = &a
	s.at = obs.clock
	s.seen = obs.seen
	if a.OK {
		s.failed = 0
	} else {
		s.failed++
	}
}

// Checkpointed records that these checkpoints were committed.
func (obs *Observations) Checkpointed(ps []Checkpoint) {
	for _, p := range ps {
		n := obs.node(p.Node)
		n.checkAt = obs.clock
		n.checked = true
	}
}

// View returns the input for Decide.
func (obs *Observations) View(s *State, servers []RaftServer) View {
	if k := (phaseKey{s.Epoch, s.PhaseIndex, s.Phase}); k != obs.phase {
		if obs.phase != (phaseKey{}) { // otherwise the phase began before this coordinator was elected
			obs.phaseSince = obs.clock
		}
		obs.phase = k
		for _, n := range obs.nodes {
			n.attachedAt = obs.clock // restart the time for which an acker counts as disconnected in each phase
		}
	}
	var request uint64
	if s.Request != nil {
		request = s.Request.Index
	}
	if request != obs.request {
		obs.request = request
		obs.requestSince = obs.active
	}
	obs.Alive(obs.self)
	obs.history.setPrimary(s.Primary, s.PrimaryUUID)
	obs.deadAfter, obs.slowdown = s.Policy.DeadAfter, obs.commonSlowdown(s)
	v := View{
		Self:       obs.self,
		Servers:    servers,
		Slowdown:   obs.slowdown,
		Leading:    obs.clock,
		PhaseAge:   obs.clock - obs.phaseSince,
		RequestAge: obs.active - obs.requestSince,
	}
	v.Nodes = make([]NodeView, 0, len(s.Members))
	for _, m := range s.Members {
		if n := obs.node(m.ID); n.failed != m.RebuildsFailed {
			n.failed = m.RebuildsFailed
			n.failedAt = obs.clock
			n.freeThen = 0
			if n.report != nil {
				n.freeThen = n.report.DiskFree
			}
		}
		v.Nodes = append(v.Nodes, obs.nodeView(m.ID, servers))
	}
	reported := s.Primary != "" && v.Node(s.Primary).Report != nil
	for _, a := range s.Ackers {
		n := obs.node(a.Node)
		if !reported || !slices.Contains(obs.ackers, a) {
			n.attachedAt = obs.clock // the primary has not reported yet, or the acker has just entered
		}
		if Acknowledges(s, &v, a.Node) {
			n.attachedAt = obs.clock
		} else {
			n.detachedAt = obs.clock
		}
		nv := v.Node(a.Node)
		nv.Detached = obs.clock - n.attachedAt
		nv.AttachedFor = obs.clock - n.detachedAt
	}
	obs.ackers = slices.Clone(s.Ackers)
	return v
}

func (obs *Observations) nodeView(id NodeID, servers []RaftServer) NodeView {
	n := obs.node(id)
	nv := NodeView{ID: id, Report: n.report, Age: obs.clock, Seen: n.seen, Replaced: n.replaced, CheckpointAge: time.Hour, Applying: n.applying.Applying}
	if n.report != nil {
		nv.Age = obs.clock - n.lastSeen()
		nv.ReportAge = obs.clock - n.at
		nv.ApplierErrorFor = n.at - n.applyingAt
		nv.RunFor = obs.clock - n.runAt
	}
	if primary := obs.primarySeen(); n.earlierSeen < primary && primary < n.seen {
		nv.Earlier = n.earlier
	}
	nv.Arrivals = n.arrivals
	nv.RealAge = nv.Age + obs.active - obs.clock - n.clockBehind
	nv.Pause, nv.SourcePause = n.pauses.longest(obs.clock), n.source.longest(obs.clock)
	nv.FailedAge = obs.clock - n.failedAt
	nv.FreeThen = n.freeThen
	if n.refusedAt > 0 {
		nv.RefusedFor = obs.clock - n.refusedAt
	}
	if n.checked {
		nv.CheckpointAge = obs.clock - n.checkAt
	}
	for _, r := range servers {
		if r.ID == id {
			nv.Voter = r.Voter
		}
	}
	if len(n.orders) > 0 {
		nv.Orders = make([]OrderView, 0, len(n.orders))
	}
	for _, o := range n.orders {
		ov := OrderView{Order: o.order, Answer: o.answer, Earlier: o.earlier, Age: obs.clock - o.at, Seen: o.seen, Failed: o.failed}
		if o.answer == nil {
			ov.InFlight = obs.clock < o.deadline
			if !ov.InFlight {
				ov.Failed++
			}
		}
		nv.Orders = append(nv.Orders, ov)
	}
	slices.SortFunc(nv.Orders, func(x, y OrderView) int { return cmp.Compare(x.Order.Op, y.Order.Op) })
	return nv
}

// OrderTimeout returns how long a coordinator waits for the answer to an order before it considers the answer
// lost. The agent limits the operation itself with its own timeouts.
func OrderTimeout(op Op) time.Duration {
	switch op {
	case OpPrepare, OpStart, OpExamine: // these may wait for crash recovery, a lagging applier or a scan of a large binary log
		return 2 * time.Minute
	case OpFollow, OpSwap: // these may wait for a clean shutdown of mysqld
		return time.Minute
	case OpSeal:
		return 15 * time.Second
	case OpSetAcks, OpExclude, OpLockOut:
		return 5 * time.Second
	}
	return 10 * time.Second
}
