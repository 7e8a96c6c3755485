// This file moves one session to another server.

package proxy

import (
	"errors"
	"fmt"
	"net"
	"time"

	"ha/router/auth"
	"ha/router/protocol"
	"ha/router/state"
)

// obstacle returns why the session cannot be moved, or "". rollBack allows giving up its transaction.
func (s *session) obstacle(rollBack bool) state.Reason {
	why := s.state.Obstacle()
	if rollBack {
		why = s.state.ObstacleAfterRollback()
	}
	if why == "" && !s.account.Load().credential.Repeatable() {
		return noPassword
	}
	return why
}

// relocate moves a session whose connection is lost or whose server was replaced. After any error but [notYet], the session
// must be closed.
func (s *session) relocate(v *view) error {
	if e := s.backend.Load().timedOut(); e != nil {
		return e
	}
	rollBack := s.proxy.config.HideCrashes || s.resolved
	if why := s.obstacle(rollBack); why != "" && s.backend.Load().cluster == v.Cluster {
		return why
	}
	t, err := s.successor(v)
	if err != nil {
		return err
	}
	if why := s.obstacle(rollBack); why != "" { // now with the catalog of the new primary
		return why
	}
	if s.jobLostLock() {
		return jobLostLock
	}
	return s.moveTo(v, t)
}

// successor returns the server that takes the place of the session's own.
func (s *session) successor(v *view) (target, error) {
	old := s.backend.Load()
	t, stillListed := findTarget(v.targets(s.port), old.Address)
	if old.cluster != v.Cluster { // the restored data may lack what the session has written or read
		return t, clusterReplaced
	}
	unexplained := stillListed && !old.fromEarlierTerm(v)
	if unexplained {
		if err := s.checkFailed(v, t); err != nil {
			return t, err
		}
	}
	t, found := s.proxy.routing.pick(v, s.port)
	switch {
	case !found && v.gate != gateOpen:
		return t, heldBack
	case !found:
		return t, unavailable(v, s.port)
	case unexplained && t.Address == old.Address:
		return t, notYet(old.Name + " has closed the connection, and no agent has named another server")
	}
	return t, s.checkCatalog(v)
}

// checkFailed finds out why a server that is still in the routes has closed the session's connection. If the server works,
// that was KILL or a timeout, and the session must not come back to life.
func (s *session) checkFailed(v *view, t target) error {
	old := s.backend.Load()
	if old.lostAt.IsZero() {
		old.lostAt = time.Now()
	}
	if !s.account.Load().credential.Repeatable() { // only the agents can tell
		if time.Since(old.lostAt) < newsDelay {
			return nil
		}
		return net.ErrClosed
	}
	b, _, err := s.proxy.connect(v, t, s.account.Load(), "")
	if e := refusal(err); e != nil && e.FromRouter() { // the password is known to be outdated
		return loginRefused
	} else if e != nil {
		return net.ErrClosed
	}
	if err != nil {
		return nil
	}
	defer b.quit()
	var readOnly bool
	if b.setUp(func() (err error) {
		readOnly, err = b.readOnly()
		return err
	}) != nil {
		return nil
	}
	if demoted := old.term() != 0 && readOnly; demoted && time.Since(old.lostAt) < newsDelay {
		return nil
	}
	return net.ErrClosed
}

// readOnly asks the server for read_only.
func (b *backend) readOnly() (bool, error) {
	replies, err := b.conn.Do(protocol.Query("SELECT 1 FROM DUAL WHERE CONCAT(@@global.read_only) IN ('0','OFF') LIMIT 1"))
	return err == nil && len(replies[0].Rows) == 0, err
}

// leaveUnlisted moves a session of the read port away from a server that still works but should not be read from. A
// session that cannot be moved stays.
func (s *session) leaveUnlisted(v *view) {
	b := s.backend.Load()
	if _, listed := findTarget(v.readers, b.Address); listed || clock() < s.stayUntil || s.obstacle(false) != "" || !s.state.Explained() {
		return
	}
	if t, found := s.proxy.routing.pick(v, Read); found && s.moveTo(v, t) != nil {
		s.stayUntil = clock() + loginTimeout
	}
}

// moveTo logs the session in on another server and restores its state. If that fails, the session is unchanged.
func (s *session) moveTo(v *view, t target) error {
	if b := s.takeStandby(v, t); b != nil && s.restoreOn(v, b, "") == nil {
		return nil
	}
	schema, why := s.state.LoginSchema(), loginRefused
	b, _, err := s.proxy.connect(v, t, s.account.Load(), schema)
	if err == nil {
		why, err = state.NotRestored, s.restoreOn(v, b, schema)
	}
	switch {
	case errors.Is(err, state.NotRestored):
		return err
	case errors.Is(err, auth.ErrNotRepeatable):
		return noPassword
	case refusal(err) != nil && why == loginRefused:
		return fmt.Errorf("%w by %s: %s", why, t.Name, refusal(err).Message)
	case refusal(err) != nil: // the message may quote the application's data
		return fmt.Errorf("%w: error %d from %s", why, refusal(err).Code, t.Name)
	case err != nil:
		return unreachable(t, err)
	}
	return nil
}

// restoreOn makes a connection that has logged in with the given schema the session's own, or closes it.
func (s *session) restoreOn(v *view, b *backend, schema string) (err error) {
	// Once Restore has succeeded, the state describes this server, even if it has just left the routes.
	_ = b.setUp(func() error {
		err = s.state.Restore(b.conn, schema)
		return err
	})
	if err != nil {
		return err
	}
	old := s.backend.Load()
	var term uint64
	if old.fromEarlierTerm(v) {
		term = old.term()
	}
	s.proxy.counters.count(term, "")
	s.backend.Store(b)
	s.surveyed = inspection{} // it refers to the old connection
	old.quit()
	return nil
}
