package observer

import (
	"context"
	"errors"
	"slices"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// minSilence is how long a source must send nothing to count as silent. A healthy source sends four
	// heartbeats a second.
	minSilence = 270 * time.Millisecond
	// SilenceEvery is the shorter report interval while the source sends nothing, because its host may be down.
	// The normal interval applies again after silenceMax.
	SilenceEvery = 50 * time.Millisecond
	silenceMax   = 2 * time.Second
)

// sourceSilent reports whether the replication source has sent nothing for between minSilence and silenceMax.
func (o *Observer) sourceSilent() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.status.Replica
	return o.seen && c != nil && c.IOState == "Yes" && c.HeartbeatAge > minSilence && c.HeartbeatAge < silenceMax
}

// AlertFor is how long [Observer.Alert] keeps an idle node from reducing the frequency of its reports.
const AlertFor = time.Second

// Alert makes the observer poll and report at once, and keep reporting at the full rate for AlertFor.
// The coordinator asks for this when it has lost contact with a node, or needs to know about a disk. The disk is
// therefore probed too, unless that would delay the commits of a healthy primary.
func (o *Observer) Alert() {
	o.mu.Lock()
	o.alert = o.clock.Boottime() + AlertFor
	if o.status.SuperReadOnly || o.disk != nil {
		wait.Signal(o.probeNow)
	}
	o.mu.Unlock()
	o.Trigger()
}

// pause returns the time until the next report, unless one is triggered earlier.
func (o *Observer) pause() time.Duration {
	pause, silent, now := wait.Next(), o.sourceSilent(), o.clock.Boottime()
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case silent:
		pause = min(pause, SilenceEvery)
	case o.idleInterval > Heartbeat && !o.changed && !o.awaited && now > o.alert:
		pause = wait.About(o.idleInterval)
	}
	o.due = now + pause
	return pause
}

// RunReports sends a report at each heartbeat, and at once when triggered. It slows down while nothing
// happens, if the coordinator allows that.
func (o *Observer) RunReports(ctx context.Context) error {
	tick, timeout := time.NewTimer(0), time.NewTimer(0)
	defer tick.Stop()
	defer timeout.Stop()
	for {
		if o.md.Process != nil {
			timeout.Reset(PollWait)
			select {
			case <-o.requestPoll(o.clock.Boottime()):
			case <-o.md.Process.Dead():
			case <-timeout.C:
			case <-ctx.Done():
			}
			o.sup.CheckDead()
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		o.push(ctx)
		pause := o.pause()
		due := time.Now().Add(pause)
		tick.Reset(pause)
		select {
		case <-tick.C:
			o.cfg.Slowdown.WokeLate(time.Since(due))
		case <-o.trigger:
		case <-ctx.Done():
		}
	}
}

// push sends a report without waiting for its answer.
func (o *Observer) push(ctx context.Context) {
	select {
	case o.slots <- struct{}{}:
	default:
		return // the next heartbeat tries again
	}
	r, at := o.report()
	if !r.Informed() { // if the polls keep failing, a later report shows mysqld as hung
		<-o.slots
		return
	}
	o.sends.Go(func() {
		defer func() { <-o.slots }()
		_, _ = o.send(ctx, r, at)
	})
}

// send sends a report to the coordinator and applies the leases in its reply.
func (o *Observer) send(ctx context.Context, r raftfsm.Report, at time.Duration) (raftfsm.Grant, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeutil.SendTimeout)
	defer cancel()
	g, err := o.cfg.Send(ctx, o.withProgress(r))
	o.mu.Lock()
	wasIdle := o.idleInterval > 0
	o.idleInterval = 0
	if err == nil {
		o.idleInterval = g.IdleInterval
		o.compareDisks = g.CompareDisks
	}
	o.mu.Unlock()
	if err != nil {
		if wasIdle { // the coordinator may have changed
			o.Trigger()
		}
		return g, err
	}
	o.fence.ApplyGrant(g, at)
	o.cfg.Slowdown.SetCluster(g)
	return g, nil
}

// Trigger sends a report at once.
func (o *Observer) Trigger() { wait.Signal(o.trigger) }

// Wait waits for the reports that are in flight.
func (o *Observer) Wait() { o.sends.Wait() }

// RequestGrant asks the coordinator for the current epoch and lease without polling mysqld, and applies the reply.
func (o *Observer) RequestGrant(ctx context.Context) (raftfsm.Grant, error) {
	r, at := o.report()
	r.GrantOnly = true
	return o.send(ctx, r, at)
}

// FreshPoll is how long [Observer.ReportNow] waits for mysqld's status before it sends the report anyway.
const FreshPoll = 200 * time.Millisecond

// ReportNow polls mysqld and sends a report. A new primary calls it before it answers the promote order. Otherwise
// the coordinator could see new transactions on a replica first, and mistake them for errant transactions.
func (o *Observer) ReportNow(ctx context.Context) {
	_ = o.Deliver(ctx) // on failure the next report carries the same facts
}

// Deliver is like ReportNow, but fails unless the coordinator has the report.
func (o *Observer) Deliver(ctx context.Context) error {
	timer := time.NewTimer(FreshPoll)
	defer timer.Stop()
	select {
	case <-o.requestPoll(o.clock.Boottime()):
	case <-timer.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	r, at := o.report()
	_, err := o.send(ctx, r, at)
	return err
}

// LastReport returns the last report that was made.
func (o *Observer) LastReport() raftfsm.Report {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.last
}

// report builds a report and returns it with its creation time. A lease granted in reply runs from that time.
func (o *Observer) report() (raftfsm.Report, time.Duration) {
	r := o.cfg.NewReport()
	var stateErr error
	var upSince, starting time.Duration
	dead := o.md.Process != nil && o.sup.IsDead()
	if o.md.Process != nil {
		starting = o.sup.StartingFor()
		r.Mysqld, stateErr = o.sup.State()
		upSince = o.sup.UpSince()
		unseen, refusal := o.refusal()
		if unseen {
			// mysqld rejects the agent, so its state is unknown, but it is not hung
			r.Mysqld = raftfsm.MysqldStarting
			stateErr = refusal
		}
		r.Problems = append(slices.Clip(r.Problems), o.controlProblems(refusal)...)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	now := o.clock.Boottime()
	if o.due != 0 && now-o.due > pausedAfter {
		o.resumed = now
	}
	o.noticePause(now)
	o.seq++
	r.Seq = o.seq
	if r.Mysqld == raftfsm.MysqldHung { // mysqld has not answered since the agent found it running
		r.HungFor = now - max(upSince, o.resumed)
	}
	if r.Mysqld == raftfsm.MysqldStarting {
		r.HungFor = starting
	}
	switch {
	case r.Mysqld != raftfsm.MysqldRunning:
	case o.dumping:
		r.Mysqld, stateErr = raftfsm.MysqldDown, errors.New("mysqld crashed and is writing a core file")
	case dead:
		r.Mysqld = raftfsm.MysqldDown
		stateErr = supervisor.ErrExited
	default:
		if silent := o.silence(now, upSince); silent > 0 {
			r.Mysqld = raftfsm.MysqldHung
			r.HungFor = silent
		} else if o.awaited && r.Slowdown > 0 {
			r.PollingFor = now - o.asked
		}
		stateErr = o.err
	}
	if r.Mysqld == raftfsm.MysqldDown {
		o.endUnwatched()
	}
	if stateErr != nil && r.Mysqld != raftfsm.MysqldRunning {
		supervisor.ReportError(&r, stateErr)
	}
	if o.seen {
		fill(&r, &o.status)
		r.Stale = r.Mysqld == raftfsm.MysqldRunning && o.refused == nil && o.changesSeen != o.changes
		if o.status.NoClone && r.Mysqld == raftfsm.MysqldRunning {
			r.Engines = append(slices.Clip(r.Engines), raftfsm.EngineReport{Engine: raftfsm.EngineClone, Unavailable: "its clone plugin is not active"})
		}
		r.WaitingFor = min(r.WaitingFor, max(o.at-max(o.ackedAt, o.resumed), 0)) // nothing is known since the last poll
		if unacked := o.status.Source.NoTx - o.noTx; o.noTx >= 0 && unacked > 0 && r.SourceOn {
			r.Unacked = uint64(unacked)
		}
		o.holdApplierError(r.Replica, now)
		r.Accounts = o.accounts
		r.AckWaits = o.acks.reported
		r.Problems = append(slices.Clip(r.Problems), o.logins...)
		if !r.SuperReadOnly {
			r.DisabledEvents = o.disabledEvents
		}
	}
	r.ClusterOnDisk, r.Locked, r.FoundAsync = o.cluster, o.locked, o.async.marked.Load()
	if o.cfg.FillWitness != nil {
		o.cfg.FillWitness(&r)
	}
	classifyErrors(&r)
	if o.probedAt > 0 {
		r.DiskProbeAge = max(now-o.probedAt, 1)
	}
	o.speed.fill(&r)
	if o.disk != nil {
		problem := *o.disk
		problem.For = now - max(o.diskAt, o.resumed)
		r.Problems = append(slices.Clip(r.Problems), problem)
	}
	if r.ChangedSince(&o.last) {
		o.busyUntil = now + Heartbeat/2 // a report that is triggered sooner finds no change even under load
	}
	o.changed = now < o.busyUntil
	o.last = r
	r.UnwritableFor = o.unwritable.update(&r, now) // last, because its growth is no change
	return r, now
}

// refusal returns the error with which mysqld currently refuses the agent, if any. unseen is true if
// this agent has never been able to read its status.
func (o *Observer) refusal() (unseen bool, err error) {
	if err := o.sup.RefusedFromStart(); err != nil {
		return true, err
	}
	if !o.sup.IsUp() {
		return false, nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.refused != nil && !o.seen, o.refused
}

// applierErrorHold is the longest that a restarted applier takes to hit the same error again.
const applierErrorHold = 5 * time.Second

// applierError is an error that stopped the applier.
type applierError struct {
	text  string
	class raftfsm.ErrorClass
	seen  time.Duration // when it was last seen
}

// holdApplierError keeps an applier error in the reports for applierErrorHold. Each START REPLICA clears the
// error for a moment, even if the applier is about to fail again.
func (o *Observer) holdApplierError(c *raftfsm.ReplicaReport, now time.Duration) {
	switch {
	case c == nil:
		o.applierErr = applierError{}
	case c.SQLError != "":
		o.applierErr = applierError{text: c.SQLError, class: c.SQLClass, seen: now}
	case now-o.applierErr.seen < applierErrorHold:
		c.SQLError = o.applierErr.text
		c.SQLClass = o.applierErr.class
	default:
		o.applierErr = applierError{}
	}
}

// fill copies mysqld's status into a report.
func fill(r *raftfsm.Report, st *mysqlctl.Status) {
	r.Version = st.Version
	r.ServerUUID = st.ServerUUID
	r.Flavor, _ = FlavorOf(st.Version) // a server of an unsupported version has no status
	r.ReadOnly = st.ReadOnly
	r.SuperReadOnly = st.SuperReadOnly
	r.Executed = st.Executed
	r.Received = st.Received
	r.Purged = st.Purged
	r.SourceOn = st.Source.Enforced()
	r.WaitFor = st.Source.WaitForCount
	r.NoTx = uint64(max(st.Source.NoTx, 0))
	r.Waiting = st.Waiting
	r.WaitingFor = st.WaitingFor
	r.AgentAcks = st.OnlyAgentAcks
	r.EncryptsLogs = st.EncryptsLogs
	for _, p := range st.Problems {
		if p.Code == coded.CodeSyncRelay && !st.ReplicaAckWanted {
			continue // a replica that does not acknowledge need not sync its relay log
		}
		r.Problems = append(r.Problems, raftfsm.Problem{Code: p.Code, Text: p.Text})
	}
	r.Attached, r.Dumps = AttachedReplicas(st)
	c := st.Replica
	if c == nil {
		return
	}
	r.Replica = &raftfsm.ReplicaReport{
		SourceHost: c.SourceHost, SourcePort: c.SourcePort, SourceUUID: c.SourceUUID, User: c.User,
		IORunning: c.IOState == "Yes", IOWanted: c.IOState != "No", SQLRunning: c.SQLState == "Yes",
		IOError: c.IOError.Text, IOErrno: c.IOError.Number,
		SQLError: c.SQLError.Text, SQLClass: applierErrorClass(c.SQLError), Damaged: c.SQLError.Damaged(),
		Silence: c.HeartbeatAge, Lag: max(c.Lag, 0), Ack: st.ReplicaAck, AckWanted: st.ReplicaAckWanted,
	}
	if c.HeartbeatAge < 0 {
		r.Replica.Silence = never
	}
}

// never is the value of Silence in the report of a replica that has never received anything from its source.
const never = 365 * 24 * time.Hour

// AttachedReplicas returns the server_uuids of the attached semi-sync replicas, and of all replicas.
func AttachedReplicas(st *mysqlctl.Status) (acking, all []string) {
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
