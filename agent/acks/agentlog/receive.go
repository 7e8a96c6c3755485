package agentlog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

const (
	heartbeat    = 500 * time.Millisecond // heartbeat interval of an idle source
	readTimeout  = 5 * time.Second        // read timeout of a connection
	queryTimeout = 10 * time.Second       // for logging in to the source and querying it
	// sourceCatchUp is how long the receiver keeps asking a source that refuses it for being ahead, as the target of
	// a switchover on MariaDB may do.
	sourceCatchUp = time.Second
	refusedPause  = 10 * time.Millisecond
)

// receive reads from the source, reconnecting until ctx is done. It sends the first attempt's result to first.
func (l *Log) receive(ctx context.Context, to target, first chan<- error) {
	report := func(err error) {
		select {
		case first <- err:
		default:
		}
	}
	for began := time.Now(); ctx.Err() == nil; {
		c, err := l.attach(ctx, &to)
		if refusal(err).SourceBehind() && time.Since(began) < sourceCatchUp {
			wait.Sleep(ctx, refusedPause)
			continue
		}
		if err == nil {
			l.mu.Lock()
			l.seen.connected = ctx.Err() == nil
			l.seen.err = ""
			l.seen.errno = 0
			l.seen.lastReceived = time.Now()
			l.seen.since = time.Now()
			l.seen.encrypted = false
			l.mu.Unlock()
			report(nil)
			err = l.consume(ctx, c, to)
			c.close()
			err = errors.Join(err, l.repair())
		}
		l.recordDisconnect(ctx, err)
		report(fmt.Errorf("%w: %w", mysqlctl.ErrNotConnected, err))
		if errors.Is(err, ErrEncrypted) {
			wait.Sleep(ctx, encryptedPause)
		}
		wait.Sleep(ctx, connectPause)
	}
	report(ctx.Err())
}

// recordDisconnect records why the connection failed.
func (l *Log) recordDisconnect(ctx context.Context, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.seen.connected {
		l.seen.connected = false
		l.seen.since = time.Now()
	}
	if ctx.Err() != nil || err == nil {
		return
	}
	if l.seen.err != err.Error() {
		l.cfg.Log.Debug("the witness is not receiving from its source", "err", err)
	}
	l.seen.err, l.seen.errno, l.seen.encrypted = err.Error(), refusal(err).Number, errors.Is(err, ErrEncrypted)
}

// consume writes the source's events to the log, and acknowledges them once they are synced to disk.
func (l *Log) consume(ctx context.Context, from *connection, to target) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(ctx, from.close)()
	a := &acker{l: l, to: from.Stream, on: to.ack, log: from.log, events: binlog.NewDecoder(), done: ctx.Done(), gate: from.gate}
	from.OnDrained(a.acknowledge) // what arrives during one sync shares the next
	handle := func(p binlog.Piece) error {
		if err := a.write(ctx, p); err != nil || !a.syncDue() {
			return err
		}
		return a.acknowledge()
	}
	for ctx.Err() == nil {
		if err := from.Next(handle); err != nil {
			cancel(err)
		}
	}
	return context.Cause(ctx)
}

// acker writes the events of one connection to the log, and acknowledges them by the source's file and position.
type acker struct {
	l            *Log
	to           *binlog.Stream
	on           bool
	log          string             // the UUID that the log had when the connection began
	unsynced     []*binlog.TxHeader // transactions written since the last sync
	unacked      int                // transactions received since the last acknowledgement
	events       *binlog.Decoder
	pos, acked   binlog.SourcePosition
	due          bool
	idle         bool // the source has nothing more to send
	synced       time.Time
	published    time.Time
	lastActivity time.Time // when activity was last recorded for reports
	begun        *binlog.TxHeader
	began        time.Time       // when the current transaction began
	received     gtid.Set        // the last result of Config.AwaitReceived
	gate         *encryptionGate // may be nil
	done         <-chan struct{} // closed when the connection is given up
}

func (a *acker) write(ctx context.Context, p binlog.Piece) error {
	if p.First {
		a.pos.Advance(p.Raw)
	}
	e, ours, err := a.events.Read(p)
	if err == nil && a.gate != nil {
		err = a.gate.admit(ctx, a.pos.File, p, e.Begins != nil)
	}
	if err != nil {
		return err
	}
	a.due = a.due || p.NeedsAck
	if e.Begins != nil && a.on {
		a.unacked++
	}
	if e.Idle { // acknowledge again when the source is idle, in case the last acknowledgement was lost
		a.due = a.due || a.on && a.pos != a.acked
	}
	a.idle = e.Idle
	a.recordActivity(e.Begins, ours && !e.Idle && !e.Format)
	if !ours || e.Idle {
		return nil
	}
	if await := a.l.cfg.AwaitReceived; e.Nontransactional && await != nil && !a.received.Has(a.begun.UUID, a.begun.Tag, a.begun.Number) {
		a.received, err = await(ctx, a.begun)
		if err != nil {
			return err
		}
	}
	a.l.files.Lock()
	defer a.l.files.Unlock()
	if err := a.l.reserve(e); err != nil {
		return a.l.writeFailed(err)
	}
	switch s := a.l.store; {
	case e.Format:
		s.SetFormat(e.Raw)
	case e.Begins != nil:
		a.unsynced = append(a.unsynced, e.Begins)
		err = s.Begin(e.Begins, e.Raw)
	default:
		err = s.Append(e.Raw)
	}
	return a.l.writeFailed(err)
}

// longTransaction is how long a transaction must take to arrive before the node reports its transfer as progress.
// Shorter transactions show their progress by being acknowledged; merely receiving them proves nothing.
const longTransaction = 200 * time.Millisecond

// recordActivity records when data last arrived and whether a long transaction is arriving, for the node's report.
func (a *acker) recordActivity(begins *binlog.TxHeader, part bool) {
	now := time.Now()
	if begins != nil {
		a.begun = begins
		a.began = now
	}
	if now.Sub(a.lastActivity) < publishEvery {
		return
	}
	a.lastActivity = now
	a.l.mu.Lock()
	defer a.l.mu.Unlock()
	a.l.seen.lastReceived = now
	a.l.seen.long = ""
	if part && a.begun != nil && now.Sub(a.began) > longTransaction {
		a.l.seen.lastPart, a.l.seen.long = now, a.begun.String()
	}
}

// syncEvery is the sync interval while the source sends continuously.
const syncEvery = 200 * time.Millisecond

func (a *acker) syncDue() bool { return time.Since(a.synced) > syncEvery }

// acknowledge syncs everything received and acknowledges it.
func (a *acker) acknowledge() error {
	l := a.l
	l.files.Lock()
	whole := l.store.AtBoundary()
	// Sync a large transaction while it arrives, so that its commit does not wait for one long sync at the end.
	early := !whole && a.syncDue() && time.Since(a.began) > longTransaction
	maySync := whole || early
	if !maySync || (!a.due && !a.idle && !a.syncDue()) {
		l.files.Unlock()
		return nil
	}
	a.synced = time.Now()
	err := l.sync()
	l.files.Unlock()
	if err != nil || !whole {
		return err
	}
	wanted, err := a.recordSynced()
	if err != nil {
		return err
	}
	if wanted && a.due && a.on {
		if err := a.sendAck(); err != nil {
			return err
		}
	}
	if !a.idle && time.Since(a.published) < publishEvery {
		return nil
	}
	a.published = time.Now()
	return l.failed(l.publishSet())
}

// recordSynced adds the synced transactions to the log's GTID set before they are acknowledged. It returns false
// if the receiver has been stopped, because the node may already have reported its final position.
func (a *acker) recordSynced() (wanted bool, err error) {
	a.l.mu.Lock()
	defer a.l.mu.Unlock()
	if a.log != a.l.seen.uuid {
		return false, errReplaced
	}
	select {
	case <-a.done:
		return false, nil
	default:
	}
	a.l.seen.recent, a.unsynced = append(a.l.seen.recent, a.unsynced...), a.unsynced[:0]
	return true, nil
}

// publishEvery is how often the reported GTID set is refreshed under load. Computing a large set is slow.
const publishEvery = 50 * time.Millisecond

// sendAck sends the acknowledgement, after the delay of Config.Pace.
func (a *acker) sendAck() error {
	if pace := a.l.cfg.Pace; pace != nil {
		began := time.Now()
		pace(a.done, a.unacked)
		a.synced = a.synced.Add(time.Since(began)) // the data that arrives during the delay is synced and acknowledged together
		select {
		case <-a.done:
			return nil
		default:
		}
	}
	a.due = false
	a.acked = a.pos
	a.unacked = 0
	return a.to.Acknowledge(a.pos.File, a.pos.Offset)
}

// publishSet updates the synced GTID set in the node's report. Unlike publish, it does not inspect every file.
func (l *Log) publishSet() error {
	l.files.Lock()
	defer l.files.Unlock()
	set, err := l.store.Set()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.seen.setDurable(set)
		l.seen.lastReceived = time.Now()
	}
	return err
}
