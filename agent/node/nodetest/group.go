package nodetest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/wire/wiretest"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

const (
	statementTime  = 200 * time.Microsecond
	maxTransit     = 6 * time.Millisecond   // from the binary log to a replica
	maxApply       = 3 * time.Millisecond   // for applying a received transaction
	heartbeat      = 250 * time.Millisecond // of an idle source
	netTimeout     = 4 * time.Second        // replica_net_timeout
	reconnectEvery = time.Second
)

// Group is a set of servers that replicate over a network.
type Group struct {
	// MariaDB makes the servers follow MariaDB's rules: see mariadb.go. Set it before adding a server.
	MariaDB bool
	// OnAgentAck, if set, is called for the last transaction that an agent has acknowledged. The lock is held.
	OnAgentAck func(AgentAck)

	t   testing.TB
	net *wiretest.Network // nil for a server that runs alone
	wg  sync.WaitGroup

	mu      sync.Mutex         // guards all servers; never held while a goroutine waits
	data    map[string]*Data   // by the content of the files that represent them
	servers map[string]*Server // by data directory
	uuids   int
}

// AgentAck is the acknowledgement of a transaction by an agent or a witness.
type AgentAck struct {
	Host, Body string
	// AheadOfMysqld is true if the host has a mysqld that has never received the transaction.
	AheadOfMysqld bool
}

// Version returns the version of the group's servers.
func (g *Group) Version() string {
	if g.MariaDB {
		return "10.11.18-MariaDB-log"
	}
	return "8.4.6"
}

// NewGroup returns a group without servers. Close it before the test's bubble ends.
func NewGroup(t testing.TB, net *wiretest.Network) *Group {
	return &Group{t: t, net: net, data: map[string]*Data{}, servers: map[string]*Server{}}
}

// Server returns the server for a data directory, and adds it if it is new.
func (g *Group) Server(dir, host string) *Server {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.servers[dir] == nil {
		exited := make(chan struct{})
		close(exited)
		g.servers[dir] = &Server{State: &State{
			Data: newData(), Dir: dir, Version: g.Version(), ReadOnly: true, StartFor: 700 * time.Millisecond,
			Hang: map[string]bool{}, Fail: map[string]error{}, After: map[string]func(*State){},
			group: g, host: host, dead: exited, exit: exited, changed: make(chan struct{}),
		}}
	}
	return g.servers[dir]
}

// Close kills all servers and waits for their threads.
func (g *Group) Close() {
	g.mu.Lock()
	for _, s := range g.servers {
		s.Die()
	}
	g.mu.Unlock()
	g.wg.Wait()
}

// at returns the server that listens on a host, or nil.
func (g *Group) at(host string) *State {
	for _, s := range g.servers {
		if s.host == host && s.Running && !s.isScratch() {
			return s.State
		}
	}
	return nil
}

// isScratch reports whether the server only examines a copy, and accepts no connections.
func (s *State) isScratch() bool { return strings.Contains(s.Dir, "scratch") }

func (g *Group) newUUID() string {
	g.uuids++
	if g.MariaDB {
		return gtid.ServerIDUUID(uint32(g.uuids))
	}
	return fmt.Sprintf("%08d-0000-0000-0000-%012d", g.uuids, g.uuids)
}

// link is the connection of a replica, or of an agent, to its source.
type link struct {
	src     *State // nil if the source is an agent's log
	host    string // of the replica
	run     int    // of the source
	uuid    string // of the server that the acknowledgements count for
	session string // the UUID that the replica has connected with
	ack     bool
	next    int // position in the source's binary log
	acked   int // acknowledged so far
	delay   time.Duration
	sentAt  time.Time // of the last heartbeat to an agent
	ended   bool
}

// Follows reports whether the server's receiver is connected to source.
func (s *Server) Follows(source *Server) bool {
	defer s.lock()()
	return s.link != nil && s.link.src == source.State
}

// randomUpTo returns a random duration up to d, so that replicas differ in speed.
func randomUpTo(d time.Duration) time.Duration { return 1 + rand.N(d) }

// replicate receives and applies until the process ends.
func (s *State) replicate(exit <-chan struct{}) {
	for {
		network := s.group.net.Changed()
		s.group.mu.Lock()
		if isClosed(exit) {
			s.group.mu.Unlock()
			return
		}
		now := time.Now()
		wait := time.Hour
		if !s.Frozen {
			wait = min(s.receive(now), s.apply(now))
		}
		changed, source := s.changed, (chan struct{})(nil)
		if s.link != nil && s.link.src != nil {
			source = s.link.src.changed
		}
		s.group.mu.Unlock()
		timer := time.NewTimer(max(wait, time.Microsecond))
		select {
		case <-exit:
		case <-changed:
		case <-source:
		case <-network:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// disconnect closes the receiver's connection.
func (s *State) disconnect() {
	if s.fetcher != nil {
		s.fetcher.cancel()
		s.fetcher = nil
	}
	if s.link != nil {
		s.link.ended = true
		s.link = nil
		s.notify()
	}
}

// receive reads the available transactions and returns the delay until the next poll.
func (s *State) receive(now time.Time) time.Duration {
	if !s.Receiving || s.Source.Host == "" {
		s.disconnect()
		return time.Hour
	}
	if s.fetcher != nil {
		return time.Hour
	}
	if s.link == nil {
		if wait := s.retryAt.Sub(now); wait > 0 {
			return wait
		}
		if s.group.servedByAgent(s.Source) {
			s.beginFetch()
			return time.Hour
		}
		s.retryAt = now.Add(reconnectEvery)
		s.connect(now)
		if s.link == nil {
			return reconnectEvery
		}
	}
	l := s.link
	if !s.group.net.Reaches(l.src.host, s.host) {
		if silent := now.Sub(s.LastReceived); silent < netTimeout {
			return netTimeout - silent
		}
		s.disconnect()
		return 0
	}
	if l.ended || !l.src.Running || l.src.Runs != l.run {
		s.disconnect()
		return 0
	}
	if l.src.Frozen {
		return heartbeat
	}
	s.LastReceived = now
	defer s.sendAck(l)
	log := l.src.binlog
	for ; l.next < len(log); l.next++ {
		t := log[l.next]
		if wait := t.at.Add(l.delay).Sub(now); wait > 0 {
			return wait
		}
		l.delay = randomUpTo(maxTransit) + s.ReceiveLag
		s.queue(t.txn, now)
	}
	return heartbeat
}

// sendAck acknowledges what the receiver has read.
func (s *State) sendAck(l *link) {
	if l.ack && l.acked < l.next && s.group.net.Reaches(s.host, l.src.host) {
		l.src.acknowledge(l, l.next)
	}
}

// queue appends a transaction to the relay log. That is synced only while the receiver acknowledges.
func (s *State) queue(t *txn, now time.Time) {
	if s.has(t) {
		return
	}
	s.relay = append(s.relay, loggedTxn{t, now.Add(randomUpTo(maxApply))})
	s.Received = s.Received.Union(t.set)
	s.everReceived = s.everReceived.Union(t.set)
	if !s.Ack {
		s.unsynced++
	}
}

// connect tries to connect the receiver to its source.
func (s *State) connect(now time.Time) {
	c := s.Source
	src := s.group.at(c.Host)
	s.ioErr = mysqlctl.ReplicaError{}
	switch {
	case !s.group.net.Reaches(s.host, c.Host) || !s.group.net.Reaches(c.Host, s.host):
		return // the attempt hangs
	case src == nil:
		s.ioErr = mysqlctl.ReplicaError{Number: errCannotConnect, Text: "error connecting to source: connection refused"}
	case src.Frozen:
		return // the login hangs
	case src.accounts[c.User].password != c.Password:
		s.ioErr = mysqlctl.ReplicaError{Number: mysql.ER_ACCESS_DENIED_ERROR, Text: "error connecting to source: access denied"}
	case src.accounts[c.User].locked:
		s.ioErr = mysqlctl.ReplicaError{Number: s.byFlavor(3118, 4151), Text: "error connecting to source: account is locked"}
	default:
		if why := src.refusal(s.Executed.Union(s.Received)); why != "" {
			s.refused(why)
			break
		}
		s.link = &link{src: src, host: s.host, run: src.Runs, uuid: s.UUID, session: s.UUID, ack: s.Ack}
		s.sourceUUID, s.LastReceived = src.UUID, now
		src.addDump(s.link)
	}
	s.notify()
}

// errCannotConnect is the error of a receiver whose source does not listen.
const errCannotConnect = 2003

// refused stops a receiver whose source cannot send what it asks for.
func (s *State) refused(why string) {
	s.ioErr = mysqlctl.ReplicaError{Number: s.byFlavor(13114, 1236), Text: why}
	s.Receiving = false
}

// apply executes the received transactions and returns the delay until the next poll.
func (s *State) apply(now time.Time) time.Duration {
	if !s.applying {
		return time.Hour
	}
	for len(s.relay) > 0 {
		t := s.relay[0]
		if wait := max(t.at.Sub(now), s.appliedAt.Sub(now)) + s.ApplyTime; wait > 0 {
			return wait
		}
		s.relay, s.appliedAt = s.relay[1:], now
		if !s.Executed.Contains(t.set) {
			s.writeBinlog(t.txn)
			s.execute(t.txn)
		}
		s.notify()
	}
	return time.Hour
}
