// This file models a connection to a server. It uses nothing of the code under test. model_real_test.go compares it with
// real servers.

package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// rowSet has one bit for each row that a test inserts.
type rowSet uint64

// action is a statement as the server runs it, alone or as a part of a command.
type action int

const (
	doNothing action = iota
	doSelect
	doInsert
	doInsertMyISAM
	doFail // an insert that violates a constraint
	doSyntaxError
	doDeadlock
	doCaughtDeadlock
	doBegin
	doSnapshot
	doCommit
	doCommitAndChain
	doCommitNoChain
	doRollback
	doRollbackAndChain
	doRollbackNoChain
	doSavepoint
	doRollbackTo
	doAutocommitOff
	doAutocommitOn
	doChainAlways
	doSetTransaction
	doDDL
	doFailedDDL
	doLock
	doUnlock
	doXAStart
	doXAEnd
	doXAPrepare
	doXACommit
	doXARollback
)

// command is one kind of command of a client. Those that begin with a colon run no statement.
type command struct {
	sql     string
	actions []action
}

func does(sql string, actions ...action) *command { return &command{sql, actions} }

func (c *command) isCall() bool { return strings.HasPrefix(c.sql, "CALL") }

func (c *command) deadlocks() bool {
	return c.actions[0] == doDeadlock || c.actions[0] == doCaughtDeadlock
}

const (
	insertRow = "INSERT INTO t VALUES (1)"
	badInsert = "INSERT INTO t VALUES (NULL)"
	setLevel  = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"
	lockPair  = "UPDATE pair SET v = v WHERE id IN (1, 2)"
)

// commands are the kinds of commands. The execution of a prepared statement is recorded like its text.
var commands = []*command{
	does(":ping", doNothing),
	does(":prepare nonsense", doSyntaxError),
	does("SHOW WARNINGS", doNothing),
	does("SELECT COUNT(*) FROM t", doSelect),
	does(insertRow, doInsert),
	does("INSERT INTO myisam VALUES (1)", doInsertMyISAM),
	does("DO writer()", doInsert),
	does(badInsert, doFail),
	does(lockPair, doDeadlock),
	does("BEGIN", doBegin),
	does("START TRANSACTION WITH CONSISTENT SNAPSHOT", doSnapshot),
	does("COMMIT", doCommit),
	does("COMMIT AND CHAIN", doCommitAndChain),
	does("ROLLBACK", doRollback),
	does("ROLLBACK AND CHAIN", doRollbackAndChain),
	does("SAVEPOINT s", doSavepoint),
	does("ROLLBACK TO s", doRollbackTo),
	does("SET autocommit = 0", doAutocommitOff),
	does("SET autocommit = 1", doAutocommitOn),
	does(setLevel, doSetTransaction),
	does("ALTER TABLE t COMMENT ''", doDDL),
	does("DROP TABLE missing", doFailedDDL),
	does("LOCK TABLES t WRITE", doLock),
	does("UNLOCK TABLES", doUnlock),
	does("XA START 'x'", doXAStart),
	does("XA END 'x'", doXAEnd),
	does("XA PREPARE 'x'", doXAPrepare),
	does("XA COMMIT 'x'", doXACommit),
	does("XA ROLLBACK 'x'", doXARollback),
	does("CALL inserts()", doInsert, doInsert),
	does("CALL commits()", doInsert, doCommit, doInsert),
	does("CALL begins_and_fails()", doBegin, doInsert, doFail),
	does("CALL survives_deadlock()", doCaughtDeadlock, doInsert),
	does(insertRow+"; "+insertRow, doInsert, doInsert),
	does(insertRow+"; "+badInsert, doInsert, doFail),
	does(insertRow+"; COMMIT", doInsert, doCommit),
	does("BEGIN; "+insertRow, doBegin, doInsert),
	does("SET autocommit = 1; SET autocommit = 0", doAutocommitOn, doAutocommitOff),
}

// allCommands adds those that only set a sequence up, and the router's own.
var allCommands = append(slices.Clip(commands),
	does("SET completion_type = CHAIN", doChainAlways),
	does("START TRANSACTION", doBegin),
	does("COMMIT AND NO CHAIN NO RELEASE", doCommitNoChain),
	does("ROLLBACK AND NO CHAIN NO RELEASE", doRollbackNoChain),
)

func commandFor(sql string) *command {
	for _, c := range allCommands {
		if c.sql == sql {
			return c
		}
	}
	panic("the model lacks " + sql)
}

type xaState int

const (
	xaNone xaState = iota
	xaActive
	xaIdle
	xaPrepared
	xaRollbackOnly
)

// modelTransaction is what ends with a commit or a rollback.
type modelTransaction struct {
	inStatus, explicit bool
	isolated           bool   // SET TRANSACTION applies
	snapshot           rowSet // the row of the action that has taken it
	hasSavepoint       bool
	rows, savedRows    rowSet
}

// modelServer is one connection, and the rows that it has made durable.
type modelServer struct {
	modelTransaction
	mariaDB        bool
	manual, chains bool // autocommit=0, completion_type=CHAIN
	locked         bool
	xa             xaState

	// tracked is what the tracker of characteristics has seen last, and reported what the client has got of that.
	tracked, reported string

	durable, duplicates rowSet
	logged              int // transactions of this connection in the binary log
}

func (m *modelServer) status() (status uint16) {
	if m.inStatus {
		status |= mysql.SERVER_STATUS_IN_TRANS
	}
	if !m.manual {
		status |= mysql.SERVER_STATUS_AUTOCOMMIT
	}
	return status
}

// characteristics returns the gist of what their tracker shows.
func (m *modelServer) characteristics() string {
	switch {
	case m.isolated:
		return "ISOLATION"
	case m.explicit:
		return "START"
	}
	return ""
}

func (m *modelServer) report() string {
	if now := m.characteristics(); now != m.tracked {
		m.tracked, m.reported = now, now
	}
	return m.reported
}

func (m *modelServer) store(rows rowSet) {
	if rows != 0 {
		m.duplicates |= m.durable & rows
		m.durable |= rows
		m.logged++
	}
}

func (m *modelServer) rollBack() { m.modelTransaction = modelTransaction{} }

func (m *modelServer) commit() {
	m.store(m.rows)
	m.rollBack()
}

// end runs commit or rollBack. A chained transaction keeps the characteristics.
func (m *modelServer) end(how func(), chain bool) {
	isolated := m.isolated
	how()
	if chain {
		m.modelTransaction = modelTransaction{inStatus: true, explicit: true, isolated: isolated}
		m.locked = false
	}
}

// useTable runs a statement that inserts the rows, if any.
func (m *modelServer) useTable(rows rowSet) {
	m.rows |= rows
	m.inStatus = true
	if !m.manual && !m.explicit {
		m.commit()
	}
}

// run runs an action, and reports whether it has succeeded.
func (m *modelServer) run(a action, row rowSet) bool {
	if !m.xaAllows(a) {
		return false
	}
	switch a {
	case doSelect:
		m.snapshot = cmp.Or(m.snapshot, row)
		m.useTable(0)
	case doInsert:
		m.useTable(row)
	case doInsertMyISAM:
		violatesGTIDConsistency := !m.mariaDB && m.rows != 0
		if m.locked || violatesGTIDConsistency {
			return false
		}
		m.store(row)
		m.useTable(0)
	case doFail:
		m.useTable(0)
		return false
	case doSyntaxError:
		return false
	case doDeadlock, doCaughtDeadlock:
		if m.locked { // its table is not among the locked ones
			return false
		}
		keepsLevel := m.isolated && (m.manual || m.explicit)
		m.rollBack()
		m.isolated = keepsLevel
		if m.xa != xaNone {
			m.xa = xaRollbackOnly
		}
		return a == doCaughtDeadlock
	case doBegin, doSnapshot, doCommitAndChain:
		if m.mariaDB && m.inStatus && a != doCommitAndChain {
			m.isolated = false
		}
		m.end(m.commit, true)
		if a == doSnapshot {
			m.snapshot = row
		}
	case doCommit, doCommitNoChain:
		m.end(m.commit, m.chains && a == doCommit)
	case doRollback, doRollbackNoChain:
		m.end(m.rollBack, m.chains && a == doRollback)
	case doRollbackAndChain:
		m.end(m.rollBack, true)
	case doSavepoint:
		m.hasSavepoint, m.savedRows = m.manual || m.explicit, m.rows
	case doRollbackTo:
		if m.hasSavepoint {
			m.rows = m.savedRows
		}
		return m.hasSavepoint
	case doAutocommitOff:
		m.manual = true
	case doAutocommitOn:
		if m.manual {
			isolated := m.isolated
			m.commit()
			m.isolated = isolated
		}
		m.manual = false
	case doChainAlways:
		m.chains = true
	case doSetTransaction:
		m.isolated = m.isolated || !m.inStatus
		return !m.inStatus
	case doDDL:
		m.commit()
		m.logged++
	case doFailedDDL:
		m.commit()
		return false
	case doLock:
		m.commit()
		m.locked, m.inStatus = true, m.manual
	case doUnlock:
		if m.locked {
			m.commit()
		}
		m.locked = false
	default:
		m.runXA(a)
	}
	return true
}

func (m *modelServer) runXA(a action) {
	switch a {
	case doXAStart:
		m.end(m.commit, true)
		m.xa = xaActive
	case doXAEnd:
		m.xa = xaIdle
	case doXAPrepare:
		m.xa = xaPrepared
	case doXACommit:
		m.commit()
		m.xa = xaNone
	case doXARollback:
		m.rollBack()
		m.xa = xaNone
	}
}

// xaAllows reports whether the state of the XA transaction permits an action.
func (m *modelServer) xaAllows(a action) bool {
	switch a {
	case doNothing, doAutocommitOff, doChainAlways, doSetTransaction, doUnlock:
		return true
	case doAutocommitOn:
		return m.xa == xaNone || !m.manual
	case doSelect, doInsert, doInsertMyISAM, doFail, doDeadlock, doCaughtDeadlock, doRollbackTo:
		return m.xa == xaNone || m.xa == xaActive
	case doSavepoint:
		ignored := !m.manual && !m.explicit
		return ignored || m.xaAllows(doInsert)
	case doXAStart:
		return m.xa == xaNone && !m.inStatus && !m.locked
	case doXAEnd:
		return m.xa == xaActive
	case doXAPrepare:
		return m.xa == xaIdle
	case doXACommit:
		return m.xa == xaPrepared
	case doXARollback:
		return m.xa != xaNone && m.xa != xaActive
	}
	return m.xa == xaNone
}

// modelAnswer is what the answer to a command shows.
type modelAnswer struct {
	failed, hasStatus bool
	status            uint16
	characteristics   string
	gtid              int // 0 if the command has logged nothing
}

// maxActions is the most actions of one command.
const maxActions = 3

// answer runs at most limit actions of a command. They insert firstRow and the rows after it.
func (m *modelServer) answer(c *command, firstRow rowSet, limit int) (answer modelAnswer) {
	logged := m.logged
	for i, a := range c.actions[:min(limit, len(c.actions))] {
		if !m.run(a, firstRow<<i) {
			answer.failed = true
			if m.mariaDB { // it drops the reports for which the error has no room
				m.tracked = m.characteristics()
			}
			break
		}
		if c.isCall() && i < len(c.actions)-1 { // its statements have no results of their own
			continue
		}
		answer = modelAnswer{hasStatus: true, status: m.status(), characteristics: m.report()}
		if m.logged > logged {
			answer.gtid = m.logged
		}
	}
	return answer
}
