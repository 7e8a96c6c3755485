package sim

import (
	"fmt"
	"reflect"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

type role int

const (
	roleNone role = iota
	roleReplica
	rolePrimary
)

// Agent models one node's agent: the token rules of R7, leases, the fence, and the effect of each Op
// (raftfsm/order.go) on its mysqld.
type Agent struct {
	w       *World
	id      raftfsm.NodeID
	md      *Mysqld // nil on a witness
	up      bool
	proc    *process
	watcher *watcher // nil if the agent does not watch for imports and resets

	// On disk.
	token raftfsm.Token
	last  *raftfsm.Order
	role  role
	epoch uint64

	// These survive a restart of the agent, but not of the host.
	leaseEpoch uint64
	leaseEnd   int64
	proven     int64 // for the checks: the true end of the last lease

	run            int
	seq            uint64
	sent           *raftfsm.Report // the last report
	idleInterval   int64           // the interval until the next report if nothing changes
	due            int64           // when the next report is due
	alert          int64           // until when the agent reports at the full rate
	upSince        int64
	armed          bool
	served         bool          // this agent process made the server writable
	declined       raftfsm.Token // of the last gentle seal that was declined
	fencing        bool
	cur            *task
	ordered        bool // an order wants mysqld up
	rebuild        *raftfsm.RebuildReport
	image          *Mysqld    // the finished copy
	old            *oldData   // the data that the last copy replaced
	retained       []*oldData // older data, retained while the new data lack some of them
	oldHasUnlogged bool       // the data being replaced may have rows without a GTID
	held           bool
	load           load
	final          *raftfsm.FinalPosition // set while the agent of a stopped primary exits
	stopsUntil     int64                  // until when the agent announces a stop of mysqld
	unackedEpoch   uint64                 // the epoch in which mysqld returned OK for unacknowledged commits
	left           bool                   // mysqld was shut down as a replica, and has not connected since
}

// task is an order that is being carried out.
type task struct {
	a     *Agent
	order raftfsm.Order
	ans   raftfsm.Answer
	reply func(raftfsm.Answer)
	dead  bool
	began int64
	until int64
}

func (a *Agent) leaseHeld() uint64 {
	if a.w.now < a.leaseEnd {
		return a.leaseEpoch
	}
	return 0
}

// start starts the agent. It kills the sessions of the previous agent, and fences a server that may be
// writable without a lease.
func (a *Agent) start() {
	a.up = true
	a.cur = nil
	a.armed = false
	a.fencing = false
	a.rebuild = nil
	a.held = false
	a.image, a.final = nil, nil
	a.ordered, a.served = false, a.leaseHeld() != 0
	a.run++
	a.declined = raftfsm.Token{}
	a.seq = 0
	a.upSince = a.w.now
	a.idleInterval = 0
	a.sent = nil
	a.alert = 0
	if a.md != nil && a.md.witness != nil {
		a.md.start()
	} else if a.md != nil && a.md.up {
		a.md.agentChanged()
		a.md.killSet()
		if !a.md.sro {
			a.armed = true
			a.resetChannelLater(a.epoch)
		}
	}
	run := a.run
	a.w.after(a.w.jitter(1, 200), func() { a.reportLoop(run) })
	a.w.after(a.w.jitter(1, 20), func() { a.supervise(run) })
	if x := a.watcher; x != nil {
		x.loading = x.found != nil
		x.lastLoader = a.w.now
		x.checked = 0
		x.uuid = ""
		x.executed = gtid.Set{}
		a.watch(run, a.w.now+watchInterval)
	}
}

func (a *Agent) kill() {
	a.up, a.cur = false, nil
	a.run++
	if a.md != nil && a.md.witness != nil { // a witness's log is part of the agent
		a.md.kill()
	} else if a.md != nil {
		a.md.agentChanged()
	}
}

// notify runs f in the agent's process, so not while the agent is frozen.
func (a *Agent) notify(f func()) { a.w.schedule(a.w.agentOf(a.id), 0, f) }

// reportLoop sends a report and schedules the next one.
func (a *Agent) reportLoop(run int) {
	if !a.up || a.run != run {
		return
	}
	last, next := a.sent, int64(200)
	a.report(nil)
	if last != nil && a.w.now > a.alert && !a.sent.ChangedSince(last) {
		next = max(next, a.idleInterval)
	}
	due := a.w.now + a.w.jitter(next-10, next+10)
	a.due = due
	a.w.after(due-a.w.now, func() {
		if a.due == due { // no report was requested meanwhile
			a.reportLoop(run)
		}
	})
}

// ask makes the agent report immediately, and at the full rate for a while.
func (a *Agent) ask() {
	if a.up {
		a.alert = a.w.now + 1000
		a.reportLoop(a.run)
	}
}

// supervise periodically fences and restarts mysqld as needed.
func (a *Agent) supervise(run int) {
	if !a.up || a.run != run {
		return
	}
	if m := a.md; m != nil && m.witness != nil {
		m.purgeLog()
	} else if m != nil {
		if m.up && !m.sro && !a.armed {
			a.armed = true
		}
		if !m.up {
			a.armed = false
		}
		if a.armed && a.leaseHeld() == 0 && !a.fencing {
			a.fence()
		}
		if !m.up && !m.starting && !m.unmounted && !a.held && (a.ordered || a.role != rolePrimary) {
			a.startMysqld()
		}
		a.dropOld()
	}
	a.w.after(a.w.jitter(10, 30), func() { a.supervise(run) })
}

func (a *Agent) startMysqld() {
	m, run := a.md, a.run
	a.renewCopiedIdentity()
	m.flavor.beforeStart()
	m.starting = true
	mrun := m.run
	a.w.schedule(a.w.mysqldOf(a.id), a.w.jitter(300, 1500), func() {
		if !m.starting || m.run != mrun {
			return
		}
		m.start()
		a.notify(func() {
			if a.run == run {
				a.ordered = false
				a.report(nil)
			}
		})
	})
}

// fence makes mysqld read-only or kills it, regardless of the order in progress.
func (a *Agent) fence() {
	a.fencing = true
	m, run, mrun := a.md, a.run, a.md.run
	if !m.usable() {
		a.armed, a.fencing = !a.mustKillToFence() || !a.killMysqld(notFenced), false
		return
	}
	done := false
	m.setReadOnly(func(ok bool) {
		a.notify(func() {
			if ok && a.run == run {
				done = true
				a.armed = false
				a.fencing = false
				a.report(nil)
			}
		})
	})
	m.flavor.unblockReadOnly()
	var late func()
	late = func() {
		if a.run != run || done {
			return
		}
		open := m.run == mrun && a.armed
		if open && m.setting != nil && m.rollingBack() && a.leaseHeld() == 0 { // the SET stays queued
			a.w.after(100, late)
			return
		}
		a.fencing = false
		switch {
		case !open:
		case a.mustKillToFence() && a.killMysqld(notFenced):
			a.armed = false
			a.report(nil)
		default: // retry, unless the agent has a lease by now
			m.killSet()
		}
	}
	a.w.after(500, late)
}

// makeReport polls mysqld.
func (a *Agent) makeReport() *raftfsm.Report {
	a.seq++
	r := &raftfsm.Report{Node: a.id, Run: fmt.Sprint(a.run), Seq: a.seq, Token: a.token, Level: raftfsm.LevelCurrent, Mysqld: raftfsm.MysqldNone,
		LeaseEpoch: a.leaseHeld(), LastIndex: a.w.index, Examined: &gtid.Set{}, Final: a.final}
	if a.rebuild != nil {
		c := *a.rebuild
		r.Rebuild = &c
	}
	if m := a.md; m != nil {
		r.Problems = append(r.Problems, a.stopProblems()...)
		switch {
		case m.starting:
			r.Mysqld = raftfsm.MysqldStarting
		case !m.up:
			r.Mysqld = raftfsm.MysqldDown
		case m.hung:
			r.Mysqld, r.HungFor = raftfsm.MysqldHung, ms(a.w.now-m.hungAt)
		default:
			r.Mysqld = raftfsm.MysqldRunning
			m.fill(r)
		}
		if a.watcher != nil {
			a.watcher.fill(r)
		}
		a.compareWithReplicas(r)
		a.slowPoll(r)
	}
	return r
}

// report sends a report, and calls then with the grant, or with ok set to false.
func (a *Agent) report(then func(g raftfsm.Grant, ok bool)) {
	r, at, run := a.makeReport(), a.w.now, a.run
	a.sent = r
	a.w.sendReport(a, r, func(g raftfsm.Grant, ok bool) {
		if a.run != run || !a.up {
			return
		}
		if ok && g.Lease > 0 {
			a.proven = max(a.proven, at+g.Lease.Milliseconds())
		}
		if a.w.Mutant("lease-from-receipt") {
			at = a.w.now
		}
		if ok {
			a.idleInterval = g.IdleInterval.Milliseconds()
			a.applyGrant(g, at)
		}
		if then != nil {
			then(g, ok)
		}
	})
}

func (a *Agent) applyGrant(g raftfsm.Grant, sentAt int64) {
	switch {
	case g.Epoch < a.token.Epoch:
	case g.Primary != a.id:
		if g.Epoch > a.leaseEpoch {
			a.leaseEnd = 0
		}
	case g.Lease > 0:
		end := sentAt + g.Lease.Milliseconds()
		if g.Epoch > a.leaseEpoch || g.Epoch == a.leaseEpoch && end > a.leaseEnd {
			a.leaseEpoch, a.leaseEnd = g.Epoch, end
		}
	}
}

// execute checks an order's token and carries the order out (R7).
func (a *Agent) execute(o raftfsm.Order, reply func(raftfsm.Answer)) {
	ans := raftfsm.Answer{Token: o.Token, Op: o.Op}
	refuse := func(code, err string) {
		ans.Code, ans.Err = code, err
		reply(ans)
	}
	if a.md == nil {
		refuse(coded.CodeFailed, "a witness has no mysqld")
		return
	}
	switch c := o.Token.Compare(a.token); {
	case a.final != nil:
		refuse(coded.CodeBusy, "the agent is stopping")
		return
	case c < 0, c == 0 && !reflect.DeepEqual(o, *a.last):
		if !a.w.Mutant("epoch-only-token") || o.Token.Epoch < a.token.Epoch {
			refuse(coded.CodeStaleToken, "stale")
			return
		}
	case c == 0 && a.cur != nil:
		refuse(coded.CodeBusy, "busy")
		return
	}
	if o.Token.Compare(a.token) >= 0 {
		a.token, a.last = o.Token, &o
	}
	a.w.happened("token", string(o.Op), a.id)
	if o.Op == raftfsm.OpPromote {
		a.role, a.epoch = rolePrimary, o.Token.Epoch
	}
	if a.cur != nil {
		a.cur.fail(coded.CodeStaleToken, "superseded by a newer order")
		a.cancelReadOnly()
	}
	t := &task{a: a, order: o, ans: ans, reply: reply, began: a.w.now, until: a.w.now + 10000}
	a.cur = t
	t.later(t.carryOutSlowly)
}

// later runs f after a short delay, unless the agent has died or a newer order has arrived.
func (t *task) later(f func()) {
	run, d := t.a.run, t.a.w.jitter(0, 6)
	if t.a.w.chance(2) { // an occasional slow statement
		d = t.a.w.jitter(0, 1000)
	}
	t.a.w.after(d, func() {
		if (!t.dead || t.a.w.Mutant("abandoned-sql")) && t.a.up && t.a.run == run {
			f()
		}
	})
}

func (t *task) finish() {
	if t.dead {
		return
	}
	t.dead = true
	t.a.load.orderEnded = t.a.w.now
	t.a.w.noteLateRemoteAcker(t.order, t.a.w.now-t.began)
	if o := t.order; o.Op == raftfsm.OpSeal && t.ans.OK && o.UUID != "" {
		t.ans.NoOps = t.a.md.examine(raftfsm.Errant(t.ans.Executed, t.ans.Received, o.Keep, o.UUID))
	}
	if t.a.cur == t {
		t.a.cur = nil
	}
	t.a.w.happened("done", string(t.order.Op), t.a.id)
	t.a.report(nil)
	t.reply(t.ans)
}

func (t *task) ok() { t.ans.OK = true; t.finish() }

func (t *task) fail(code, err string) { t.ans.Code, t.ans.Err = code, err; t.finish() }

// wait polls cond and calls then once it holds, or calls late after the timeout.
func (t *task) wait(timeout int64, cond func() bool, then, late func()) {
	end := t.a.w.now + timeout
	var poll func()
	poll = func() {
		switch {
		case cond():
			then()
		case t.a.w.now > end:
			late()
		default:
			t.later(poll)
		}
	}
	poll()
}

func (t *task) failed(why string) func() { return func() { t.fail(coded.CodeFailed, why) } }

func (t *task) ensureUp(then func()) {
	m := t.a.md
	if !m.up {
		t.a.ordered = true
	}
	t.wait(10000, m.usable, then, t.failed("mysqld does not start"))
}

func (t *task) carryOut() {
	a, m, o := t.a, t.a.md, t.order
	if m.witness != nil {
		t.runOnWitness()
		return
	}
	alive := func(then func()) {
		if !m.usable() {
			t.fail(coded.CodeFailed, "mysqld is not running")
			return
		}
		then()
	}
	switch o.Op {
	case raftfsm.OpSeal:
		t.seal()
	case raftfsm.OpPrepare:
		t.fetchLogEnd(func() {
			m.flavor.applyRelayLog()
			m.fetchAgentLog()
			t.wait(30000, func() bool { return m.usable() && len(m.relay) == 0 || m.applierFails() }, func() {
				t.position(true)
				t.ans.ApplierError = m.flavor.applierError()
				if t.ans.ApplierError != "" {
					t.fail(coded.CodeFailed, "applier: "+t.ans.ApplierError)
					return
				}
				t.ok()
			}, t.failed("not drained"))
		})
	case raftfsm.OpPromote:
		alive(func() { t.catchUp(func() { t.promote() }) })
	case raftfsm.OpBarrier:
		alive(func() { t.barrier() })
	case raftfsm.OpFollow:
		t.ensureUp(func() { t.follow() })
	case raftfsm.OpSetAcks:
		alive(func() {
			if a.role != rolePrimary || a.epoch != o.Token.Epoch || a.leaseHeld() != o.Token.Epoch {
				if !a.w.Mutant("epoch-only-token") {
					t.fail(coded.CodeFailed, "not the leased primary")
					return
				}
			}
			m.setAcks(o.K)
			t.ok()
		})
	case raftfsm.OpExclude:
		alive(func() {
			m.flag = false
			if m.io && !a.w.Mutant("flag-without-restart") {
				m.flavor.restartReceiver()
			}
			t.ok()
		})
	case raftfsm.OpLockOut:
		alive(func() {
			for _, id := range a.w.order {
				if (raftfsm.Member{ID: id}).ReplicationUser() == o.Account {
					m.accounts[id] = false
				}
			}
			m.killDump(o.UUID)
			t.ok()
		})
	case raftfsm.OpAccounts:
		alive(func() { t.accounts() })
	case raftfsm.OpReady:
		alive(func() {
			t.wait(10000, func() bool { return !m.usable() || m.executed.Contains(o.Await) }, func() {
				if !m.usable() {
					t.fail(coded.CodeFailed, "mysqld died")
					return
				}
				t.ok()
			}, t.failed("not caught up"))
		})
	case raftfsm.OpEvents:
		alive(t.ok)
	case raftfsm.OpExamine:
		m.examine(o.Await)
		t.ok()
	case raftfsm.OpInjectEmpty:
		alive(func() {
			if a.role != rolePrimary || a.epoch != o.Token.Epoch || a.leaseHeld() != o.Token.Epoch || m.sro || m.setting != nil {
				t.fail(coded.CodeFailed, "not the leased primary")
				return
			}
			for _, key := range o.Await.Minus(m.loggedS.Union(m.executed)).Each(1000) {
				m.commitAs(key, noOpBody, nil)
			}
			t.ok()
		})
	case raftfsm.OpStart:
		if o.Truncate && !m.up && !m.starting && a.role == rolePrimary && (a.epoch < o.Token.Epoch || a.w.Mutant("cut-early")) {
			_ = m.flavor.truncate(o.Keep) // if truncation is unsafe, the server is started and compared
		}
		t.ensureUp(func() {
			t.position(true)
			if a.role != rolePrimary || a.epoch < o.Token.Epoch && m.sro {
				a.role, a.epoch = roleNone, 0
			}
			t.ok()
		})
	case raftfsm.OpRebuild:
		t.rebuild()
	case raftfsm.OpSwap:
		t.swap()
	case raftfsm.OpEndRebuild:
		if r := a.rebuild; r != nil && r.Index == o.Lease && !r.Done && r.Err == "" {
			r.Err, a.image = "ended", nil
		}
		t.ok()
	default:
		panic("unknown op " + o.Op)
	}
}

// catchUp makes the target of a switchover execute the remaining transactions, and stop receiving, before it
// opens.
func (t *task) catchUp(then func()) {
	m := t.a.md
	if t.order.Await.IsEmpty() || t.a.w.Mutant("opens-early") {
		then()
		return
	}
	t.wait(1000, func() bool { return !m.usable() || m.executed.Contains(t.order.Await) }, func() {
		if !m.usable() {
			t.fail(coded.CodeFailed, "mysqld died")
			return
		}
		if !m.io {
			then()
			return
		}
		m.stopIO()
		t.later(then)
	}, func() { t.fail(coded.CodeBehind, "it lacks the last rows") })
}

func (t *task) promote() {
	a, m, o := t.a, t.a.md, t.order
	m.setAcks(o.K)
	open := func() {
		if !m.usable() || a.leaseHeld() != o.Token.Epoch && !a.w.Mutant("no-grant") {
			t.fail(coded.CodeNoGrant, "no lease")
			return
		}
		a.armed, a.served = true, true
		m.sro = false
		a.w.checkOpened(a, o.Token.Epoch)
		t.position(true)
		t.ok()
		a.resetChannelLater(o.Token.Epoch)
	}
	if a.w.Mutant("no-grant") {
		open()
		return
	}
	a.report(func(g raftfsm.Grant, ok bool) {
		if t.dead {
			return
		}
		if !ok || g.Primary != a.id || g.Epoch != o.Token.Epoch || g.Lease <= 0 {
			t.fail(coded.CodeNoGrant, "no lease")
			return
		}
		t.later(open)
	})
	t.a.w.after(2000, func() { t.failIf("no answer to the report") })
}

func (t *task) failIf(why string) {
	if !t.dead && t.order.Op == raftfsm.OpPromote {
		t.fail(coded.CodeFailed, why)
	}
}

// resetChannelLater removes the old replication channel, and empties the agent's log, shortly after a promotion.
func (a *Agent) resetChannelLater(epoch uint64) {
	run := a.run
	a.w.after(500, func() {
		if a.up && a.run == run && a.role == rolePrimary && a.epoch == epoch && a.md.usable() && !a.md.sro && a.md.channel != "" {
			a.md.reset()
			if l := a.md.agentLog; l != nil {
				l.txns = nil
			}
		}
	})
}

func (t *task) position(running bool) {
	m := t.a.md
	t.ans.Executed, t.ans.Received = m.nodePosition()
	t.ans.ServerUUID, t.ans.Running = m.uuid, running
}

// answerOnline answers with the position as SQL returns it. It fails for a server that has died meanwhile,
// whose binary log holds more than its engine has synced.
func (t *task) answerOnline() {
	if !t.a.md.usable() {
		t.fail(coded.CodeFailed, "mysqld died")
		return
	}
	t.position(true)
	t.ok()
}

func (t *task) offline() {
	m := t.a.md
	t.ans.Executed = m.offlinePosition()
	t.ans.Received = gtid.Set{}
	t.ans.ServerUUID = m.uuid
	t.ans.Running = false
	t.ok()
}

func (t *task) wasPrimary() bool {
	return t.a.role == rolePrimary || t.a.armed || t.a.md.up && (!t.a.md.sro || t.a.md.sourceOn)
}

func (t *task) seal() {
	m := t.a.md
	if !m.up && !m.starting && t.order.Former {
		t.offline()
		return
	}
	if t.wasPrimary() && m.up && t.order.Gentle {
		t.sealGently()
		return
	}
	if t.wasPrimary() && m.up {
		t.sealPrimary()
		return
	}
	if m.hung {
		t.stopReceiver()
		return
	}
	t.ensureUp(func() {
		t.wait(1000, func() bool { return !m.usable() || m.executed.Contains(t.order.Await) }, t.stopReceiver, t.stopReceiver)
	})
}

// sealPrimary makes a possibly writable server read-only, or kills it.
func (t *task) sealPrimary() {
	a, m := t.a, t.a.md
	returned := t.beginReadOnly()
	t.waitOrKill(returned, func() {
		a.armed = false
		m.stopIO()
		t.later(func() { t.answerOnline() })
	}, func() {
		needed := !m.up || !t.order.Former || a.role == rolePrimary || m.commitsWait()
		a.cancelReadOnly()
		if !needed || !a.killMysqld(notFenced) {
			t.fail(coded.CodeFailed, "not read-only")
			return
		}
		a.armed = false
		t.offline()
	})
}

// stopReceiver seals a replica. If STOP REPLICA does not return, mysqld is killed only if a failover needs
// its position.
func (t *task) stopReceiver() {
	a, m := t.a, t.a.md
	stops := func() bool { return !m.hung && !m.blocked() }
	if t.order.Former && a.role != rolePrimary {
		t.wait(1000, stops, t.sealReplica, t.failed("its receiver does not stop"))
		return
	}
	t.waitOrKill(stops, t.sealReplica, func() {
		a.w.checkNeeded(a, t.order)
		if !a.killMysqld(notSealed) {
			t.fail(coded.CodeFailed, "its receiver does not stop")
			return
		}
		t.sealReplica()
	})
}

// sealGently makes the primary read-only, or leaves it as it was.
func (t *task) sealGently() {
	a, m := t.a, t.a.md
	returned := false
	if !m.usable() {
		t.fail(coded.CodeFailed, "mysqld does not answer")
		return
	}
	if t.order.Token == a.declined {
		t.fail(coded.CodeBlocked, "declined already")
		return
	}
	m.setReadOnly(func(ok bool) { returned = ok })
	t.wait(300, func() bool { return returned || !m.usable() }, func() {
		if !m.usable() || !returned {
			t.fail(coded.CodeFailed, "mysqld died")
			return
		}
		a.armed = false
		m.stopIO()
		t.later(func() { t.answerOnline() })
	}, func() {
		a.cancelReadOnly()
		a.declined = t.order.Token
		t.fail(coded.CodeBlocked, "commits wait")
	})
}

func (t *task) sealReplica() {
	a, m := t.a, t.a.md
	t.ensureUp(func() {
		m.noticeRemoval()
		if m.lostLog() {
			t.fail(coded.CodeLogLost, "what the agent has acknowledged cannot be read")
			return
		}
		if a.w.Mutant("position-before-seal") {
			t.position(true)
			t.later(func() {
				m.stopIO()
				t.ok()
			})
			return
		}
		m.flavor.stopReceiver(t, func() {
			if m.link != nil || !a.w.Mutant("connecting-is-sealed") {
				m.stopIO()
			}
			t.later(func() { // read after the stop
				t.ans.ApplierError = m.flavor.applierError()
				t.answerOnline()
			})
		})
	})
}

// cancelReadOnly kills an order's pending SET super_read_only. The fence's SET has its own session.
func (a *Agent) cancelReadOnly() {
	if !a.fencing {
		a.md.killSet()
	}
}

// beginReadOnly returns a function to poll. It reports whether SET super_read_only has returned, and sends
// the SET if none is in progress.
func (t *task) beginReadOnly() (returned func() bool) {
	m := t.a.md
	var sent, done bool
	return func() bool {
		if !sent && m.usable() && !t.a.fencing {
			sent = true
			m.setReadOnly(func(ok bool) { sent, done = ok, ok })
			m.flavor.unblockReadOnly()
		}
		return m.usable() && (done || t.a.w.Mutant("variable-is-fenced"))
	}
}

// depose makes a former primary read-only before it replicates.
func (t *task) depose(then func()) {
	a := t.a
	t.wait(1000, t.beginReadOnly(), func() { a.armed = false; then() }, func() {
		a.cancelReadOnly()
		if a.mustKillToFence() && a.killMysqld(notFenced) {
			a.armed = false
		}
		t.fail(coded.CodeFailed, "not read-only")
	})
}

func (t *task) strays() []string {
	var out []string
	for _, d := range t.a.md.dumps {
		found := !d.ack
		for _, u := range t.order.Allowed {
			found = found || u == d.uuid
		}
		if !found {
			out = append(out, d.uuid)
		}
	}
	return out
}

func (t *task) barrier() {
	m := t.a.md
	for _, u := range t.strays() {
		m.killDump(u)
	}
	t.later(func() {
		switch {
		case !m.usable() || m.sro || m.setting != nil:
			t.fail(coded.CodeFailed, "1290: read-only")
			return
		case len(t.strays()) > 0:
			t.fail(coded.CodeStrayAcker, "stray")
			return
		}
		if !m.cluster {
			m.commit("schema", nil)
		}
		answered := false
		logged := !m.unlogged
		done := func(ok bool) {
			t.a.notify(func() {
				if t.dead {
					return
				}
				answered = true
				switch {
				case !ok:
					t.fail(coded.CodeFailed, "mysqld died")
				case !logged && !t.a.w.Mutant("barrier-unproven"):
					t.fail(coded.CodeFailed, "the barrier is in no binary log")
				case len(t.strays()) > 0:
					t.fail(coded.CodeStrayAcker, "stray")
				default:
					m.unacked = 0
					t.ok()
				}
			})
		}
		if logged {
			m.commit("barrier "+t.order.Token.String(), done)
		} else {
			done(true)
		}
		t.wait(10000, func() bool { return answered }, func() {}, t.failed("barrier: deadline"))
	})
}

func (t *task) follow() {
	a, m, o := t.a, t.a.md, t.order
	repoint := func() {
		if !m.usable() {
			t.fail(coded.CodeFailed, "mysqld died")
			return
		}
		if o.UUID != "" && o.UUID != m.uuid {
			t.fail(coded.CodeFailed, "the order is for other data")
			return
		}
		if m.sourceOn {
			m.setAcks(0)
		}
		if o.Discard {
			m.stopIO()
			m.sql = false
			m.discard()
			m.discardAgentLog()
		}
		m.flavor.repoint(t, o.Source.Node, o.Ack, func() {
			a.role, a.epoch = roleReplica, 0
			t.ok()
		})
	}
	if t.wasPrimary() || !m.sro {
		t.depose(repoint)
		return
	}
	repoint()
}

func (t *task) accounts() {
	m := t.a.md
	for _, acc := range t.order.Accounts {
		for _, id := range t.a.w.order {
			if (raftfsm.Member{ID: id}).ReplicationUser() != acc.User {
				continue
			}
			if _, there := m.accounts[id]; there && !t.order.Everywhere {
				m.accounts[id] = true
			} else if m.sro || m.setting != nil || !m.usable() {
				t.fail(coded.CodeFailed, "1290: read-only")
				return
			} else if t.order.Everywhere {
				m.commit("unlock "+string(id), nil)
			} else {
				m.commit("account "+string(id), nil)
			}
		}
	}
	if t.order.Everywhere {
		t.position(true)
	}
	t.ok()
}
