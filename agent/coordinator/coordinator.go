package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/raftnode/state"
)

const (
	// tickEvery is the interval between decisions while work is pending. When idle, the interval is [wait.Beat].
	tickEvery = 100 * time.Millisecond
	// renewEvery is how often a primary's lease is renewed. Each renewal needs an answer from a majority.
	renewEvery = 500 * time.Millisecond
	// renewsInLease shortens the renewal interval for short leases: a lease is renewed this many times per period.
	renewsInLease = 10
	// votersEvery is how often the Raft configuration is checked.
	votersEvery   = time.Second
	commitTimeout = 5 * time.Second
	// proofValidFor is how long the coordinator may send orders after a majority last confirmed its
	// leadership. This need not be exact, because agents reject orders with a stale token.
	proofValidFor = 500 * time.Millisecond
)

// group is the part of Raft that a coordinator uses.
type group interface {
	Apply(ctx context.Context, cmd []byte) (index uint64, resp any, err error)
	Barrier(ctx context.Context) error
	VerifyLeader(ctx context.Context) error // asks a majority at once to confirm the leadership
	Leads(ctx context.Context) error        // confirms the leadership with the next regular heartbeats
	LastIndex() uint64
	TransferLeadership(ctx context.Context, id, addr string) error
}

// Config configures a [Coordinator].
type Config struct {
	Self          raftfsm.NodeID
	FSM           *state.FSM
	Raft          group
	Servers       func() []raftfsm.RaftServer
	Change        func(context.Context, raftfsm.VoterChange, raftfsm.State) error
	Order         func(context.Context, raftfsm.Order) (raftfsm.Answer, error)
	Answers       func(context.Context, raftfsm.Member) bool // whether the member's agent answers an identity request
	RequestReport func(context.Context, raftfsm.Member)      // asks the member's agent to report at once
	// FindDuplicate is called when member m announces the new address now. It returns the address of another
	// running agent with m's node ID, or "".
	FindDuplicate func(ctx context.Context, m raftfsm.Member, now string) string
	Routers       Routers // may be nil
	Log           *slog.Logger
	Now           func() time.Time
	Step          func(step string) // nil except in tests
	// Changed, if set, receives the length of the write outage after each change of the primary.
	Changed func(took time.Duration, switchover bool)
}

// Coordinator turns reports into decisions while this node is the Raft leader. It loops: observe,
// decide, commit, send orders.
type Coordinator struct {
	Config
	kick chan struct{}

	mu       sync.Mutex
	seen     *raftfsm.Observations // nil while this node does not lead
	began    time.Time             // when this node began to coordinate; the times in seen count from here
	activity string
	subject  raftfsm.NodeID // the member that activity is about
	tracker  outageTracker
	proven   time.Time // when leadership was last proven
	renewed  time.Time // when the primary's lease was last renewed
	asking   map[raftfsm.NodeID]bool
	drain    *routerDrain // nil unless routers were told of the pending switchover
	orderWG  sync.WaitGroup
}

// New returns a coordinator that is not leading yet.
func New(c Config) *Coordinator {
	return &Coordinator{Config: c, kick: make(chan struct{}, 1), asking: map[raftfsm.NodeID]bool{}}
}

// Lead coordinates until ctx ends (leadership lost, or the agent stops).
func (c *Coordinator) Lead(ctx context.Context) {
	bctx, cancel := context.WithTimeout(ctx, commitTimeout)
	err := c.Raft.Barrier(bctx) // afterwards the state includes everything that earlier leaders committed
	cancel()
	if err != nil {
		c.Log.Warn("this node is the Raft leader but cannot act as the coordinator yet", "op", "barrier", "err", err)
		return
	}
	first := c.FSM.State()
	c.mu.Lock()
	c.began = c.Now()
	c.seen = raftfsm.NewObservations(c.Self, 0)
	c.proven = c.began
	c.activity = ""
	c.subject = ""
	c.tracker = outageTracker{}
	c.tracker.setPrimary(first.Primary, c.began)
	c.mu.Unlock()
	c.Log.Info("coordinating")
	ctx, cancel = context.WithCancel(ctx)
	defer func() {
		cancel()
		c.orderWG.Wait()
		c.mu.Lock()
		c.seen, c.drain = nil, nil
		c.mu.Unlock()
		c.Log.Info("no longer coordinating")
	}()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var votersAt time.Time
	for {
		again, next := c.step(ctx)
		if now := c.Now(); now.Sub(votersAt) >= votersEvery {
			if !c.adjustVoters(ctx) { // after a change, check again at the next tick
				votersAt = now
			}
		}
		if again {
			continue
		}
		timer.Reset(next)
		select {
		case <-ctx.Done():
			return
		case <-c.kick:
		case <-timer.C:
		}
	}
}

// wake makes the coordinator's loop decide at once, without waiting for its timer.
func (c *Coordinator) wake() {
	wait.Signal(c.kick)
}

// Snapshot returns the replicated state, the coordinator's view of the nodes, and whether this node is the coordinator.
func (c *Coordinator) Snapshot() (raftfsm.State, raftfsm.View, bool) {
	s := c.FSM.State()
	servers := c.Servers()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == nil {
		return s, raftfsm.View{}, false
	}
	c.seen.Tick(c.Now().Sub(c.began))
	v := c.seen.View(&s, servers)
	v.Routers = c.routerProgress(&s)
	for i := range v.Nodes {
		if raftfsm.HasProblem(v.Nodes[i].Report, coded.CodeRaftDisk) {
			v.Nodes[i].Voter = false // a node with a full disk still votes, but cannot become the coordinator
		}
	}
	return s, v, true
}

// step makes one decision and acts on it. again is true if it committed a command, so that the next decision is
// due at once. Otherwise next is how long to wait for the next decision.
func (c *Coordinator) step(ctx context.Context) (again bool, next time.Duration) {
	s, v, ok := c.Snapshot()
	if !ok || ctx.Err() != nil {
		return false, tickEvery
	}
	d := raftfsm.Decide(s, v)
	c.setActivity(s, d.Why, d.Subject)
	c.drainRouters(ctx, &s, d.AwaitLocks, d.DrainRouters)
	if len(d.Commit) > 0 {
		return c.commit(ctx, d.Commit), commitPause
	}
	for _, id := range d.Ask {
		c.requestReport(ctx, &s, id)
	}
	if len(d.Do) > 0 && c.maySend(ctx, d) {
		for _, o := range d.Do {
			c.send(ctx, o)
		}
	}
	if d.Handover != "" {
		c.Handover(ctx, s, d.Handover, "the coordinator should not run on the primary's host")
	}
	switch {
	case d.Recheck > 0:
		return false, min(d.Recheck, tickEvery)
	case d.Why != "" || len(d.Do)+len(d.Ask) > 0 || d.Handover != "":
		return false, tickEvery
	}
	return false, wait.Next()
}

// requestReport asks a node to report at once, unless such a request is pending.
func (c *Coordinator) requestReport(ctx context.Context, s *raftfsm.State, id raftfsm.NodeID) {
	m, ok := s.Member(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !ok || c.asking[id] {
		return
	}
	c.asking[id] = true
	c.orderWG.Go(func() {
		c.RequestReport(ctx, m)
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.asking, id)
	})
}

// Alive records that another node has answered a Raft heartbeat.
func (c *Coordinator) Alive(id raftfsm.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen != nil {
		c.seen.Tick(c.Now().Sub(c.began))
		c.seen.Alive(id)
	}
}

// commitPause is the delay before retrying a failed commit. During a leadership transfer Raft refuses
// every command at once.
const commitPause = 20 * time.Millisecond

// commit commits cmds in order, stopping at the first that fails or has no effect. It returns false after a failure.
func (c *Coordinator) commit(ctx context.Context, cmds []raftfsm.Command) bool {
	for _, cmd := range cmds {
		_, dropped, err := c.Apply(ctx, cmd)
		if err != nil {
			if ctx.Err() == nil {
				c.Log.Warn("cannot commit a command", "cmd", cmd.Kind, "err", err)
			}
			return false
		}
		if dropped != "" {
			return true
		}
	}
	return true
}

// errLevel rejects a command that an older agent would not understand.
var errLevel = errors.New("not supported until all agents are upgraded")

// Apply commits one command through Raft. If the state machine ignored the command, dropped says why.
// The command may have been committed even if Apply returns an error.
func (c *Coordinator) Apply(ctx context.Context, cmd raftfsm.Command) (index uint64, dropped string, err error) {
	began := c.Now()
	cmd.At = began.UnixMilli()
	s := c.FSM.State()
	if cmd.Kind == raftfsm.CmdSettle && s.At(levelOutage) {
		took, steps := c.outageOf(&s, began)
		cmd.Outage, cmd.Steps = took.Milliseconds(), steps
	}
	if !s.At(cmd.MinLevel()) {
		return 0, "", fmt.Errorf("%s: %w", cmd.Kind, errLevel)
	}
	cctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	index, resp, err := c.Raft.Apply(cctx, cmd.Encode())
	if err != nil {
		return 0, "", err
	}
	c.mu.Lock()
	c.proven = began
	if cmd.Kind == raftfsm.CmdCheckpoint && c.seen != nil {
		c.seen.Checkpointed(cmd.Checkpoints)
	}
	c.mu.Unlock()
	c.reached("committed " + string(cmd.Kind))
	if r, _ := resp.(raftfsm.Result); r.Dropped != "" {
		c.Log.Debug("a committed command had no effect", "cmd", cmd.Kind, "index", index, "why", r.Dropped)
		return index, r.Dropped, nil
	}
	c.announce(cmd, index)
	c.timeOutage(cmd)
	if cmd.Kind == raftfsm.CmdRevoke && s.Request != nil && s.Request.Kind == raftfsm.RequestSwitchover {
		go c.spreadRevocation(ctx, index)
	}
	return index, "", nil
}

// spreadAfter is how long the primary of a switchover may take to be sealed before the other agents are notified.
const spreadAfter = 50 * time.Millisecond

// spreadRevocation lets the followers learn of a revocation, which Raft tells them only with its next entry. An acker that
// throttles the commits has to stop, because the seal waits for them, and it gets no order until then.
func (c *Coordinator) spreadRevocation(ctx context.Context, index uint64) {
	if !wait.Sleep(ctx, spreadAfter) || c.FSM.State().PhaseIndex != index {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	_ = c.Raft.Barrier(ctx) // they learn of it within a second anyway
}

func (c *Coordinator) reached(step string) {
	if c.Step != nil {
		c.Step(step)
	}
}

// announce logs a committed change for operators.
func (c *Coordinator) announce(cmd raftfsm.Command, index uint64) {
	s := c.FSM.State()
	at := []any{"epoch", s.Epoch, "index", index}
	switch cmd.Kind {
	case raftfsm.CmdRevoke:
		c.Log.Info("closing the epoch", append(at, "why", cmd.Why)...)
	case raftfsm.CmdPromote:
		c.Log.Info("promoting", append(at, "primary", s.Name(cmd.Primary), "acks", cmd.K)...)
	case raftfsm.CmdSettle:
		c.Log.Info("primary settled", append(at, "primary", s.Name(s.Primary))...)
	case raftfsm.CmdAcks:
		c.Log.Info("ack set changed", append(at, "acks", s.K, "ackers", ackNames(&s), "why", cmd.Why)...)
	case raftfsm.CmdRebuild:
		c.Log.Info("rebuild granted", append(at, "recipient", s.Name(cmd.Rebuild.Recipient), "donor", s.Name(cmd.Rebuild.Donor), "why", cmd.Rebuild.Why)...)
	case raftfsm.CmdRebuildEnd:
		c.Log.Info("rebuild ended", append(at, "recipient", s.Name(cmd.Node), "err", cmd.Why)...)
	case raftfsm.CmdRequest, raftfsm.CmdResume, raftfsm.CmdPolicy, raftfsm.CmdRemoveMember:
		if n := len(s.Events); n > 0 && s.Events[n-1].Index == index {
			c.Log.Info("event", append(at, "what", s.Events[n-1].Text)...)
		}
	case raftfsm.CmdMember:
		c.Log.Info("member", append(at, "name", cmd.Member.Name, "address", cmd.Member.Address)...)
	}
}

func ackNames(s *raftfsm.State) []string {
	var out []string
	for _, a := range s.Ackers {
		out = append(out, s.Name(a.Node))
	}
	return out
}

// setActivity records what the coordinator is doing, for `ha status`.
func (c *Coordinator) setActivity(s raftfsm.State, why string, subject raftfsm.NodeID) {
	c.mu.Lock()
	changed := why != c.activity
	c.activity, c.subject = why, subject
	c.mu.Unlock()
	if changed && why != "" {
		c.Log.Debug("the coordinator is waiting", "epoch", s.Epoch, "phase", s.Phase, "why", why)
	}
}

// maySend reports whether the orders of d may be sent.
func (c *Coordinator) maySend(ctx context.Context, d raftfsm.Decision) bool {
	if !d.NeedsConfirmation() {
		return c.prove(ctx)
	}
	// After a virtual machine was paused, an old confirmation looks recent, and VerifyLeader counts replies to
	// heartbeats from before the pause. Only a commit is proof.
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	return c.Raft.Barrier(ctx) == nil
}

// prove reports whether a majority has recently confirmed this node's leadership, or does so now.
func (c *Coordinator) prove(ctx context.Context) bool {
	c.mu.Lock()
	at := c.proven
	c.mu.Unlock()
	if c.Now().Sub(at) < proofValidFor {
		return true
	}
	return c.verify(ctx, c.Raft.VerifyLeader) == nil
}

func (c *Coordinator) verify(ctx context.Context, leads func(context.Context) error) error {
	began := c.Now()
	vctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := leads(vctx); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if began.After(c.proven) {
		c.proven = began
	}
	return nil
}

// send sends an order and records its answer in the background.
func (c *Coordinator) send(ctx context.Context, o raftfsm.Order) {
	c.mu.Lock()
	if c.seen == nil {
		c.mu.Unlock()
		return
	}
	c.seen.Sent(o)
	timeout := c.seen.OrderTimeout(o)
	if o.Op == raftfsm.OpSeal && o.Gentle {
		c.tracker.sealSent = c.Now()
	}
	c.mu.Unlock()
	c.Log.Debug("sending an order", "op", o.Op, "to", o.To, "token", o.Token.String())
	c.reached("sending " + string(o.Op))
	c.orderWG.Go(func() {
		octx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		began := c.Now()
		a, err := c.Order(octx, o)
		if err != nil {
			a = raftfsm.Answer{Token: o.Token, Op: o.Op, Code: coded.CodeUnreachable, Err: err.Error()}
		}
		took := c.Now().Sub(began)
		c.reached("answered " + string(o.Op))
		c.Log.Debug("an order has finished", "op", o.Op, "to", o.To, "token", o.Token.String(), "ok", a.OK, "code", a.Code, "err", a.Err, "took", took)
		c.mu.Lock()
		if c.seen != nil {
			c.seen.Tick(c.Now().Sub(c.began))
			c.seen.Answered(o, a)
		}
		if a.OK {
			c.tracker.answered(o, c.Now())
		}
		c.mu.Unlock()
		c.wake()
	})
}

// adjustVoters makes one change towards the desired Raft configuration. It returns false if none is
// needed or possible now.
func (c *Coordinator) adjustVoters(ctx context.Context) bool {
	s, v, ok := c.Snapshot()
	if !ok || s.Cluster == "" {
		return false
	}
	if _, member := s.Member(c.Self); !member {
		c.resign(ctx)
		return false
	}
	ch, ok := raftfsm.DecideVoters(s, v, c.Servers(), c.Raft.LastIndex())
	if !ok {
		return false
	}
	if ch.Kind == raftfsm.VoterDemote && ch.Node == c.Self { // the successor demotes this node, so no election has to time out
		c.Handover(ctx, s, OtherVoter(&s, &v), "this node gives up its vote")
		return false
	}
	cctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	c.Log.Info("changing the Raft configuration", "op", ch.Kind, "node", s.Name(ch.Node))
	if err := c.Change(cctx, ch, s); err != nil {
		if ctx.Err() == nil {
			c.Log.Warn("cannot change the Raft configuration", "op", ch.Kind, "node", s.Name(ch.Node), "err", err)
		}
		return false
	}
	return true
}

// ErrNotCoordinator is returned by a node that is not the coordinator.
var ErrNotCoordinator = errors.New("not the coordinator")

// Report records a node's report and returns the reply, which includes the lease if the node is the primary.
func (c *Coordinator) Report(ctx context.Context, report raftfsm.Report) (raftfsm.Grant, error) {
	r := &report
	c.mu.Lock()
	if c.seen == nil {
		c.mu.Unlock()
		return raftfsm.Grant{}, ErrNotCoordinator
	}
	c.seen.Tick(c.Now().Sub(c.began))
	news := !r.GrantOnly && notable(c.seen.Reported(r), r)
	c.mu.Unlock()
	if news {
		c.wake()
	}
	s := c.FSM.State()
	g := raftfsm.GrantFor(&s, r.Node)
	c.mu.Lock()
	c.tracker.reported(&s, r, c.Now())
	if c.seen != nil {
		g.IdleInterval, g.Slowdown = c.seen.IdleInterval(&s, r.Node), c.seen.Slowdown()
		g.AllOverloaded = c.seen.AllOverloaded(&s)
		g.CompareDisks = c.seen.ComparesDisks(&s)
	}
	c.mu.Unlock()
	if g.Lease == 0 {
		g.Reader = c.readerLease(ctx, r)
		return g, nil
	}
	began, leads := c.Now(), c.Raft.VerifyLeader
	if r.LeaseEpoch == s.Epoch && !r.GrantOnly { // the primary still holds a lease
		c.mu.Lock()
		recent := began.Sub(c.renewed) < min(renewEvery, s.Policy.Lease/renewsInLease)
		c.mu.Unlock()
		if recent {
			g.Lease = 0
			return g, nil
		}
		leads = c.Raft.Leads
	}
	// The leadership check must start after the report arrived, and the state must be read
	// after the check: a deposed leader must not renew a lease.
	if err := c.verify(ctx, leads); err != nil {
		return raftfsm.Grant{}, err
	}
	c.mu.Lock()
	c.renewed = began
	c.mu.Unlock()
	s = c.FSM.State()
	verified := raftfsm.GrantFor(&s, r.Node)
	verified.IdleInterval = g.IdleInterval
	verified.Slowdown = g.Slowdown
	verified.AllOverloaded = g.AllOverloaded
	return verified, nil
}

// readerLease returns how long the replica that sent r may hold the read-only virtual IP, or 0 if it may not.
func (c *Coordinator) readerLease(ctx context.Context, r *raftfsm.Report) time.Duration {
	if _, configured := readerVIP(r); !configured || !c.prove(ctx) {
		return 0
	}
	s, v, leading := c.Snapshot()
	if !leading || Reader(&s, &v) != r.Node {
		return 0
	}
	return s.Policy.Lease
}

// notable reports whether report r differs so much from the node's previous report that a decision is due at once.
func notable(old, r *raftfsm.Report) bool {
	if old == nil || old.Mysqld != r.Mysqld || old.Token != r.Token || old.SuperReadOnly != r.SuperReadOnly ||
		(old.Replica == nil) != (r.Replica == nil) || len(old.Attached) != len(r.Attached) || old.Stopping != r.Stopping || r.Final != nil {
		return true
	}
	if (old.Rebuild == nil) != (r.Rebuild == nil) || r.Rebuild != nil && r.Rebuild.Done != old.Rebuild.Done {
		return true
	}
	return r.Replica != nil && (old.Replica.IORunning != r.Replica.IORunning || old.Replica.SQLRunning != r.Replica.SQLRunning)
}

// Status returns the coordinator's state, view and current activity, for `ha status`.
func (c *Coordinator) Status() (s raftfsm.State, v raftfsm.View, doing string, leading bool) {
	s, v, leading = c.Snapshot()
	c.mu.Lock()
	defer c.mu.Unlock()
	v.Subject = c.subject
	return s, v, c.activity, leading
}
