// This file connects to the source, and decides which transactions to ask for.

package agentlog

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/coded"
	"ha/internal/hostnames"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// errReplaced stops acknowledgements when a damaged log has been replaced: the coordinator's order was for the old log.
var errReplaced = errors.New("the log was damaged and has been replaced")

// connection is a stream of the source's binary log.
type connection struct {
	*binlog.Stream
	log   string // the UUID of the log that the stream continues
	close func()
	gate  *encryptionGate // nil if the source's encryption cannot change while it runs
}

// session is a connection to the source that can still run queries.
type session struct {
	*client.Conn
	flavor.SourceInfo
	flavor flavor.Flavor
}

// attach connects to the source as a replica, and enables semi-sync if to.ack is set.
func (l *Log) attach(ctx context.Context, to *target) (*connection, error) {
	if err := l.repair(); err != nil { // repair first: commits would wait for a semi-sync replica that cannot write
		return nil, err
	}
	verify, err := l.cfg.TLS(ctx, to.Host, to.Port)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	c := &connection{close: cancel}
	s, err := l.login(ctx, to, verify)
	if err == nil {
		c.Stream, c.log, err = l.requestDump(s, to)
		if err != nil {
			_ = s.Quit() // keeps the source from logging an aborted connection
		}
	}
	if err != nil {
		cancel()
		return nil, err
	}
	if s.flavor.Has(flavor.SwitchesEncryption) {
		login := func(ctx context.Context) (session, error) { return l.login(ctx, to, verify) }
		c.gate = &encryptionGate{login: login, questions: make(chan chan<- bool), executed: s.Executed}
		go c.gate.run(ctx)
	}
	return c, nil
}

// SourceExecuted asks a source which transactions it has executed.
func (l *Log) SourceExecuted(ctx context.Context, from raftfsm.Source) (gtid.Set, error) {
	verify, err := l.cfg.TLS(ctx, from.Host, from.Port)
	if err != nil {
		return gtid.Set{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := l.login(ctx, &target{Source: from}, verify)
	if err == nil {
		_ = s.Quit()
	}
	return s.Executed, err
}

// login connects to the source and asks it about itself. The connection is closed when ctx ends.
func (l *Log) login(ctx context.Context, to *target, verify *tls.Config) (session, error) {
	return l.loginOver(ctx, l.dial, to.Source, func() *tls.Config { return verify })
}

func (l *Log) dial(ctx context.Context, addr string) (net.Conn, error) {
	if l.cfg.Network != nil {
		return l.cfg.Network.Dial(ctx, addr)
	}
	return binlog.Connect(ctx, "tcp", addr)
}

// loginOver calls verify once it has connected. That returns nil for a connection without TLS.
func (l *Log) loginOver(ctx context.Context, dialAddress hostnames.DialFunc, to raftfsm.Source, verify func() *tls.Config) (s session, err error) {
	connect := binlog.DialWith(dialAddress, queryTimeout)
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		return l.cfg.Names.Dial(ctx, addr, func(_ context.Context, addr string) (net.Conn, error) {
			return connect(ctx, network, addr)
		})
	}
	s.Conn, err = client.ConnectWithDialer(ctx, "tcp", net.JoinHostPort(to.Host, strconv.Itoa(to.Port)), to.User, to.Password, "", dial,
		func(c *client.Conn) error {
			if config := verify(); config != nil {
				c.SetTLSConfig(config)
			}
			return nil
		})
	if err == nil {
		s.flavor, err = detect.ForVersion(s.GetServerVersion())
	}
	if err == nil {
		s.SourceInfo, err = s.flavor.DescribeSource(s.row)
	}
	return s, err
}

func (s session) row(query string) ([]string, error) {
	r, err := s.Execute(query)
	if err != nil {
		return nil, err
	}
	values := make([]string, r.ColumnNumber())
	for i := range values {
		values[i], err = r.GetString(0, i)
		if err != nil {
			return nil, err
		}
	}
	return values, nil
}

// requestDump asks the source to send the transactions that the log does not have yet. It also returns the log's UUID.
func (l *Log) requestDump(s session, to *target) (stream *binlog.Stream, uuid string, err error) {
	switch {
	case to.UUID != "" && s.UUID != to.UUID: // a different server may lack transactions that the log already has
		return nil, "", fmt.Errorf("the source has server_uuid %s, expected %s", s.UUID, to.UUID)
	case s.Encrypted:
		return nil, "", ErrEncrypted
	}
	byDomain := !s.flavor.Has(flavor.SendsAnySet)
	sub := binlog.Subscription{
		ServerID:      l.cfg.ServerID(),
		Acks:          to.ack,
		ByDomain:      byDomain,
		AllowUnlogged: true,
		Heartbeat:     heartbeat,
		ReadTimeout:   readTimeout,
	}
	held := l.cfg.Held()
	if byDomain {
		// MariaDB ends any other connection with the same server_id. It waits for one acknowledgement only, so it does not
		// matter that it counts a host twice. It also refuses a position that names a replica's own transaction.
		sub.ServerID, held = l.servedID(), held.Intersect(s.Executed)
	}
	if l.cfg.LocalUUID != nil {
		sub.Have, sub.UUID, err = l.prepareAgentLog(held, s.Purged)
		sub.AcksFor = l.cfg.LocalUUID()
	} else {
		sub.Have, sub.UUID, err = l.prepareWitnessLog(s.Executed, s.Purged.Union(to.purged), to.ack)
		sub.AcksFor = sub.UUID
	}
	switch {
	case err != nil:
		return nil, "", err
	case to.ack && sub.UUID != to.log:
		return nil, "", errReplaced
	}
	if stream, err = sub.Begin(s.Conn); err == nil && byDomain {
		err = stream.Accepted()
	}
	if refusal(err).SourcePurged() {
		// MariaDB does not say where its logs begin. A witness tries what all servers have, and then the end of the log.
		to.purged = held
		if sub.Have.Contains(held) && !to.ack {
			to.purged = s.Executed
		}
		err = fmt.Errorf("%w: %w", ErrGap, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen.source = s.UUID
	l.seen.goal = s.Executed
	return stream, sub.UUID, err
}

// refusal returns the error of the source in err's chain, if any.
func refusal(err error) flavor.ReplicaError {
	if server, ok := errors.AsType[*mysql.MyError](err); ok {
		return flavor.ReplicaError{Number: int(server.Code), Text: server.Message}
	}
	return flavor.ReplicaError{}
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
	cannotContinue := !have.Contains(purged) || (full && !ack)
	if !have.IsEmpty() && cannotContinue {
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
// An empty log starts after held, which the local mysqld has executed.
func (l *Log) prepareAgentLog(held, purged gtid.Set) (have gtid.Set, uuid string, err error) {
	l.files.Lock()
	defer l.files.Unlock()
	if have, err = l.durable(); err != nil {
		return have, "", err
	}
	if have.IsEmpty() {
		have = held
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
