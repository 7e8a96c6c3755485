package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ha/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// observer keeps the last look at mysqld and what was reported of it. Looking
// and reporting are apart: a mysqld that hangs delays no heartbeat.
type observer struct {
	mu       sync.Mutex
	seen     bool // there was a good look at this mysqld
	status   mysqlctl.Status
	at       time.Duration // of the last answer
	asked    time.Duration // when the first look after that was asked for
	awaited  bool          // one was
	err      error         // of the last one
	refused  error         // how mysqld refused the last one: it does not hang then
	timedOut bool          // a look has got no answer since the last good one
	dumping  bool          // mysqld dumps its core
	accounts []string
	locked   []string          // accounts, too
	logins   []raftfsm.Problem // accounts that cannot log in
	cluster  string
	asleep   int           // scheduled events that are off
	acked    int64         // commits acknowledged so far
	ackedAt  time.Duration // when that last moved, or nothing waited
	noTx     int64         // commits let go when the source was last told to wait; -1: to be read
	recount  time.Duration // looks that began before do not count
	slowAt   time.Duration // accounts and cluster were looked at; 0: never
	stale    bool          // an order may have changed them since
	hurried  time.Duration // until when they are not looked at again
	stood    string        // the error with which the applier last stood still
	stoodAt  time.Duration // when it was last seen to
	disk     *raftfsm.Problem
	diskAt   time.Duration // when it was first seen
	own      examined      // what this server wrote by itself
	closing  closing
	run      uint64 // counts the mysqlds seen
	seq      uint64
	last     raftfsm.Report
	due      time.Duration // when the next report is
	rest     time.Duration // how long after a report without news the next one is due; 0: as usual
	alert    time.Duration // until when there is no rest
	news     bool          // the last report was
	resumed  time.Duration // the agent itself came back from a pause

	exact bool          // the next look is to see all that there is
	next  chan struct{} // closed when the next look is done
	ask   chan struct{}
	slots chan struct{}
	sends sync.WaitGroup
}

func (o *observer) init() {
	o.next = make(chan struct{})
	o.ask = make(chan struct{}, 1)
	o.slots = make(chan struct{}, maxSends)
}

// forget drops what was seen: there is another mysqld, or other data.
func (o *observer) forget() {
	o.own.forget()
	o.closing.forget()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.run++
	o.seen, o.err, o.dumping, o.slowAt = false, nil, false, 0
	o.refused, o.timedOut = nil, false
	o.accounts, o.locked, o.logins, o.cluster = nil, nil, nil, ""
	o.ackedAt, o.noTx = 0, -1
	o.stood = ""
	if o.disk != nil && o.disk.Code == coded.CodeDiskWait { // that was the other mysqld
		o.disk = nil
	}
}

// countAnew counts the commits that are let go without acks from the next look on.
func (o *observer) countAnew(now time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noTx, o.recount = -1, now
	o.accounts, o.cluster = nil, ""
}

// refresh has the slow facts looked at again.
func (o *observer) refresh() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stale = true
}

// hurry puts that off until then, unless nothing is known of them.
func (o *observer) hurry(until time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.hurried = until
}

// look asks for a look that begins now; the channel is closed when it is done. One that is not exact may
// have missed for a second what comes with no transaction and no order.
func (o *observer) look(now time.Duration, exact bool) <-chan struct{} {
	o.mu.Lock()
	if !o.awaited {
		o.asked, o.awaited = now, true
	}
	done := o.next
	o.exact = o.exact || exact
	o.mu.Unlock()
	signal(o.ask)
	return done
}

func (n *Node) keepLooking(ctx context.Context) error {
	for {
		select {
		case <-n.obs.ask:
		case <-ctx.Done():
			return ctx.Err()
		}
		n.obs.mu.Lock()
		done := n.obs.next
		n.obs.next = make(chan struct{})
		exact := n.obs.exact
		n.obs.exact = false
		n.obs.mu.Unlock()
		n.lookAt(ctx, exact)
		close(done)
	}
}

// status reads mysqld's state.
func (n *Node) status(ctx context.Context, d time.Duration) (mysqlctl.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return n.obs.closing.status(ctx, n.md)
}

// lookAt looks at mysqld once.
func (n *Node) lookAt(ctx context.Context, exact bool) {
	if !n.isUp() || n.isDead() {
		return
	}
	n.obs.mu.Lock()
	run := n.obs.run
	n.obs.mu.Unlock()
	began, closings := n.clock.Boottime(), n.fence.closings()
	glance := ctx
	if !exact {
		glance = mysqlctl.Glancing(ctx)
	}
	st, err := n.status(glance, lookTimeout)
	if c := st.Replica; err == nil && c != nil && c.SQLError.Number != 0 {
		limited, cancel := context.WithTimeout(ctx, lookTimeout)
		c.SQLError = n.md.WorkerError(limited, c.SQLError)
		cancel()
	}
	dumping, stopping := err != nil && n.md.CoreDumping(), err != nil && n.shuttingDown()

	n.obs.mu.Lock()
	if n.obs.run != run {
		n.obs.mu.Unlock()
		return
	}
	n.obs.err, n.obs.dumping = err, dumping
	now := n.clock.Boottime()
	n.obs.noteRefusal(err, stopping, now)
	if err == nil {
		n.obs.seen, n.obs.status, n.obs.at, n.obs.awaited = true, st, now, false
		if st.Waiting == 0 || st.Source.YesTx != n.obs.acked || n.obs.ackedAt == 0 {
			n.obs.acked, n.obs.ackedAt = st.Source.YesTx, now
		}
		if n.obs.noTx < 0 && began >= n.obs.recount {
			n.obs.noTx = st.Source.NoTx
		}
	}
	every := refreshEvery
	if len(n.obs.locked) > 0 && st.SuperReadOnly { // until the primary's unlocking has come
		every = lockedEvery
	}
	slow := err == nil && (n.obs.slowAt == 0 || (n.obs.stale || now-n.obs.slowAt > every) && now >= n.obs.hurried)
	if slow {
		n.obs.slowAt, n.obs.stale = now, false
	}
	n.obs.mu.Unlock()

	if err == nil && !st.SuperReadOnly && int64(began) >= n.writable.Load() {
		n.fence.found(closings) // whoever opened it: without a lease it is closed
		if st.Replica != nil || st.ReplicaAckWanted {
			signal(n.tidy)
		}
	}
	if slow {
		n.lookSlowly(ctx, run, st)
	}
}

// noteRefusal takes the result of a look. A refusal is an answer. But a server that hangs runs out of
// connections too, so after a timeout only a refusal of the account counts as one.
func (o *observer) noteRefusal(err error, stopping bool, now time.Duration) {
	o.refused = nil
	switch {
	case err == nil:
		o.timedOut = false
	case stopping: // it has removed its socket
	case mysqlctl.AccountRefused(err), mysqlctl.Refused(err) && !o.timedOut:
		o.refused, o.at, o.awaited, o.timedOut = err, now, false, false
	case errors.Is(err, context.DeadlineExceeded):
		o.timedOut = true
	}
}

// silence is how long mysqld has not answered, if that is long enough to say that it hangs. While
// this node rested nobody asked.
func (o *observer) silence(now, upSince time.Duration) time.Duration {
	if silent := now - max(o.at, o.asked-heartbeat, upSince, o.resumed); o.awaited && silent > lookTimeout {
		return silent
	}
	return 0
}

// hangs says that mysqld runs and does not answer.
func (n *Node) hangs() bool {
	if state, _ := n.mysqldState(); state == raftfsm.MysqldHung {
		return n.refusedFromTheStart() == nil
	}
	return n.silentFor() > 0
}

// silentFor is for how long a mysqld that has been up has not answered; 0 if it does.
func (n *Node) silentFor() time.Duration {
	n.sup.mu.Lock()
	upSince := n.sup.upSince
	n.sup.mu.Unlock()
	n.obs.mu.Lock()
	defer n.obs.mu.Unlock()
	return n.obs.silence(n.clock.Boottime(), upSince)
}

// lockedEvery is how often a replica looks whether accounts are locked here still.
const lockedEvery = time.Second

// lookSlowly looks at what rarely changes.
func (n *Node) lookSlowly(ctx context.Context, run uint64, st mysqlctl.Status) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	cluster, clusterErr := n.md.ClusterID(ctx)
	locked, lockedErr := n.md.LockedAccounts(ctx)
	accounts, accountsErr := n.md.ReplicationAccounts(ctx)
	if accountsErr == nil && accounts == nil {
		accounts = []string{}
	}
	logins, loginsErr := loginProblems(ctx, n.md)
	var asleepErr error
	asleep := 0
	if !st.SuperReadOnly {
		asleep, asleepErr = n.md.DisabledEvents(ctx)
	}
	n.obs.mu.Lock()
	defer n.obs.mu.Unlock()
	if n.obs.run != run {
		return
	}
	if clusterErr == nil {
		n.obs.cluster = cluster
	}
	if accountsErr == nil {
		n.obs.accounts = accounts
	}
	if lockedErr == nil {
		n.obs.locked = locked
	}
	if loginsErr == nil {
		n.obs.logins = logins
	}
	if asleepErr == nil {
		n.obs.asleep = asleep
	}
}

const (
	// hush is longer than a source that lives is silent: it sends a heartbeat four times a second.
	hush = 270 * time.Millisecond
	// hushEvery is how often is reported meanwhile, until it has lasted for hushMost: its host may be lost.
	hushEvery = 50 * time.Millisecond
	hushMost  = 2 * time.Second
)

// hushed says that nothing comes from the source, since a moment ago.
func (n *Node) hushed() bool {
	n.obs.mu.Lock()
	defer n.obs.mu.Unlock()
	c := n.obs.status.Replica
	return n.obs.seen && c != nil && c.IOState == "Yes" && c.HeartbeatAge > hush && c.HeartbeatAge < hushMost
}

// alertFor is for how long a node does not rest after it was asked for news.
const alertFor = time.Second

// Alert has it look at mysqld and report at once, and neither rest nor miss anything for a moment: the
// coordinator misses somebody.
func (n *Node) Alert() {
	n.obs.mu.Lock()
	n.obs.alert = n.clock.Boottime() + alertFor
	n.obs.mu.Unlock()
	n.Trigger()
}

func (n *Node) alerted() bool {
	n.obs.mu.Lock()
	defer n.obs.mu.Unlock()
	return n.clock.Boottime() <= n.obs.alert
}

// pause is the time until the next report, if nobody wants one before.
func (n *Node) pause() time.Duration {
	pause, hushed, now := wait.Next(), n.hushed(), n.clock.Boottime()
	o := &n.obs
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case hushed:
		pause = min(pause, hushEvery)
	case o.rest > heartbeat && !o.news && !o.awaited && now > o.alert:
		pause = wait.About(o.rest)
	}
	o.due = now + pause
	return pause
}

// keepReporting makes a report each heartbeat, and at once when triggered. It rests where that is allowed
// and nothing happens.
func (n *Node) keepReporting(ctx context.Context) error {
	tick, patience := time.NewTimer(0), time.NewTimer(0)
	defer tick.Stop()
	defer patience.Stop()
	for {
		if n.md != nil {
			patience.Reset(lookWait)
			select {
			case <-n.obs.look(n.clock.Boottime(), n.alerted()):
			case <-n.dead():
			case <-patience.C:
				n.checkDead()
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		n.push(ctx)
		tick.Reset(n.pause())
		select {
		case <-tick.C:
		case <-n.trigger:
		case <-ctx.Done():
		}
	}
}

// push sends a report without waiting for its answer.
func (n *Node) push(ctx context.Context) {
	select {
	case n.obs.slots <- struct{}{}:
	default:
		return // the next heartbeat tries again
	}
	r, at := n.report()
	if r.Mysqld == raftfsm.MysqldRunning && r.ServerUUID == "" {
		// It was not looked at since it runs, or since this agent does: the report
		// would say that it waits for nobody. Without an answer it hangs soon.
		<-n.obs.slots
		return
	}
	n.obs.sends.Go(func() {
		defer func() { <-n.obs.slots }()
		_, _ = n.send(ctx, r, at)
	})
}

// send sends a report and applies the grant that answers it.
func (n *Node) send(ctx context.Context, r raftfsm.Report, at time.Duration) (raftfsm.Grant, error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	g, err := n.cfg.Send(ctx, r)
	n.obs.mu.Lock()
	rested := n.obs.rest > 0
	n.obs.rest = 0
	if err == nil {
		n.obs.rest = g.Rest
	}
	n.obs.mu.Unlock()
	if err != nil {
		if rested { // there may be another coordinator
			n.Trigger()
		}
		return g, err
	}
	n.take(g, at)
	return g, nil
}

// Report is the last report that was made.
func (n *Node) Report() raftfsm.Report {
	n.obs.mu.Lock()
	defer n.obs.mu.Unlock()
	return n.obs.last
}

// report makes a report; the time is that from which its grant counts.
func (n *Node) report() (raftfsm.Report, time.Duration) {
	r := raftfsm.Report{Node: n.cfg.ID, Run: n.id, AgentVersion: n.cfg.Version, Mysqld: raftfsm.MysqldNone,
		Token: n.tokens.Now().Token, LeaseEpoch: n.lease.held(), Rebuild: n.copy.report()}
	if n.cfg.LastIndex != nil {
		r.LastIndex = n.cfg.LastIndex()
	}
	if n.cfg.Problems != nil {
		r.Problems = n.cfg.Problems()
	}
	if n.cfg.Archived != nil {
		r.Archived = n.cfg.Archived()
	}
	if n.cfg.Integrity != nil {
		r.Integrity = n.cfg.Integrity()
	}
	if n.cfg.VIPs != nil {
		r.VIPs = n.cfg.VIPs()
	}
	if n.cfg.Engines != nil {
		r.Engines = n.cfg.Engines()
	}
	r.Giving = n.cfg.Giving != nil && n.cfg.Giving()
	n.room.fill(&r)
	n.obs.own.fill(&r)
	var stateErr error
	var upSince, starting time.Duration
	dead := n.md != nil && n.isDead()
	if n.md != nil {
		starting = n.startingFor()
		r.Mysqld, stateErr = n.mysqldState()
		n.sup.mu.Lock()
		upSince = n.sup.upSince
		n.sup.mu.Unlock()
		unseen, refusal := n.refusal()
		if unseen {
			r.Mysqld, stateErr = raftfsm.MysqldStarting, refusal // nothing is known of it, but it does not hang
		}
		r.Problems = append(slices.Clip(r.Problems), n.controlProblems(refusal)...)
	}
	o := &n.obs
	o.mu.Lock()
	defer o.mu.Unlock()
	now := n.clock.Boottime()
	if o.due != 0 && now-o.due > pausedAfter {
		o.resumed = now
	}
	o.seq++
	r.Seq = o.seq
	if r.Mysqld == raftfsm.MysqldHung { // since it was found
		r.HungFor = now - max(upSince, o.resumed)
	}
	if r.Mysqld == raftfsm.MysqldStarting {
		r.HungFor = starting
	}
	switch {
	case r.Mysqld != raftfsm.MysqldRunning:
	case o.dumping:
		r.Mysqld, stateErr = raftfsm.MysqldDown, errors.New("mysqld crashed and is dumping its core")
	case dead:
		r.Mysqld, stateErr = raftfsm.MysqldDown, errExited
	default:
		if silent := o.silence(now, upSince); silent > 0 {
			r.Mysqld, r.HungFor = raftfsm.MysqldHung, silent
		}
		stateErr = o.err
	}
	if stateErr != nil && r.Mysqld != raftfsm.MysqldRunning {
		reportError(&r, stateErr)
	}
	if o.seen {
		fill(&r, &o.status)
		if o.status.NoClone && r.Mysqld == raftfsm.MysqldRunning {
			r.Engines = append(slices.Clip(r.Engines), raftfsm.EngineReport{Engine: raftfsm.EngineClone, No: "its clone plugin is not active"})
		}
		r.WaitingFor = min(r.WaitingFor, now-max(o.ackedAt, o.resumed))
		if let := o.status.Source.NoTx - o.noTx; o.noTx >= 0 && let > 0 && r.SourceOn {
			r.Unacked = uint64(let)
		}
		o.remember(r.Replica, now)
	}
	r.ClusterOnDisk, r.Locked = o.cluster, o.locked
	if o.seen {
		r.Accounts = o.accounts
		r.Problems = append(slices.Clip(r.Problems), o.logins...)
	}
	if !r.SuperReadOnly && o.seen {
		r.SleepingEvents = o.asleep
	}
	if n.cfg.Keeper != nil {
		n.cfg.Keeper.Fill(&r)
	}
	classifyErrors(&r)
	if o.disk != nil {
		problem := *o.disk
		problem.For = now - max(o.diskAt, o.resumed)
		r.Problems = append(slices.Clip(r.Problems), problem)
	}
	o.news = r.IsNews(&o.last)
	o.last = r
	return r, now
}

// refusal is the error with which mysqld refuses the agent now, if it does. unseen says that it has
// never let this agent read its status.
func (n *Node) refusal() (unseen bool, err error) {
	if err := n.refusedFromTheStart(); err != nil {
		return true, err
	}
	if !n.isUp() {
		return false, nil
	}
	n.obs.mu.Lock()
	defer n.obs.mu.Unlock()
	return n.obs.refused != nil && !n.obs.seen, n.obs.refused
}

// standsAgain is how soon an applier that is started after an error meets it again, at
// the longest.
const standsAgain = 5 * time.Second

// remember keeps telling an applier's error while it is not known whether that is over:
// each START makes it run for a moment.
func (o *observer) remember(c *raftfsm.ReplicaReport, now time.Duration) {
	switch {
	case c == nil:
		o.stood = ""
	case c.SQLError != "":
		o.stood, o.stoodAt = c.SQLError, now
	case now-o.stoodAt < standsAgain:
		c.SQLError = o.stood
	default:
		o.stood = ""
	}
}

// fill copies a status into a report.
func fill(r *raftfsm.Report, st *mysqlctl.Status) {
	r.Version, r.ServerUUID = st.Version, st.ServerUUID
	r.ReadOnly, r.SuperReadOnly = st.ReadOnly, st.SuperReadOnly
	r.Executed, r.Received, r.Purged = st.Executed, st.Received, st.Purged
	r.SourceOn, r.WaitFor, r.NoTx = st.Source.Enforced(), st.Source.WaitForCount, uint64(max(st.Source.NoTx, 0))
	r.Waiting, r.WaitingFor = st.Waiting, st.WaitingFor
	for _, p := range st.Problems {
		if p.Code == coded.CodeSyncRelay && !st.ReplicaAckWanted {
			continue // a receiver that does not acknowledge may be lazy; mysqlctl makes it so
		}
		r.Problems = append(r.Problems, raftfsm.Problem{Code: p.Code, Text: p.Text})
	}
	r.Attached, r.Dumps = dumps(st)
	c := st.Replica
	if c == nil {
		return
	}
	r.Replica = &raftfsm.ReplicaReport{
		SourceHost: c.SourceHost, SourcePort: c.SourcePort, SourceUUID: c.SourceUUID, User: c.User,
		IORunning: c.IOState == "Yes", IOWanted: c.IOState != "No", SQLRunning: c.SQLState == "Yes",
		IOError: c.IOError.Text, IOErrno: c.IOError.Number, SQLError: c.SQLError.Text, Damaged: c.SQLError.Damaged(),
		Silence: c.HeartbeatAge, Lag: max(c.Lag, 0), Ack: st.ReplicaAck, AckWanted: st.ReplicaAckWanted,
	}
	if c.HeartbeatAge < 0 {
		r.Replica.Silence = never
	}
}

// never is the silence of a source that never said anything.
const never = 365 * 24 * time.Hour

// dumps gives the server_uuids of the attached semi-sync replicas, and of all.
func dumps(st *mysqlctl.Status) (acking, all []string) {
	for _, d := range st.DumpThreads {
		all = append(all, d.ReplicaUUID)
		if d.SemiSync {
			acking = append(acking, d.ReplicaUUID)
		}
	}
	slices.Sort(acking)
	slices.Sort(all)
	return slices.Compact(acking), slices.Compact(all)
}
