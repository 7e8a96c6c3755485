package proxy

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
	"ha/router/sqlscan"
	"ha/router/state"
)

// handle runs one command of the client.
func (s *session) handle(packet []byte) error {
	var err error
	switch packet[0] {
	case mysql.COM_QUIT:
		s.disconnect()
		return net.ErrClosed
	case mysql.COM_QUERY:
		err = s.query(packet)
	case mysql.COM_STMT_PREPARE:
		err = s.prepare(packet)
	case mysql.COM_STMT_EXECUTE, protocol.ComStmtBulkExecute, mysql.COM_STMT_FETCH, mysql.COM_STMT_SEND_LONG_DATA,
		mysql.COM_STMT_RESET, mysql.COM_STMT_CLOSE:
		err = s.useStatement(packet)
	case mysql.COM_PROCESS_KILL:
		var id [4]byte
		copy(id[:], packet[1:])
		err = s.query(protocol.Query(fmt.Sprint("KILL ", binary.LittleEndian.Uint32(id[:]))))
	case mysql.COM_CLONE, mysql.COM_SUBSCRIBE_GROUP_REPLICATION_STREAM:
		return protocol.Errorf(mysql.ER_UNKNOWN_COM_ERROR, "this command needs a direct connection to the server")
	default:
		err = s.otherCommand(packet)
	}
	if errors.Is(err, errCanceled) && packet[0] != mysql.COM_STMT_SEND_LONG_DATA { // which has no answer
		return s.client.SendError(errCanceled)
	}
	if err != nil {
		return err
	}
	return s.client.Flush()
}

// forward sends a command to the server exactly once, and copies the answer to the client.
func (s *session) forward(packet []byte, statementID uint32) error {
	b := s.backend.Load()
	s.relaying.Store(b)
	defer s.relaying.Store(nil)
	b.conn.WriteCommand(packet)
	_ = b.conn.Flush() // if this fails, the server may have said why before it disconnected
	err := s.reply.Relay(packet[0], b.conn, s.client, statementID)
	if err != nil && !s.socket.gone.Load() {
		return fmt.Errorf("%w: %w", inFlight, err)
	}
	return err
}

// admit returns once the session may run a statement.
func (s *session) admit(e *sqlscan.Effects) error {
	if err := s.ready(e); err != nil {
		return err
	}
	b := s.backend.Load()
	if e.Has(sqlscan.ReadsConnectionID) {
		s.readIDs.add(b.greeting.ConnectionID)
	}
	s.client.AllReports = s.client.AllReports || e.Has(sqlscan.WantsAllReports)
	return s.state.Admit(b.conn, e)
}

func (s *session) query(packet []byte) error {
	e := s.state.Scan(packet[1:])
	if err := s.admit(&e); err != nil {
		return err
	}
	if len(e.Trackers) > 0 {
		packet = protocol.Query(string(state.KeepTrackers(packet[1:], &e)))
	}
	if e.Kill != 0 {
		return s.kill(packet, &e)
	}
	return s.run(packet, &e)
}

// run forwards a statement and records its effects.
func (s *session) run(packet []byte, e *sqlscan.Effects) error {
	if err := s.forward(packet, 0); err != nil {
		return err
	}
	s.state.RecordStatement(e, &s.reply)
	return nil
}

func (s *session) prepare(packet []byte) error {
	e := s.state.Scan(packet[1:])
	if err := s.ready(&e); err != nil {
		return err
	}
	if err := s.forward(packet, s.state.Statements.NextID()); err != nil {
		return err
	}
	s.state.RecordPrepare(packet, &e, &s.reply)
	return nil
}

// useStatement runs a command that refers to a prepared statement.
func (s *session) useStatement(packet []byte) (err error) {
	command, st := packet[0], s.state.Statements.Find(packet)
	executes := command == mysql.COM_STMT_EXECUTE || command == protocol.ComStmtBulkExecute
	switch {
	case st == nil:
		return s.otherCommand(packet)
	case executes:
		err = s.admit(&st.Effects)
	case command != mysql.COM_STMT_CLOSE: // it has no answer, so it does not matter whether the server is still there
		err = s.ready(&st.Effects)
	}
	if err != nil {
		return err
	}
	if err := s.forward(st.Translate(packet), 0); err != nil {
		return err
	}
	if s.state.Statements.Record(command, st, &s.reply); executes {
		s.state.RecordStatement(&st.Effects, &s.reply)
	} else {
		s.state.RecordCommand(&s.reply)
	}
	return nil
}

func (s *session) otherCommand(packet []byte) error {
	if err := s.ready(&sqlscan.Effects{}); err != nil {
		return err
	}
	if packet[0] == mysql.COM_CHANGE_USER {
		return s.changeUser(packet)
	}
	if err := s.forward(packet, 0); err != nil {
		return err
	}
	if s.state.RecordCommand(&s.reply); s.reply.Err != nil {
		return nil
	}
	switch packet[0] {
	case mysql.COM_RESET_CONNECTION:
		_ = s.client.Flush()
		s.state = s.state.AfterReset()
		s.startTracking()
	case mysql.COM_SET_OPTION:
		a := *s.account.Load()
		if a.login.Capabilities &^= mysql.CLIENT_MULTI_STATEMENTS; len(packet) > 1 && packet[1] == 0 {
			a.login.Capabilities |= mysql.CLIENT_MULTI_STATEMENTS
		}
		s.account.Store(&a)
	case mysql.COM_REGISTER_SLAVE, mysql.COM_REFRESH:
		s.state.Pin(state.ServerBound)
	}
	return nil
}
