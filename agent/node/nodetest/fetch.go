// This file lets a fake server replicate from the log of its agent or of a witness, over the group's network.

package nodetest

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"syscall"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/wire/wiretest"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// fetcher is a receiver's attempt to replicate from a source that is no fake.
type fetcher struct {
	s      *Server
	cancel context.CancelFunc

	current txn // the transaction that is arriving
}

// servedByAgent reports whether an address can only be that of an agent's log.
func (g *Group) servedByAgent(src mysqlctl.Source) bool {
	for _, s := range g.servers {
		if s.host == src.Host {
			return false
		}
	}
	return true
}

// beginFetch connects the receiver in the background. The lock is held.
func (s *State) beginFetch() {
	ctx, cancel := context.WithCancel(s.group.t.Context())
	f := &fetcher{s: &Server{State: s}, cancel: cancel}
	s.fetcher = f
	proc, src, have := s.proc, s.Source, s.Executed.Union(s.Received)
	blocked := s.BlocksLoopback && src.Host == "127.0.0.1"
	s.group.wg.Go(func() {
		defer cancel()
		err := error(syscall.EACCES)
		if !blocked {
			err = f.run(ctx, proc, src, have)
		}
		f.update(func(s *State) {
			s.disconnect()
			s.ioErr, s.retryAt = mysqlctl.ReplicaError{Number: errCannotConnect, Text: err.Error()}, time.Now().Add(reconnectEvery)
			if refusal, ok := errors.AsType[*mysql.MyError](err); ok && refusal.Code == mysql.ER_MASTER_FATAL_ERROR_READING_BINLOG {
				s.refused(refusal.Message)
			}
		})
	})
}

// update changes the server, unless the receiver has been stopped.
func (f *fetcher) update(change func(*State)) {
	f.s.Set(func(s *State) {
		if s.fetcher == f {
			change(s)
		}
	})
}

// run receives until an error occurs.
func (f *fetcher) run(ctx context.Context, proc *wiretest.Process, src mysqlctl.Source, have gtid.Set) error {
	secure := func(c *client.Conn) error {
		c.SetTLSConfig(&tls.Config{InsecureSkipVerify: true})
		return nil
	}
	addr := net.JoinHostPort(src.Host, strconv.Itoa(src.Port))
	conn, err := client.ConnectWithDialer(ctx, "tcp", addr, src.User, src.Password, "", binlog.DialWith(proc.Dial, netTimeout), secure)
	if err != nil {
		return err
	}
	answer, err := conn.Execute("SELECT @@GLOBAL.SERVER_UUID")
	if err != nil {
		return err
	}
	uuid, err := answer.GetString(0, 0)
	if err != nil {
		return err
	}
	if f.s.group.MariaDB { // its receiver sets that variable in a statement of its own
		if _, err := conn.Execute("SET @slave_connect_state='" + gtid.List(have.Latest()) + "'"); err != nil {
			return err
		}
	}
	stream, err := binlog.Subscription{Have: have, ByDomain: f.s.group.MariaDB, Heartbeat: heartbeat, ReadTimeout: netTimeout}.Begin(conn)
	if err != nil {
		return err
	}
	f.update(func(s *State) { s.link, s.sourceUUID, s.ioErr = &link{}, uuid, mysqlctl.ReplicaError{} })
	events := binlog.NewDecoder()
	for err == nil {
		err = stream.Next(func(p binlog.Piece) error {
			e, _, err := events.Read(p)
			if err == nil {
				f.take(e)
			}
			return err
		})
	}
	return err
}

func (f *fetcher) take(e binlog.Event) {
	if e.Begins != nil {
		f.current = txn{key: e.Begins.String(), set: gtid.MustParse(e.Begins.String())}
	}
	if query := queryOf(e.Raw); query != "" && query != "BEGIN" && query != "COMMIT" {
		f.current.body = query
	}
	f.update(func(s *State) {
		s.LastReceived = time.Now()
		if e.Ends {
			s.queue(new(f.current), s.LastReceived)
		}
	})
}
