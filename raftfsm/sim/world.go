// Package sim simulates a cluster for raftfsm: a logical Raft log, coordinators, agents with their token
// rules, a network, and a model of mysqld that tracks the contents of transactions. It drives the real Decide
// and Apply. Only tests use it.
//
// Start at sim.go. episodes.go generates schedules of faults, schedule.go parses saved ones, and checks.go has the
// invariants. Tests with real servers are in package lab.
package sim

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2" //nolint:depguard // a package for tests: all randomness comes from its seed
	"slices"
	"sort"
	"strings"
	"time"

	"ha/raftfsm"
)

// errUnsafe marks the violation of a safety guarantee.
var errUnsafe = errors.New("unsafe")

const clusterID = "cluster-1"

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// World is one cluster and its environment. Time is in milliseconds.
type World struct {
	now       int64
	events    eventHeap
	seq       uint64
	seed      uint64
	processes map[string]*process
	current   *process   // the process whose event is running
	rng       *rand.Rand // its random source; nil in scripts, where all delays are fixed

	flavor Flavor
	// lastWritten holds the last transaction that was written under each MariaDB server_id, by its UUID.
	lastWritten map[string]*Txn

	order  []raftfsm.NodeID
	agents map[raftfsm.NodeID]*Agent
	cut    map[[2]raftfsm.NodeID]bool // no packet from, to
	conns  int
	uuids  int
	names  map[string]string // server uuid → text

	// The Raft log.
	machine  raftfsm.Machine
	level    int                              // the level at bootstrap
	entry    func(index uint64, entry []byte) // if set, it is called for each committed entry
	index    uint64
	leader   *coordinator
	term     uint64
	commits  int
	orders   int
	electing bool
	// What each member's Raft store holds, and what was committed.
	stores     map[raftfsm.NodeID]*store
	committed  uint64
	storeWiped bool // some member has lost its Raft store

	triggers       []*trigger
	traps          []*trap
	delayedUntil   int64 // when the last message that a trap has delayed arrives
	writing        bool  // the next write is non-transactional
	loseAcks       bool  // in scripts: acknowledgements are dropped
	polls          int
	healed         bool // the schedule is over
	promotedAt     int64
	actualLossOnly bool // report a loss only when it occurs, not when it becomes possible
	mutants        map[string]bool
	held           []*heldOrder // scripts
	holds          []hold
	noKick         bool
	big            bool // there is so much data that an empty member is cloned
	older          bool // the founder had rows before its binary log began

	steady   bool // the only faults are handovers and throttling
	onlySlow bool // the only fault is an overload
	watched  bool // agents watch for imports and resets

	zones           Zones
	spread          bool // every acknowledged row must be in two zones
	remoteAckerLate bool // an acker in another zone was so slow to connect that a spare may take over

	// Imports and resets.
	bypassed   int       // how many there have been
	bypasses   []*bypass // those that the primary's data have
	askedAfter int       // how many of them came before the last request
	givenUp    []*Txn    // imported rows whose loss an operator accepted

	// What clients know.
	rows []*Row

	trace     func(string) // nil disables tracing
	lastWhy   string
	manual    raftfsm.NodeID // the member that the last decision leaves to an operator
	acks      int            // the policy's acks before the operator set it to 0, or 0
	violation error          // first violation
	// follower is a member that only serves reads, or empty.
	follower raftfsm.NodeID
	// noPromote is a member that acknowledges and is never promoted, or empty.
	noPromote raftfsm.NodeID
}

// Row is one client's write.
type Row struct {
	Body  string
	Node  raftfsm.NodeID
	t     *Txn
	began int64
	OK    bool
	Gone  bool // no OK will come
	Kept  bool // acknowledged, but an operator accepted its loss; existing copies must be retained
}

type hold struct {
	op raftfsm.Op
	to raftfsm.NodeID
}

type heldOrder struct {
	hold
	deliver func()
}

// coordinator is a node that leads the Raft group, or believes that it does.
type coordinator struct {
	id           raftfsm.NodeID
	term         uint64
	observations *raftfsm.Observations
	busy         bool
	state        *raftfsm.State // the last state that a deposed coordinator saw
	until        int64          // until when a deposed coordinator sends orders
	run          int            // of its agent
}

// tick returns the observations, advanced to the current time.
func (c *coordinator) tick(w *World) *raftfsm.Observations {
	c.observations.Tick(ms(w.now))
	return c.observations
}

// servers returns the Raft servers. All members vote.
func (w *World) servers() []raftfsm.RaftServer {
	out := make([]raftfsm.RaftServer, 0, len(w.machine.State.Members))
	for _, m := range w.machine.State.Members {
		out = append(out, raftfsm.RaftServer{ID: m.ID, Voter: true})
	}
	return out
}

// gone reports whether the coordinator has stopped.
func (c *coordinator) gone(w *World) bool {
	a := w.agents[c.id]
	return !a.up || a.run != c.run || c.state != nil && w.now > c.until
}

// New returns an empty world. Scripts use seed 0, with which nothing is random.
func New(seed uint64) *World {
	w := &World{
		agents:      map[raftfsm.NodeID]*Agent{},
		cut:         map[[2]raftfsm.NodeID]bool{},
		names:       map[string]string{},
		mutants:     map[string]bool{},
		stores:      map[raftfsm.NodeID]*store{},
		flavor:      MySQL,
		lastWritten: map[string]*Txn{},
		seed:        seed,
		level:       raftfsm.LevelCurrent,
		processes:   map[string]*process{},
		big:         seed%4 == 2,
		older:       seed%16 == 5,
	}
	w.current = w.process("world")
	w.rng = w.current.rng
	return w
}

// Mutant reports whether a rule is disabled.
func (w *World) Mutant(name string) bool { return w.mutants[name] }

// Run lets d milliseconds pass.
func (w *World) Run(d int64) {
	end := w.now + d
	for len(w.events) > 0 && w.events[0].at <= end && w.violation == nil {
		e := w.events.pop()
		w.now = e.at
		if e.proc.frozen {
			e.proc.pending = append(e.proc.pending, e)
			continue
		}
		w.current, w.rng = e.proc, e.proc.rng
		e.f()
	}
	w.current = w.process("world")
	w.rng = w.current.rng
	w.now = end
}

func (w *World) jitter(lo, hi int64) int64 {
	if w.rng == nil {
		return (lo + hi) / 2
	}
	return lo + w.rng.Int64N(hi-lo+1)
}

func (w *World) chance(percent int) bool { return w.rng != nil && w.rng.IntN(100) < percent }

// transit returns the network delay of a message.
func (w *World) transit(from, to raftfsm.NodeID) int64 {
	if w.rng == nil {
		return 1
	}
	return w.rng.Int64N(4) + w.zones.delay(from, to)
}

func (w *World) newUUID(id raftfsm.NodeID) string {
	w.uuids++
	h := string(id)
	if !strings.Contains("abcdef", h) {
		h = "f"
	}
	u := fmt.Sprintf("%s0000000-0000-0000-0000-%012x", h, w.uuids)
	w.name(u, id)
	return u
}

// name chooses the text that represents a node's new UUID in traces.
func (w *World) name(uuid string, id raftfsm.NodeID) {
	name := string(id)
	for n := 2; ; n++ {
		taken := false
		for _, o := range w.names {
			taken = taken || o == name
		}
		if !taken {
			break
		}
		name = fmt.Sprintf("%s%d", id, n)
	}
	w.names[uuid] = name
}

// text replaces server UUIDs with node names.
func (w *World) text(s string) string {
	us := make([]string, 0, len(w.names))
	for u := range w.names {
		us = append(us, u)
	}
	sort.Strings(us)
	for _, u := range us {
		s = strings.ReplaceAll(s, u, w.names[u])
	}
	return s
}

func (w *World) tracef(format string, args ...any) {
	if w.trace != nil {
		w.trace(w.text(fmt.Sprintf(format, args...)))
	}
}

// fault records a violation that harms no data.
func (w *World) fault(format string, args ...any) {
	if w.violation == nil {
		w.violation = fmt.Errorf("at %d ms: %s", w.now, w.text(fmt.Sprintf(format, args...)))
		w.tracef("VIOLATION %s", w.violation)
	}
}

func (w *World) violate(format string, args ...any) {
	if w.violation == nil {
		w.violation = fmt.Errorf("%w at %d ms: %s", errUnsafe, w.now, w.text(fmt.Sprintf(format, args...)))
		w.tracef("VIOLATION %s", w.violation)
	}
}

func (w *World) mysqld(id raftfsm.NodeID) *Mysqld {
	if a := w.agents[id]; a != nil {
		return a.md
	}
	return nil
}

// AddNode adds a host with an agent and a running mysqld.
func (w *World) AddNode(id raftfsm.NodeID, witness bool) {
	a := &Agent{w: w, id: id}
	w.agents[id] = a
	w.order = append(w.order, id)
	slices.Sort(w.order)
	if !witness {
		if w.watched {
			a.watcher = &watcher{}
		}
		a.md = newMysqld(w, id)
		a.md.start()
		w.as(w.mysqldOf(id), func() { w.pump(a.md) })
	}
	w.as(w.agentOf(id), a.start)
}

func (w *World) pump(m *Mysqld) {
	n := 100
	if w.rng != nil {
		n = 1 + w.rng.IntN(8)
	}
	busy := m.pump(n)
	if w.rng != nil && !busy && len(m.relay) == 0 {
		w.pumpIn(m, w.jitter(20, 60)) // until it is woken
		return
	}
	w.pumpIn(m, w.jitter(1, 12))
}

func (w *World) pumpIn(m *Mysqld, d int64) {
	m.pumpAt = w.now + d
	m.pumps++
	turn := m.pumps
	w.after(d, func() {
		if m.pumps == turn {
			w.pump(m)
		}
	})
}

func (w *World) ackDelay() int64 {
	if w.rng == nil {
		return 1
	}
	return w.rng.Int64N(3)
}

// linked reports whether packets pass in both directions.
func (w *World) linked(a, b raftfsm.NodeID) bool {
	return !w.cut[[2]raftfsm.NodeID{a, b}] && !w.cut[[2]raftfsm.NodeID{b, a}]
}

func (w *World) passes(from, to raftfsm.NodeID) bool { return !w.cut[[2]raftfsm.NodeID{from, to}] }

// --- Raft.

// majority reports whether the node reaches a majority of the agents.
func (w *World) majority(id raftfsm.NodeID) bool {
	members := w.machine.State.Members
	n := 0
	for _, m := range members {
		if a := w.agents[m.ID]; a != nil && a.up && (m.ID == id || w.linked(id, m.ID)) && !w.agentOf(m.ID).frozen {
			n++
		}
	}
	return len(members) == 0 || n*2 > len(members)
}

// Bootstrap creates the cluster on a node.
func (w *World) Bootstrap(id raftfsm.NodeID, p raftfsm.Policy) {
	w.mysqld(id).older = w.older
	w.append(raftfsm.Command{Kind: raftfsm.CmdBootstrap, Cluster: clusterID, Policy: &p, Level: w.level})
	w.Join(id)
	w.Lead(id)
	w.watchLeader()
}

// Join makes the node a member.
func (w *World) Join(id raftfsm.NodeID) {
	a := w.agents[id]
	m := raftfsm.Member{ID: id, Name: string(id), Address: string(id) + ":8801", Witness: a.md == nil, ReplicationPassword: "secret"}
	if a.md != nil {
		m.MySQLHost, m.MySQLPort = string(id), 3306
		m.KeepsLog = a.md.witness != nil
		m.Witness = m.KeepsLog
	}
	m.NoPromote, m.Zone = id == w.noPromote, w.zones.of(id)
	if id == w.follower {
		m.NoPromote, m.Follower = true, true
	}
	c := raftfsm.Command{Kind: raftfsm.CmdMember, Member: &m}
	if !m.Witness {
		c.Flavor = w.flavor.described()
	}
	w.append(c)
}

// Lead makes a node the coordinator. The previous one may not know that yet.
func (w *World) Lead(id raftfsm.NodeID) {
	if old := w.leader; old != nil {
		w.depose(old)
	}
	w.checkElected(id)
	w.term++
	w.index++ // Raft's own entry
	c := &coordinator{id: id, term: w.term, observations: raftfsm.NewObservations(id, ms(w.now)), run: w.agents[id].run}
	w.leader = c
	w.lastWhy = ""
	w.manual = ""
	w.replicateEntries()
	w.tracef("coordinator %s", id)
	w.as(w.agentOf(id), func() {
		w.loop(c)
		w.heartbeats(c)
	})
	for _, o := range w.order {
		w.schedule(w.agentOf(o), 0, func() {
			if a := w.agents[o]; a.up {
				a.report(nil)
			}
		})
	}
}

func (w *World) depose(c *coordinator) {
	s := w.machine.State.Clone()
	c.state, c.until = &s, w.now+w.jitter(0, 500)
	if w.rng == nil {
		c.until = 0
	}
	if w.agentOf(c.id).frozen { // it notices when it resumes
		c.until = 1 << 60
		w.schedule(w.agentOf(c.id), 0, func() { c.until = w.now + w.jitter(0, 300) })
	}
	w.leader = nil
}

func (w *World) watchLeader() {
	if c := w.leader; c != nil {
		o := w.agentOf(c.id)
		if c.gone(w) || o.frozen && w.now-o.since > 800 || !o.frozen && !w.majority(c.id) {
			w.depose(c)
		}
	}
	w.replicateEntries()
	if w.leader == nil && !w.electing {
		w.electing = true
		w.after(w.jitter(300, 900), func() {
			w.electing = false
			var can []raftfsm.NodeID
			for _, m := range w.machine.State.Members {
				if a := w.agents[m.ID]; a.up && !w.agentOf(m.ID).frozen && w.majority(m.ID) && w.elects(m.ID) {
					can = append(can, m.ID)
				}
			}
			if w.leader == nil && len(can) > 0 {
				i := 0
				if w.rng != nil {
					i = w.rng.IntN(len(can))
				}
				w.Lead(can[i])
			}
		})
	}
	w.polls++
	for i := len(w.rows) - 1; w.polls%4 == 0 && !w.healed && i >= max(0, len(w.rows)-50); i-- {
		if r := w.rows[i]; r.OK {
			w.checkHeld(r)
		}
	}
	w.after(w.jitter(40, 60), w.watchLeader)
}

// append commits an entry.
func (w *World) append(c raftfsm.Command) raftfsm.Result {
	w.index++
	w.commits++
	w.committed = w.index
	w.replicateEntries()
	before := w.machine.State
	entry := c.Encode()
	if w.entry != nil {
		w.entry(w.index, entry)
	}
	d, err := raftfsm.Decode(entry)
	if err != nil {
		panic(err)
	}
	r := w.machine.Apply(w.index, d)
	if w.trace != nil {
		w.tracef("%s", w.describe(c, r))
	}
	w.checkApplied(&before, c, r)
	w.checkOverload(&before)
	if r.Dropped == "" {
		it := c.Node
		switch c.Kind {
		case raftfsm.CmdPromote:
			it = c.Primary
		case raftfsm.CmdRebuild:
			it = c.Rebuild.Recipient
		case raftfsm.CmdRebuildRequest:
			it = c.RebuildRequest.Recipient
		}
		w.happened("commit", string(c.Kind), it)
	}
	return r
}

func (w *World) describe(c raftfsm.Command, r raftfsm.Result) string {
	var b strings.Builder
	fmt.Fprintf(&b, "commit %d %s", w.index, c.Kind)
	switch c.Kind {
	case raftfsm.CmdMember:
		fmt.Fprintf(&b, " %s", c.Member.Name)
	case raftfsm.CmdRevoke:
		fmt.Fprintf(&b, " epoch %d: %s", c.Epoch, c.Why)
	case raftfsm.CmdPromote:
		fmt.Fprintf(&b, " epoch %d: %s A=%s k=%d floor %s", c.Epoch, c.Primary, ackText(c.Ackers), c.K, c.Floor)
	case raftfsm.CmdSettle:
		fmt.Fprintf(&b, " epoch %d", c.Epoch)
	case raftfsm.CmdIntent:
		switch i := c.Intent; {
		case i == nil:
			b.WriteString(" none")
		case i.Kind == raftfsm.IntentRemove:
			fmt.Fprintf(&b, " remove %s", i.Node)
		default:
			fmt.Fprintf(&b, " raise k to %d", i.K)
		}
	case raftfsm.CmdAcks:
		fmt.Fprintf(&b, " A=%s k=%d", ackText(c.Ackers), c.K)
		if c.Why != "" {
			b.WriteString(": " + c.Why)
		}
	case raftfsm.CmdCheckpoint:
		for _, p := range c.Checkpoints {
			fmt.Fprintf(&b, " %s %s", p.Node, p.Set)
		}
	case raftfsm.CmdRebuild:
		fmt.Fprintf(&b, " %s from %s: %s", c.Rebuild.Recipient, c.Rebuild.Donor, c.Rebuild.Why)
	case raftfsm.CmdRebuildRequest:
		fmt.Fprintf(&b, " %s from %s", c.RebuildRequest.Recipient, orBest(c.RebuildRequest.From))
	case raftfsm.CmdRequest:
		if c.Request == nil {
			fmt.Fprintf(&b, " none: %s", c.Why)
		} else {
			fmt.Fprintf(&b, " %s to %s chain %v", c.Request.Kind, c.Request.Target, c.Request.Chain)
		}
	case raftfsm.CmdBreak:
		fmt.Fprintf(&b, " %s %s loading=%t floor %s", c.Break.ID, c.Break.Code, c.Break.Loading, c.Floor)
	case raftfsm.CmdResume:
		fmt.Fprintf(&b, ": %s", c.Why)
	case raftfsm.CmdRebuildEnd, raftfsm.CmdRemoveMember, raftfsm.CmdCancel:
		fmt.Fprintf(&b, " %s %s", c.Node, c.Why)
	}
	if r.Dropped != "" {
		fmt.Fprintf(&b, " — dropped: %s", r.Dropped)
	}
	return b.String()
}

func orBest(id raftfsm.NodeID) raftfsm.NodeID { return cmp.Or(id, "the best") }

func ackText(as []raftfsm.Acker) string {
	var ids []string
	for _, a := range as {
		ids = append(ids, string(a.Node))
	}
	return "{" + strings.Join(ids, ",") + "}"
}

// --- faults.

// KillMysqld is SIGKILL; its agent notices at once.
func (w *World) KillMysqld(id raftfsm.NodeID) {
	if m := w.mysqld(id); m != nil && m.witness == nil {
		m.kill()
		if a := w.agents[id]; a.up {
			w.schedule(w.agentOf(id), w.jitter(1, 3), func() {
				if a.up {
					a.report(nil)
				}
			})
		}
	}
}

// KillAgent is SIGKILL for the agent. Its mysqld keeps running.
func (w *World) KillAgent(id raftfsm.NodeID) {
	if w.agents[id].up {
		w.agents[id].kill()
		w.thaw(w.agentOf(id))
	}
}

// StartAgent starts a dead agent.
func (w *World) StartAgent(id raftfsm.NodeID) {
	if !w.agents[id].up {
		w.as(w.agentOf(id), w.agents[id].start)
	}
}

// KillHost is a power failure: everything in memory and in /run is lost.
func (w *World) KillHost(id raftfsm.NodeID) {
	if m := w.mysqld(id); m != nil && m.witness != nil {
		m.terminateProcess(true)
	}
	w.KillAgent(id)
	w.agents[id].leaseEnd = 0
	if m := w.mysqld(id); m != nil {
		m.terminateProcess(true)
		m.loseRelay()
	}
}

// Cut drops all packets from one node to another.
func (w *World) Cut(from, to raftfsm.NodeID) { w.cut[[2]raftfsm.NodeID{from, to}] = true }

// Isolate disconnects a host from all others.
func (w *World) Isolate(id raftfsm.NodeID) {
	for _, o := range w.order {
		if o != id {
			w.Cut(id, o)
			w.Cut(o, id)
		}
	}
}

// Heal restores the network.
func (w *World) Heal() { clear(w.cut) }

// Ask requests a switchover or failover to a node, or to the best one, as an operator would.
func (w *World) Ask(kind raftfsm.RequestKind, to raftfsm.NodeID, allowLoss bool) raftfsm.Refusal {
	c := w.leader
	if c == nil {
		return raftfsm.Refusal{Code: "no coordinator"}
	}
	s := w.machine.State.Clone()
	v := c.tick(w).View(&s, w.servers())
	var r raftfsm.Request
	var no raftfsm.Refusal
	if kind == raftfsm.RequestSwitchover {
		r, no = raftfsm.PlanSwitchover(&s, &v, to)
		r.Timeout = ms(10000)
	} else {
		r, no = raftfsm.PlanFailover(&s, &v, to, allowLoss)
	}
	if no.Code != "" {
		w.tracef("  refused: %s %s", no.Code, no.Text)
		return no
	}
	w.append(raftfsm.Command{Kind: raftfsm.CmdRequest, On: s.Version, Request: &r})
	w.kick(c)
	return no
}

// Leave requests the removal of a member, as an operator would.
func (w *World) Leave(id raftfsm.NodeID) {
	if m, ok := w.machine.State.Member(id); ok {
		m.Leaving = true
		w.append(raftfsm.Command{Kind: raftfsm.CmdMember, Member: &m})
	}
}

// Maintain begins or ends the maintenance of a node, unless that is refused.
func (w *World) Maintain(id raftfsm.NodeID, on bool) {
	s := &w.machine.State
	_, ok := s.Member(id)
	if no := w.canDoWithout(id, raftfsm.ForMaintenance); !ok || on && no.Code != "" && no.WaitFor == "" {
		return
	}
	c := raftfsm.Command{Kind: raftfsm.CmdMaintain, On: s.Version, Node: id}
	if on {
		c.Why = "by an operator"
	}
	w.append(c)
}

// --- clients.

// Write is one client's insert. It returns false if the server accepts no writes.
func (w *World) Write(id raftfsm.NodeID, body string) (*Row, bool) {
	m := w.mysqld(id)
	if m == nil || !m.usable() || m.sro || m.setting != nil {
		return nil, false
	}
	w.checkServing(m)
	r := &Row{Body: body, Node: id, began: w.now}
	w.rows = append(w.rows, r)
	r.t = m.commit(body, func(ok bool) {
		ok = ok || m.up && m.holds(r) // despite the error, other clients can read the row and rely on it
		r.OK, r.Gone = ok, !ok
		if ok {
			w.checkAcknowledged(r, m)
		}
	})
	if r.OK {
		w.checkAcknowledged(r, m)
	}
	return r, true
}
