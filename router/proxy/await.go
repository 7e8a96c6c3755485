// This file decides whether a command may go to the server now, and waits until it may.

package proxy

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/wait"
	"ha/router/protocol"
	"ha/router/sqlscan"
)

// retryInterval is the first pause after a server could not be reached.
const retryInterval = 10 * time.Millisecond

// notYet is the error of an attempt that may succeed later. Its text is for the client.
type notYet string

func (e notYet) Error() string { return string(e) }

const heldBack notYet = "a switchover is in progress"

func unreachable(t target, err error) notYet {
	return notYet(fmt.Sprintf("cannot use %s: %v", t.Name, err))
}

// unavailable returns why a port has no server.
func unavailable(v *view, port Port) notYet {
	if port == Read && v.Primary != nil {
		return "no replica is within the lag limit (see --max-lag and --read-fallback)"
	}
	return notYet("there is no primary: " + v.Why)
}

// await repeats an attempt as long as it returns a [notYet], up to the proxy's limit. The session is unlocked in between.
func (s *session) await(attempt func(*view) error) error {
	var waited time.Duration
	for failures := 1; ; failures++ {
		v := s.proxy.routing.view()
		if v.stopping && (s.state == nil || s.state.Unfinished() == "") {
			return protocol.Errorf(mysql.ER_SERVER_SHUTDOWN, "the router is stopping")
		}
		began := clock()
		err := attempt(v)
		why, retry := errors.AsType[notYet](err)
		if !retry {
			return err
		}
		limit := s.proxy.config.Wait
		pause := wait.Backoff(failures, retryInterval, 250*time.Millisecond)
		if why != heldBack && waited >= limit {
			s.proxy.counters.refused.Add(1)
			return protocol.Errorf(mysql.ER_SERVER_SHUTDOWN, "gave up after %s: %s", limit, why)
		}
		s.waiting.Store(true)
		s.mu.Unlock()
		select {
		case <-v.outdated:
		case <-time.After(pause):
		}
		s.mu.Lock()
		s.waiting.Store(false)
		if err := s.withdrawn(); err != nil {
			return err
		}
		if why != heldBack { // a hold has its own deadline
			waited += clock() - began
		}
	}
}

// withdrawn returns an error if a statement that was delayed must no longer run, because its client has given up or it
// was killed.
func (s *session) withdrawn() error {
	switch {
	case s.socket.gone.Load():
		return net.ErrClosed
	case s.canceled.Load():
		return errCanceled
	}
	return nil
}

// ready returns once the session has a server to which it may send a command with the given effects.
func (s *session) ready(e *sqlscan.Effects) error {
	return s.await(func(v *view) error {
		b := s.backend.Load()
		if b.socket.closed() || b.replaced(v) {
			if err := s.relocate(v); err != nil {
				return err
			}
		} else if s.port == Read && !e.Has(sqlscan.ReadsDiagnostics) {
			s.leaveUnlisted(v)
		}
		v = s.proxy.routing.view() // a switchover may have begun during a move
		switch b = s.backend.Load(); {
		case b != s.arrivedOn && s.withdrawn() != nil:
			return s.withdrawn()
		case b.replaced(v):
			return heldBack
		case b != s.arrivedOn && b.socket.closed():
			return unreachable(b.target, net.ErrClosed)
		case e.TakesLock() && s.port == Write && s.proxy.lockGate.closed() && s.state.Unfinished() == "":
			return heldBack
		case v.steady() || b.Address != v.primaryAddress:
			return nil
		case v.gate != gateClosed && (s.state.Unfinished() != "" || e.Has(sqlscan.ReadsDiagnostics) || e.Kill != 0):
			return nil
		case v.gate != gateOpen:
			return heldBack
		}
		return unavailable(v, s.port)
	})
}
