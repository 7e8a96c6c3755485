package agentlog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"strconv"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"golang.org/x/sync/semaphore"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

const (
	heartbeat    = 500 * time.Millisecond // heartbeat interval of an idle source
	readTimeout  = 5 * time.Second        // read timeout of a connection
	queryTimeout = 10 * time.Second       // for logging in to the source and querying it
	queueBytes   = 8 << 20
	queueEvents  = 4096
)

// receive reads from the source, reconnecting until ctx is done. It sends the first attempt's result to first.
func (l *Log) receive(ctx context.Context, to target, first chan<- error) {
	report := func(err error) {
		select {
		case first <- err:
		default:
		}
	}
	for ctx.Err() == nil {
		c, stream, err := l.attach(ctx, to)
		if err == nil {
			l.mu.Lock()
			l.seen.connected, l.seen.err, l.seen.errno = ctx.Err() == nil, "", 0
			l.seen.lastReceived, l.seen.since = time.Now(), time.Now()
			l.mu.Unlock()
			report(nil)
			err = l.consume(ctx, stream, to)
			_ = c.Close()
			err = errors.Join(err, l.repair())
		}
		l.recordDisconnect(ctx, err)
		report(fmt.Errorf("%w: %w", mysqlctl.ErrNotConnected, err))
		wait.Sleep(ctx, connectPause)
	}
	report(ctx.Err())
}

// recordDisconnect records why the connection failed.
func (l *Log) recordDisconnect(ctx context.Context, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.seen.connected {
		l.seen.connected, l.seen.since = false, time.Now()
	}
	if ctx.Err() != nil || err == nil {
		return
	}
	if l.seen.err != err.Error() {
		l.cfg.Log.Debug("the witness is not receiving from its source", "err", err)
	}
	l.seen.err, l.seen.errno = err.Error(), 0
	if server, ok := errors.AsType[*mysql.MyError](err); ok {
		l.seen.errno = int(server.Code)
	}
}

// errReplaced stops acknowledgements when a damaged log has been replaced: the coordinator's order was for the old log.
var errReplaced = errors.New("the log was damaged and has been replaced")

// attach connects to the source as a replica, and enables semi-sync if to.ack is set.
func (l *Log) attach(ctx context.Context, to target) (*client.Conn, *binlog.Stream, error) {
	if err := l.repair(); err != nil { // repair first: commits would wait for a semi-sync replica that cannot write
		return nil, nil, err
	}
	if _, uuid := l.Position(); to.ack && uuid != to.log {
		return nil, nil, errReplaced
	}
	tls, err := l.cfg.TLS(ctx, to.Host, to.Port)
	if err != nil {
		return nil, nil, err
	}
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		return l.cfg.Names.Dial(ctx, addr, func(_ context.Context, addr string) (net.Conn, error) {
			return binlog.Dial(queryTimeout)(ctx, network, addr) // the connection ends with this context
		})
	}
	c, err := client.ConnectWithDialer(ctx, "tcp", net.JoinHostPort(to.Host, strconv.Itoa(to.Port)), to.User, to.Password, "", dial,
		func(c *client.Conn) error {
			if tls != nil {
				c.SetTLSConfig(tls)
			}
			return nil
		})
	if err != nil {
		return nil, nil, err
	}
	stream, err := l.requestDump(c, to)
	if err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	return c, stream, nil
}

// requestDump asks the source to send the transactions that the local log does not have yet.
func (l *Log) requestDump(c *client.Conn, to target) (*binlog.Stream, error) {
	r, err := c.Execute("SELECT @@global.server_uuid, @@global.gtid_executed, @@global.gtid_purged")
	if err != nil {
		return nil, err
	}
	var texts [3]string
	for i := range texts {
		if texts[i], err = r.GetString(0, i); err != nil {
			return nil, err
		}
	}
	if to.UUID != "" && texts[0] != to.UUID { // a different server may lack transactions that the log already has
		return nil, fmt.Errorf("the source has server_uuid %s, expected %s", texts[0], to.UUID)
	}
	executed, err := gtid.Parse(texts[1])
	if err != nil {
		return nil, err
	}
	purged, err := gtid.Parse(texts[2])
	if err != nil {
		return nil, err
	}
	var have gtid.Set
	var uuid, acksFor string
	if l.cfg.LocalUUID != nil {
		have, uuid, err = l.prepareAgentLog(purged)
		acksFor = l.cfg.LocalUUID()
	} else {
		have, uuid, err = l.prepareWitnessLog(executed, purged, to.ack)
		acksFor = uuid
	}
	if err != nil {
		return nil, err
	}
	stream, err := binlog.Subscription{ServerID: l.cfg.ServerID(), UUID: uuid, AcksFor: acksFor, Acks: to.ack, Have: have,
		Heartbeat: heartbeat, ReadTimeout: readTimeout}.Begin(c)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	l.seen.source, l.seen.goal = texts[0], executed
	l.mu.Unlock()
	return stream, nil
}

// durable syncs the log and returns its GTID set. The sync is needed because a source treats the GTID set that
// a connecting replica sends as acknowledged. The caller holds l.files.
func (l *Log) durable() (gtid.Set, error) {
	if err := l.sync(); err != nil {
		return gtid.Set{}, err
	}
	set, err := l.store.Set()
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.seen.setDurable(set)
	}
	return set, err
}

// prepareWitnessLog returns the GTID set and the UUID with which a witness connects to its source. A witness that is
// not acknowledging first empties its log if the log is too large or the source has purged the next transactions.
func (l *Log) prepareWitnessLog(executed, purged gtid.Set, ack bool) (have gtid.Set, uuid string, err error) {
	l.files.Lock()
	defer l.files.Unlock()
	if have, err = l.durable(); err != nil {
		return have, "", err
	}
	l.mu.Lock()
	full := l.full()
	l.mu.Unlock()
	if !have.IsEmpty() && (!have.Contains(purged) || full && !ack) {
		if ack {
			return have, "", coded.Refused(coded.CodeFailed, "the source has purged transactions that the witness log needs next")
		}
		l.cfg.Log.Warn("resetting the witness log", "full", full, "ends", have, "source_begins_behind", purged)
		gone := executed
		if full { // the witness has left the ack set
			gone = have
		}
		if err := l.reset(gone); err != nil {
			return have, "", err
		}
		have = gtid.Set{}
	}
	if have.IsEmpty() {
		have = l.cfg.Held().Intersect(executed).Union(purged)
		if full { // otherwise the log would fill up again immediately
			have = executed
		}
		l.store.Before = have
		if err := l.publish(); err != nil {
			return have, "", err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return have, l.seen.uuid, nil
}

// ErrGap means that the source has purged transactions that both the log and the local mysqld lack.
var ErrGap = errors.New("the source has purged transactions that are still needed")

// prepareAgentLog returns the GTID set and the UUID with which a replica's agent connects to the source.
// An empty log starts from the gtid_executed of the local mysqld.
func (l *Log) prepareAgentLog(purged gtid.Set) (have gtid.Set, uuid string, err error) {
	l.files.Lock()
	defer l.files.Unlock()
	if have, err = l.durable(); err != nil {
		return have, "", err
	}
	if have.IsEmpty() {
		have = l.cfg.Held()
		l.store.Before = have
	}
	if !have.Contains(purged) {
		return have, "", ErrGap
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen.setDurable(have)
	return have, l.seen.uuid, nil
}

// consume writes the source's events to the log, and acknowledges them once they are synced to disk.
func (l *Log) consume(ctx context.Context, from *binlog.Stream, to target) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	in, queued := make(chan binlog.Piece, queueEvents), semaphore.NewWeighted(queueBytes)
	go func() {
		defer close(in)
		for {
			err := from.Next(func(p binlog.Piece) error {
				if err := queued.Acquire(ctx, int64(len(p.Raw))); err != nil {
					return err
				}
				select {
				case in <- p:
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			})
			if err != nil {
				cancel(err)
				return
			}
		}
	}()
	a := &acker{l: l, to: from, on: to.ack, log: to.log, events: binlog.NewDecoder(), done: ctx.Done()}
	for {
		var p binlog.Piece
		var more bool
		select {
		case p, more = <-in:
		default: // no more input is waiting, so sync now
			if err := a.acknowledge(); err != nil {
				return err
			}
			p, more = <-in
		}
		if !more {
			return context.Cause(ctx)
		}
		if err := a.write(p); err != nil {
			return err
		}
		queued.Release(int64(len(p.Raw)))
		if a.syncDue() {
			if err := a.acknowledge(); err != nil {
				return err
			}
		}
	}
}

// acker writes the events of one connection to the log, and acknowledges them by the source's file and position.
type acker struct {
	l            *Log
	to           *binlog.Stream
	on           bool
	log          string             // the UUID that the log must have to acknowledge
	unsynced     []*binlog.TxHeader // transactions written since the last sync
	events       *binlog.Decoder
	file         string
	pos          uint64
	acked        uint64 // the last acknowledged position in file
	due          bool
	idle         bool // the source has nothing more to send
	synced       time.Time
	published    time.Time
	lastActivity time.Time // when activity was last recorded for reports
	begun        *binlog.TxHeader
	began        time.Time       // when the current transaction began
	done         <-chan struct{} // closed when the connection is given up
}

func (a *acker) write(p binlog.Piece) error {
	if p.First {
		a.trackPosition(p.Raw)
	}
	e, ours, err := a.events.Read(p)
	if err != nil {
		return err
	}
	a.due = a.due || p.NeedsAck
	if e.Idle { // acknowledge again when the source is idle, in case the last acknowledgement was lost
		a.due = a.due || a.on && a.pos != a.acked
	}
	a.idle = e.Idle
	a.recordActivity(e.Begins, ours && !e.Idle && !e.Format)
	if !ours || e.Idle {
		return nil
	}
	a.l.files.Lock()
	defer a.l.files.Unlock()
	if err := a.l.reserve(e); err != nil {
		return a.l.failed(err)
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
	return a.l.failed(err)
}

// longTransaction is how long a transaction must take to arrive before the node reports its transfer as progress.
// Shorter transactions show their progress by being acknowledged; merely receiving them proves nothing.
const longTransaction = 200 * time.Millisecond

// recordActivity records when data last arrived and whether a long transaction is arriving, for the node's report.
func (a *acker) recordActivity(begins *binlog.TxHeader, part bool) {
	now := time.Now()
	if begins != nil {
		a.begun, a.began = begins, now
	}
	if now.Sub(a.lastActivity) < publishEvery {
		return
	}
	a.lastActivity = now
	a.l.mu.Lock()
	defer a.l.mu.Unlock()
	a.l.seen.lastReceived, a.l.seen.long = now, ""
	if part && a.begun != nil && now.Sub(a.began) > longTransaction {
		a.l.seen.lastPart, a.l.seen.long = now, a.begun.String()
	}
}

// trackPosition tracks the source's file and position. Events carry only 32 bits of the position.
func (a *acker) trackPosition(raw []byte) {
	if replication.EventType(raw[4]) == replication.ROTATE_EVENT {
		body := raw[replication.EventHeaderSize:]
		if n := len(raw) - checksumSize; n > replication.EventHeaderSize+8 && crc32.ChecksumIEEE(raw[:n]) == binary.LittleEndian.Uint32(raw[n:]) {
			body = body[:len(body)-checksumSize]
		}
		if len(body) > 8 {
			a.pos, a.file, a.acked = binary.LittleEndian.Uint64(body), string(body[8:]), 0
		}
		return
	}
	if low := uint64(binary.LittleEndian.Uint32(raw[13:])); low != 0 {
		high := a.pos >> 32
		if low < a.pos&(1<<32-1) {
			high++
		}
		a.pos = high<<32 | low
	}
}

const checksumSize = 4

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
	if !whole && !early || !a.due && !a.idle && !a.syncDue() {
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
	if a.on && a.log != a.l.seen.uuid {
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

// sendAck sends the acknowledgement, after the delay that Config.Pause asks for.
func (a *acker) sendAck() error {
	l := a.l
	if l.cfg.Pause != nil {
		if d := l.cfg.Pause(); d > 0 {
			select {
			case <-a.done:
				return nil
			case <-time.After(d):
				a.synced = time.Now() // the data that arrives during the delay is synced and acknowledged together
			}
		}
	}
	a.due, a.acked = false, a.pos
	return a.to.Acknowledge(a.file, a.pos)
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
