package nodetest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/internal/wire/wiretest"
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
	t   testing.TB
	net *wiretest.Network // nil for a server that runs alone
	wg  sync.WaitGroup

	mu      sync.Mutex         // guards all servers; never held while a goroutine waits
	data    map[string]*Data   // by the content of the files that represent them
	servers map[string]*Server // by data directory
	uuids   int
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
			Data: newData(), Dir: dir, Version: "9.7.4", ReadOnly: true, StartFor: 700 * time.Millisecond,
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
		if s.host == host && s.Running && !strings.Contains(s.Dir, "scratch") {
			return s.State
		}
	}
	return nil
}

func (g *Group) newUUID() string {
	g.uuids++
	return fmt.Sprintf("%08d-0000-0000-0000-%012d", g.uuids, g.uuids)
}

// link is a replica's connection to its source.
type link struct {
	src, replica *State
	run          int // of the source
	uuid         string
	ack          bool
	next         int // position in the source's binary log
	acked        int // acknowledged so far
	delay        time.Duration
	ended        bool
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
		wait := min(s.receive(now), s.apply(now))
		changed, source := s.changed, (chan struct{})(nil)
		if s.link != nil {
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
	if s.link == nil {
		if wait := s.retryAt.Sub(now); wait > 0 {
			return wait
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
	s.LastReceived = now
	log := l.src.binlog
	for ; l.next < len(log); l.next++ {
		t := log[l.next]
		if wait := t.at.Add(l.delay).Sub(now); wait > 0 {
			return wait
		}
		l.delay = randomUpTo(maxTransit)
		if !s.has(t.txn) {
			s.relay = append(s.relay, loggedTxn{t.txn, now.Add(randomUpTo(maxApply))})
			s.Received = s.Received.Union(t.set)
		}
	}
	if l.ack && l.acked < l.next && s.group.net.Reaches(s.host, l.src.host) {
		l.acked = l.next
		l.src.acked[l.uuid] = max(l.src.acked[l.uuid], l.next)
		l.src.release()
	}
	return heartbeat
}

// connect tries to connect the receiver to its source.
func (s *State) connect(now time.Time) {
	c := s.Source
	src := s.group.at(c.Host)
	s.ioErr = ""
	switch {
	case !s.group.net.Reaches(s.host, c.Host) || !s.group.net.Reaches(c.Host, s.host):
		return // the attempt hangs
	case src == nil:
		s.ioErr = "error connecting to source: connection refused"
	case src.accounts[c.User].password != c.Password:
		s.ioErr = "error connecting to source: access denied"
	case src.accounts[c.User].locked:
		s.ioErr = "error connecting to source: account is locked"
	default:
		mine := s.Executed.Union(s.Received)
		switch {
		case !src.Logged.Union(src.purged).Contains(mine.Only(src.UUID)):
			s.ioErr, s.Receiving = "replica has more GTIDs than the source has", false
		case !mine.Contains(src.purged):
			s.ioErr, s.Receiving = "source has purged required binary logs", false
		default:
			for _, old := range src.dumps {
				if old.uuid == s.UUID {
					old.ended = true
				}
			}
			s.link = &link{src: src, replica: s, run: src.Runs, uuid: s.UUID, ack: s.Ack}
			src.dumps = append(src.dumps, s.link)
			s.sourceUUID, s.LastReceived = src.UUID, now
			src.notify()
		}
	}
	s.notify()
}

// apply executes the received transactions and returns the delay until the next poll.
func (s *State) apply(now time.Time) time.Duration {
	if !s.applying {
		return time.Hour
	}
	for len(s.relay) > 0 {
		t := s.relay[0]
		if wait := t.at.Sub(now); wait > 0 {
			return wait
		}
		s.relay = s.relay[1:]
		if !s.Executed.Contains(t.set) {
			s.writeBinlog(t.txn)
			s.execute(t.txn)
		}
		s.notify()
	}
	return time.Hour
}
