package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
)

// recentIDs holds the last values of CONNECTION_ID() that a client has read. Only its own session adds to it.
type recentIDs struct {
	ids   [8]atomic.Uint32
	added int
}

func (r *recentIDs) add(id uint32) {
	if !r.has(id) {
		r.ids[r.added%len(r.ids)].Store(id)
		r.added++
	}
}

func (r *recentIDs) has(id uint32) bool {
	for i := range r.ids {
		if r.ids[i].Load() == id {
			return true
		}
	}
	return false
}

// errCanceled answers a statement that was killed while the router held it back.
var errCanceled = protocol.Errorf(mysql.ER_QUERY_INTERRUPTED, "query execution was interrupted")

// kill runs a KILL statement with the number that its victim has now, on the victim's server.
func (s *session) kill(r *request) error {
	if err := s.admit(r); err != nil {
		return err
	}
	e := r.effects
	victims := s.victims(e.Kill)
	if len(victims) == 0 {
		return s.forward(r)
	}
	victim := victims[0]
	own, b, sql := s.backend.Load(), victim.backend.Load(), r.packet[1:]
	former := victim.id != e.Kill && (b.Address != own.Address || b.greeting.ConnectionID != e.Kill)
	if len(victims) > 1 || former && own.mayHaveThread(e.Kill) {
		return s.client.SendError(protocol.Errorf(mysql.ER_NO_SUCH_THREAD,
			"thread id %d is ambiguous, because a session had it on another server: connect to the server directly", e.Kill))
	}
	r.packet = protocol.Query(fmt.Sprintf("%s%d%s", sql[:e.KillAt.Start], b.greeting.ConnectionID, sql[e.KillAt.End:]))
	var err error
	switch {
	case b.socket.gone.Load():
		err = errors.New("it is being moved")
	case b.Address == own.Address:
		if err = s.forward(r); err == nil && s.reply.Err == nil {
			victim.canceled.Store(true)
		}
		return err
	default:
		err = s.runElsewhere(b.target, r.packet)
	}
	if err == nil {
		victim.canceled.Store(true)
		return s.client.Send(protocol.OKPacket(s.state.Status()))
	}
	return s.client.SendError(cmp.Or(refusal(err), protocol.Errorf(mysql.ER_NO_SUCH_THREAD, "cannot reach thread %d on %s: %v", e.Kill, b.Name, err)))
}

// mayHaveThread reports whether the session can see a thread with this ID on its server, or cannot tell.
func (b *backend) mayHaveThread(id uint32) bool {
	replies, err := b.Do(protocol.Query(fmt.Sprintf("SELECT 1 FROM information_schema.PROCESSLIST WHERE ID = %d LIMIT 1", id)))
	return err != nil || len(replies[0].Rows) > 0
}

// victims returns the sessions that a client may mean by a connection ID: the one that was greeted with it, those of the
// same user that have read it as their CONNECTION_ID(), and the one that has it on the client's server.
func (s *session) victims(id uint32) []*session {
	user, address := s.account.Load().login.User, s.backend.Load().Address
	return s.proxy.sessions.filter(func(other *session, b *backend) bool {
		a := other.account.Load()
		return other.id == id || a != nil && a.login.User == user && other.readIDs.has(id) ||
			b.Address == address && b.greeting.ConnectionID == id && !b.socket.gone.Load()
	})
}

// runElsewhere runs a command on another server, with the session's account.
func (s *session) runElsewhere(t target, command []byte) error {
	t.listed = context.Background() // sessions may stay on a server that has left the routes
	b, _, err := s.proxy.connect(s.proxy.routing.view(), t, s.account.Load(), "")
	if err != nil {
		return err
	}
	defer b.quit()
	_, err = b.Do(command)
	return err
}
