// This file puts a Session between a client and a modelServer, and calls it as the proxy does.

package state

import (
	"bytes"
	"errors"
	"net"
	"strconv"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/catalog"
	"ha/mysqlctl/flavor"
	"ha/router/protocol"
	"ha/router/sqlscan"
)

var (
	modelDialect = &flavor.ClientSession{}
	modelCatalog = new(Catalog).Append(catalog.Catalog{Objects: []catalog.Object{
		{Name: "myisam", OnWrite: catalog.Nontransactional},
		{Name: "writer", Routine: true, OnRead: catalog.Writes},
		{Name: "inserts", Routine: true, OnRead: catalog.Writes},
		{Name: "survives_deadlock", Routine: true, OnRead: catalog.Writes},
		{Name: "commits", Routine: true, OnRead: catalog.Writes | catalog.EndsTransaction},
		{Name: "begins_and_fails", Routine: true, OnRead: catalog.Writes | catalog.EndsTransaction},
	}})
	scanned = map[*command]*sqlscan.Effects{}
	encoded = map[modelAnswer]*protocol.Reply{}
)

func (c *command) runsStatement() bool { return c.sql[0] != ':' }

func (c *command) effects() *sqlscan.Effects {
	if !c.runsStatement() {
		return &sqlscan.Effects{Kind: sqlscan.Setting}
	}
	if scanned[c] == nil {
		scanned[c] = new(sqlscan.Scan([]byte(c.sql), sqlscan.Mode{}))
	}
	return scanned[c]
}

type recordedConn struct {
	net.Conn
	data *bytes.Reader
}

func (c recordedConn) Read(p []byte) (int, error) { return c.data.Read(p) }

// reply returns the answer as the router reads it from the wire.
func (a modelAnswer) reply() *protocol.Reply {
	if r := encoded[a]; r != nil {
		return r
	}
	r := new(protocol.Reply)
	if a.hasStatus {
		counted := func(text string) string { return string(rune(len(text))) + text }
		reports := string(rune(protocol.TrackCharacteristics)) + counted(counted(a.characteristics))
		if a.gtid != 0 {
			reports += string(rune(protocol.TrackGTID)) + counted("\x00"+counted(strconv.Itoa(a.gtid)))
		}
		packet := append(protocol.OKPacket(a.status|mysql.SERVER_SESSION_STATE_CHANGED), counted("")+counted(reports)...)
		wire := recordedConn{data: bytes.NewReader(append([]byte{byte(len(packet)), 0, 0, 0}, packet...))}
		if err := r.Relay(mysql.COM_QUERY, protocol.NewConn(wire), nil, protocol.Options{}); err != nil {
			panic(err)
		}
	}
	if a.failed {
		r.Err = &protocol.Error{}
	}
	encoded[a] = r
	return r
}

// Do runs the router's own statements.
func (m *modelServer) Do(packets ...[]byte) (replies []protocol.Reply, err error) {
	for _, packet := range packets {
		answer := modelAnswer{failed: true}
		if sql := string(packet[1:]); !strings.HasPrefix(sql, "SIGNAL") {
			answer = m.answer(commandFor(sql), 0, maxActions)
		}
		replies = append(replies, *answer.reply())
		if answer.failed {
			err = answer.reply().Err
		}
	}
	return replies, err
}

// outcome is what a client sees of a command.
type outcome string

const (
	sawOK     outcome = "OK"
	sawError  outcome = "the server's error"
	sawRetry  outcome = "the router's error 1213"
	sawClosed outcome = "a lost connection"
)

func (a modelAnswer) outcome() outcome {
	if a.failed {
		return sawError
	}
	return sawOK
}

type modelRouter struct {
	session *Session // nil if it was closed after its last answer
	server  modelServer
}

func newModelRouter(mariaDB bool) *modelRouter {
	r := &modelRouter{session: New(modelDialect, ""), server: modelServer{mariaDB: mariaDB}}
	r.session.status = r.server.status()
	r.session.Consult(modelCatalog, justNow)
	return r
}

// move takes the session to a server that has all committed rows, and reports whether it is still open.
func (r *modelRouter) move() bool {
	if r.session.ObstacleAfterRollback() != "" {
		return false
	}
	old := r.server
	r.server = modelServer{mariaDB: old.mariaDB, manual: old.manual, chains: old.chains, durable: old.durable, duplicates: old.duplicates}
	restored := New(modelDialect, "")
	restored.status = r.server.status()
	if r.session.resume(&r.server, restored) != nil {
		return false
	}
	r.session.arrive(restored)
	return true
}

// admit returns the router's own answer to a command, or "".
func (r *modelRouter) admit(c *command) outcome {
	if !c.runsStatement() {
		return ""
	}
	err := r.session.reportLoss(&r.server, c.effects())
	switch {
	case errors.Is(err, ErrTransactionLost):
		return sawRetry
	case err != nil:
		return sawClosed
	}
	return ""
}

func (r *modelRouter) record(c *command, answer modelAnswer) outcome {
	if c.runsStatement() {
		r.session.RecordStatement(c.effects(), answer.reply())
		r.session.unconfirmed, r.session.unclean = unconfirmed{}, false // only the transaction may keep the session from a move
	} else {
		r.session.RecordCommand(answer.reply())
	}
	return answer.outcome()
}

// crash is the number of a command's actions after which the server fails, or one of these constants.
type crash int

const (
	noCrash     crash = -2
	crashBefore crash = -1
)

func (r *modelRouter) execute(c *command, row rowSet, at crash) outcome {
	if at == crashBefore && !r.move() {
		return sawClosed
	}
	if own := r.admit(c); own != "" {
		return own
	}
	if at < 0 {
		return r.record(c, r.server.answer(c, row, maxActions))
	}
	before := r.server
	r.server.answer(c, row, int(at))
	r.server.manual, r.server.chains = before.manual, before.chains // a move restores only the settings that were reported
	r.session.Interrupt(c.effects())
	how := r.session.Recovery(c.effects())
	switch {
	case how == Resolve:
		return r.resolve(c)
	case how == Impossible, r.session.ObstacleAfterRollback() != "":
		return sawClosed
	case how == RepeatReadOnly:
		return r.repeatReadOnly(c, row)
	case c.effects().Kind == sqlscan.Commit:
		r.session.Resolved(true)
	}
	return r.execute(c, row, crashBefore)
}

func (r *modelRouter) repeatReadOnly(c *command, row rowSet) outcome {
	if !r.move() {
		return sawClosed
	}
	if own := r.admit(c); own != "" {
		return own
	}
	r.server.run(doBegin, 0)
	answer := r.server.answer(c, row, maxActions)
	answer.status &^= mysql.SERVER_STATUS_IN_TRANS
	seen := r.record(c, answer)
	if r.server.rows != 0 || r.session.EndReadOnly(&r.server) != nil {
		return sawClosed
	}
	return seen
}

// resolve asks, as the agent does, whether the log has a transaction of the connection after the last one that it was told of.
func (r *modelRouter) resolve(c *command) outcome {
	gtid, certain := r.session.LastCommit()
	last, _ := strconv.Atoi(gtid)
	committed := r.server.logged > last
	confirmable := certain && c.effects().Kind == sqlscan.Commit
	if committed && !confirmable {
		return sawClosed
	}
	r.session.Resolved(committed)
	var own outcome
	moved := r.move()
	if moved {
		own = r.admit(c)
	}
	switch {
	case own == sawRetry:
		return sawRetry
	case !committed:
		r.session = nil
		return sawRetry
	case !moved, own != "", r.session.EndCommitted(&r.server) != nil:
		r.session = nil
	}
	return sawOK
}
