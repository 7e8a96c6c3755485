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
	if answer := ownAnswer(err); answer != nil && packet[0] != mysql.COM_STMT_SEND_LONG_DATA { // which has no answer
		s.publishLock(s.state.Lock())
		return s.client.SendError(answer)
	}
	if err != nil {
		return err
	}
	s.publishLock(s.state.Lock()) // before the client can act on it
	return s.client.Flush()
}

// ownAnswer returns err if it is an answer of the router's own after which the session goes on.
func ownAnswer(err error) *protocol.Error {
	if e, _ := errors.AsType[*protocol.Error](err); e == errCanceled || e == errQueryAttributes || e == state.ErrTransactionLost {
		return e
	}
	return nil
}

// request is a command on its way to a server.
type request struct {
	packet  []byte
	effects *sqlscan.Effects
	// runs is true if the command runs a statement.
	runs      bool
	statement *state.Statement // the prepared one that it refers to
	options   protocol.Options
}

// noEffect describes the commands that run no statement and change at most the session.
var noEffect = sqlscan.Effects{Kind: sqlscan.Setting}

func (s *session) newRequest(packet []byte, e *sqlscan.Effects, runs bool) request {
	return request{packet: packet, effects: e, runs: runs, options: s.state.RelayOptions(e)}
}

// execute gets the answer to a request into the client's buffer, from the next server if this one fails.
func (s *session) execute(r *request) error {
	if err := s.admit(r); err != nil {
		return err
	}
	before := s.backend.Load().tenure.Load().position()
	err := s.forward(r)
	if errors.Is(err, inFlight) && !s.reply.Begun {
		return s.recover(r, before, err)
	}
	return err
}

// admit returns once the session may send a request.
func (s *session) admit(r *request) error {
	for {
		if err := s.ready(r.effects); err != nil || !r.runs {
			return err
		}
		b := s.backend.Load()
		if r.effects.Has(sqlscan.ReadsConnectionID) {
			s.readIDs.add(b.greeting.ConnectionID)
		}
		s.client.AllReports = s.client.AllReports || r.effects.Has(sqlscan.WantsAllReports)
		if err := s.state.Admit(b, r.effects); err == nil || !isNetworkError(err) {
			return err
		}
	}
}

// forward sends a request to the server exactly once, copies the answer to the client, and records its effects.
func (s *session) forward(r *request) error {
	b, packet, command := s.backend.Load(), r.packet, r.packet[0]
	if r.statement != nil {
		packet = r.statement.Translate(packet)
	}
	s.publishLock(s.state.LockDuring(r.effects))
	r.options.InTransaction = s.state.ShowsTransaction(r.effects) && command != mysql.COM_RESET_CONNECTION
	s.relaying.Store(b)
	b.conn.WriteCommand(packet)
	_ = b.conn.Flush() // if this fails, the server may have said why before it disconnected
	err := s.reply.Relay(command, b.conn, s.client, r.options)
	s.relaying.Store(nil)
	if err != nil && !s.socket.gone.Load() {
		return fmt.Errorf("%w: %w", inFlight, err)
	} else if err != nil {
		return err
	}
	if r.statement != nil {
		s.state.Statements.Record(command, r.statement, &s.reply)
	}
	if !r.runs {
		s.state.RecordCommand(&s.reply)
		return nil
	}
	b.tenure.Load().noteAnswer(s.state.RecordStatement(r.effects, &s.reply))
	s.confirmState(r.effects)
	return nil
}

func (s *session) confirmState(e *sqlscan.Effects) {
	if s.state.NeedsConfirmation(e, &s.reply) {
		_ = s.state.Confirm(s.backend.Load(), &s.reply) // if the server has failed, its answer is still valid
	}
}

// scan describes the statement of COM_QUERY or COM_STMT_PREPARE, and returns the command as the server is to get it.
func (s *session) scan(packet []byte) ([]byte, *sqlscan.Effects) {
	s.effects = s.state.Scan(packet[1:])
	if packet[0] == mysql.COM_STMT_PREPARE && len(s.effects.Trackers) > 0 { // the assignment may have a parameter
		return packet, &s.effects
	}
	if sql := s.state.Rewrite(packet[1:], &s.effects); sql != nil {
		packet = protocol.Command(packet[0], string(sql))
	}
	return packet, &s.effects
}

func (s *session) query(packet []byte) error {
	packet, e := s.scan(packet)
	r := s.newRequest(packet, e, true)
	if e.Kill != 0 {
		return s.kill(&r)
	}
	return s.execute(&r)
}

func (s *session) prepare(packet []byte) error {
	packet, e := s.scan(packet)
	r := s.newRequest(packet, &sqlscan.Effects{Kind: noEffect.Kind, Flags: e.Flags & sqlscan.ReadsDiagnostics}, false)
	r.options.StatementID = s.state.Statements.NextID()
	if err := s.execute(&r); err != nil {
		return err
	}
	s.state.RecordPrepare(packet, e, &s.reply)
	return nil
}

// errQueryAttributes is for Connector/NET, which sends their types although they were not offered. The server would read
// those as the first parameter's value.
var errQueryAttributes = protocol.Errorf(mysql.ER_MALFORMED_PACKET, "the router does not support query attributes: remove them from this command")

// useStatement runs a command that refers to a prepared statement.
func (s *session) useStatement(packet []byte) error {
	st := s.state.Statements.Find(packet)
	if st == nil {
		return s.otherCommand(packet)
	}
	if s.account.Load().login.Attribute("_client_name") == "mysql-connector-net" && st.HasSurplus(packet) {
		return errQueryAttributes
	}
	r := s.newRequest(packet, &noEffect, false)
	if packet[0] == mysql.COM_STMT_EXECUTE || packet[0] == protocol.ComStmtBulkExecute {
		r = s.newRequest(packet, &st.Effects, true)
	}
	r.statement = st
	if packet[0] == mysql.COM_STMT_CLOSE { // it has no answer, so the server need not be there
		return s.forward(&r)
	}
	err := s.execute(&r)
	if r.runs && ownAnswer(err) != nil {
		_ = s.state.Statements.Refuse(s.backend.Load(), st, packet) // a server that has failed has forgotten it too
	}
	return err
}

func (s *session) otherCommand(packet []byte) error {
	r := s.newRequest(packet, &noEffect, false)
	switch packet[0] {
	case mysql.COM_PING, mysql.COM_INIT_DB, mysql.COM_STATISTICS, mysql.COM_FIELD_LIST, mysql.COM_SET_OPTION, mysql.COM_RESET_CONNECTION:
	case mysql.COM_CHANGE_USER:
		if err := s.admit(&r); err != nil {
			return err
		}
		former := s.state
		err := s.changeUser(packet)
		s.state.Inherit(former)
		return err
	default:
		r.effects = &sqlscan.Effects{Kind: sqlscan.Other}
	}
	if err := s.execute(&r); err != nil || s.reply.Err != nil {
		return err
	}
	switch packet[0] {
	case mysql.COM_INIT_DB:
		s.confirmState(r.effects)
	case mysql.COM_RESET_CONNECTION:
		_ = s.client.Flush()
		s.state = s.state.AfterReset()
		s.startTracking()
	case mysql.COM_SET_OPTION:
		a := *s.account.Load()
		a.login.Capabilities &^= mysql.CLIENT_MULTI_STATEMENTS
		if len(packet) > 1 && packet[1] == 0 {
			a.login.Capabilities |= mysql.CLIENT_MULTI_STATEMENTS
		}
		s.account.Store(&a)
	case mysql.COM_REGISTER_SLAVE, mysql.COM_REFRESH:
		s.state.Pin(state.ServerBound)
	}
	return nil
}
