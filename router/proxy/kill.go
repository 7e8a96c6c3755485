package proxy

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
	"ha/router/sqlscan"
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

// translateKill returns a KILL statement with the number that its victim has on the server. It returns nil if it has
// answered the client itself.
func (s *session) translateKill(packet []byte, e *sqlscan.Effects) ([]byte, error) {
	own := s.backend.Load()
	victims := s.victims(e.Kill)
	switch len(victims) {
	case 0:
		return packet, nil
	case 1:
	default:
		return nil, s.client.SendError(protocol.Errorf(mysql.ER_NO_SUCH_THREAD,
			"thread id %d is ambiguous, because a session had it on another server: connect to the server directly", e.Kill))
	}
	b, sql := victims[0].backend.Load(), packet[1:]
	packet = protocol.Query(fmt.Sprintf("%s%d%s", sql[:e.KillAt.Start], b.greeting.ConnectionID, sql[e.KillAt.End:]))
	var err error
	switch {
	case b.socket.gone.Load():
		err = errors.New("it is being moved")
	case b.Address == own.Address:
		return packet, nil
	default:
		err = s.runElsewhere(b.target, packet)
	}
	if err == nil {
		return nil, s.client.Send(protocol.OKPacket(s.state.Status()))
	}
	if refused := refusal(err); refused != nil {
		return nil, s.client.SendError(refused)
	}
	return nil, s.client.SendError(protocol.Errorf(mysql.ER_NO_SUCH_THREAD, "cannot reach thread %d on %s: %v", e.Kill, b.Name, err))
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
	return b.timed(func() error {
		_, err := b.conn.Do(command)
		return err
	})
}
