package proxy

import (
	"errors"
	"fmt"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
	"ha/router/sqlscan"
	"ha/router/state"
)

// The reasons for closing a session that have nothing to do with its state.
const (
	inFlight        state.Reason = "statement in flight"
	noPassword      state.Reason = "password unknown"
	loginRefused    state.Reason = "login refused"
	clusterReplaced state.Reason = "cluster replaced"
	jobLostLock     state.Reason = "named lock of another session"
)

// lingerTime is how long a command may go on after its client has disconnected.
const lingerTime = time.Second

// session is one client connection. Its goroutine holds mu while it works, and releases it while it waits for the client's
// next command or for a server. Other goroutines then inspect or move the session. They never wait for mu, so a slow client
// delays no other session.
type session struct {
	proxy  *Proxy
	port   Port
	id     uint32
	socket *socket

	// Only the session's goroutine uses these.
	client    *protocol.Conn
	arrivedOn *backend // the backend when the current command arrived

	// These may be read without mu.
	backend    atomic.Pointer[backend]
	account    atomic.Pointer[account] // nil until the client has logged in
	lastActive atomic.Int64            // when the last command began or ended, by clock
	readIDs    recentIDs
	standby    atomic.Pointer[standby]
	canceled   atomic.Bool                // KILL has named the session since its command arrived
	relaying   atomic.Pointer[backend]    // the one whose answer is being copied
	lock       atomic.Pointer[state.Lock] // nil if it holds none
	waiting    atomic.Bool
	moving     atomic.Bool // the mover has taken the session
	ended      atomic.Bool

	mu      sync.Mutex
	state   *state.Session
	reply   protocol.Reply
	effects sqlscan.Effects // of the current command
	// resolved is true while the session is moved after a commit whose outcome is proven.
	resolved bool
	// serverError is what the server has said when it closed the idle connection.
	serverError *protocol.Error
	// surveyed is the last moment that a survey has covered.
	surveyed inspection
	// unfinishedSince is when the session last had no unfinished work, by clock.
	unfinishedSince time.Duration
	// stayUntil delays the next attempt to leave a server that still works.
	stayUntil time.Duration
}

var started = time.Now()

// clock returns a monotonic time.
func clock() time.Duration { return time.Since(started) }

func newSession(p *Proxy, conn net.Conn, port Port) (s *session, err error) {
	s = &session{proxy: p, port: port}
	s.socket, err = newSocket(conn, p.hangups, func() { time.AfterFunc(lingerTime, s.closeBackend) })
	s.client = protocol.NewConn(s.socket)
	return s, err
}

func (s *session) idleFor() time.Duration { return clock() - time.Duration(s.lastActive.Load()) }

// start logs the client in. It serves the client in a new goroutine, because the login leaves a large stack.
func (s *session) start() {
	if s.work(s.logIn) {
		go s.serve()
	}
}

func (s *session) serve() {
	for more := true; more; s.client.Shrink() {
		limit := s.proxy.config.MaxPacket
		packet, err := s.client.ReadPacket(limit)
		s.arrivedOn = s.backend.Load()
		s.canceled.Store(false)
		more = s.work(func() error {
			switch {
			case s.serverError != nil:
				if err != nil { // no command has arrived
					s.client.BeginUnrequested()
				}
				return s.serverError
			case errors.Is(err, protocol.ErrTooLarge):
				return protocol.Errorf(mysql.ER_NET_PACKET_TOO_LARGE, "got a packet bigger than %d bytes (--max-packet)", limit)
			case err != nil:
				return err
			case s.ended.Load() || len(packet) == 0:
				return net.ErrClosed
			}
			s.refresh()
			return s.handle(packet)
		})
	}
}

// work runs one step of the session's goroutine, and ends the session if the step fails.
func (s *session) work(step func() error) (ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastActive.Store(int64(clock()))
	err := s.guarded(step)
	if err == nil {
		now := clock()
		s.lastActive.Store(int64(now))
		s.effects, s.arrivedOn = sqlscan.Effects{}, nil // an idle session keeps neither in memory
		s.refresh()
		if s.state.Unfinished() == "" {
			s.unfinishedSince = 0
		} else if s.unfinishedSince == 0 {
			s.unfinishedSince = now
		}
		return true
	}
	message, _ := errors.AsType[*protocol.Error](err)
	// After a statement whose outcome is unknown, the client must see a lost connection and not an error.
	if why := s.countFailure(err); why != "" && why != inFlight {
		message = protocol.Errorf(mysql.ER_ABORTING_CONNECTION, "the session was closed because it could not be moved (%v); this statement was not run", err)
	}
	if message != nil {
		_ = s.socket.SetWriteDeadline(time.Now().Add(lingerTime))
		_ = s.client.SendError(message)
	}
	s.abort()
	s.publishLock(state.Lock{})
	s.proxy.sessions.remove(s)
	return false
}

// guarded turns a panic into an error, so that a bug costs one session and not all of them.
func (s *session) guarded(step func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("internal error: %v", r)
			s.proxy.config.Log.Error("a session failed; please report this", "err", err, "stack", string(debug.Stack()))
		}
	}()
	return step()
}

// countFailure records the session as closed if err has a reason why it could not be moved, and returns that reason.
func (s *session) countFailure(err error) state.Reason {
	why, _ := errors.AsType[state.Reason](err)
	if why != "" && !s.ended.Load() && s.account.Load() != nil {
		s.noteLostLock()
		if why == state.ValueLost && s.state.Lock().Named {
			s.closeJob()
		}
		s.proxy.countClosed(s, why, err)
	}
	return why
}

// ifIdle calls f with the session locked, unless it is busy, has ended or has not logged in yet.
func (s *session) ifIdle(f func()) (called bool) {
	if !s.mu.TryLock() {
		return false
	}
	defer s.mu.Unlock()
	if s.ended.Load() || s.account.Load() == nil {
		return false
	}
	f()
	return true
}

// disconnect ends a session that is locked and between commands.
func (s *session) disconnect() {
	s.backend.Load().quit()
	s.abort()
}

// abort closes both connections. It needs no lock.
func (s *session) abort() {
	s.ended.Store(true)
	_ = s.socket.Close()
	s.closeBackend()
	if spare := s.standby.Swap(nil); spare != nil {
		spare.backend.quit()
	}
}

func (s *session) closeBackend() {
	if b := s.backend.Load(); b != nil {
		_ = b.socket.Close()
	}
}
