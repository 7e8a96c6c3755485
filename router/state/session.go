// Package state follows the state of a client's session, and recreates it on another server. It alone decides whether a
// session can be moved.
//
// The server's trackers and the text of each statement suggest what has changed, and the server is asked to confirm it
// (confirm.go). The agents' catalog says what triggers, views and routines may have done (catalog.go). Before a
// switchover, an inspection reads the rest (inspect.go). The transaction is a state machine (transitions.go).
// Start at session.go.
package state

import (
	"cmp"
	"slices"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/mysqlctl/flavor"
	"ha/router/protocol"
	"ha/router/sqlscan"
)

// Reason is why a session cannot be moved.
type Reason string

func (r Reason) Error() string { return string(r) }

// The reasons. Operators see them, and metrics have them as labels.
const (
	OpenTransaction Reason = "open transaction"
	TableLock       Reason = "table lock"
	NamedLock       Reason = "named lock"
	TemporaryTable  Reason = "temporary table"
	OpenCursor      Reason = "open cursor"
	LongData        Reason = "unfinished parameter"
	SQLPrepare      Reason = "PREPARE in SQL"
	UserVariables   Reason = "user variables"
	ServerBound     Reason = "state bound to the server"
	Untracked       Reason = "session not tracked"
	NotClean        Reason = "state unknown"
	NotRestored     Reason = "state not restored"
	ValueLost       Reason = "read a value that was not moved"
)

// maxObjects limits how many temporary tables and SQL statements are followed by name.
const maxObjects = 256

// Server runs commands of the router's own in a session, as [protocol.Conn.Do] does.
type Server interface {
	Do(commands ...[]byte) ([]protocol.Reply, error)
}

// Session is the state of one session. It is not safe for concurrent use.
type Session struct {
	Statements Statements

	dialect     *flavor.ClientSession
	status      uint16
	schema      string
	variables   variables
	leftovers   leftovers
	unconfirmed unconfirmed
	transaction transaction
	commits     commits
	locks       locks
	catalog     *Catalog
	used        usage // since the last inspection or move
	objects     []sqlscan.Object
	// pending completes status: the server has characteristics for the current or the next transaction only.
	pending bool
	// pinned is a reason that lasts until the session is reset.
	pinned Reason

	// These are known from the last inspection.
	found         Reason
	userVariables []string // assignments
	setRole       string   // a statement, or "" for the account's default roles

	// unclean is true if, since the last inspection, the session has run something whose effect the trackers can miss.
	unclean bool
	// unseen is true if that was code which the router cannot read, and preparedUnseen if a statement was prepared since.
	unseen, preparedUnseen bool
	// beforeFunction has the characteristics of transactions from before a function or trigger could change them. Such a
	// change does not apply to the next transaction, so no SET can recreate it.
	beforeFunction *[2]variable
	// suspect is true if code that the router cannot see may have created objects on this server.
	suspect bool
	// usesTimeouts is true once a statement has had a timeout of its own.
	usesTimeouts bool
	// roleChanged is true if the session may have left its default roles.
	roleChanged bool
	counts
}

// counts counts the statements that a session has run on its current server.
type counts struct {
	executed, tablesCreated uint64
	// doubtfulDeallocations may have found no statement to remove.
	doubtfulDeallocations uint64
	inspectedAt           uint64 // the value of executed at the last inspection
}

// New returns the state of a session that has just logged in. [Session.Start] must be called next.
func New(dialect *flavor.ClientSession, schema string) *Session {
	return &Session{dialect: dialect, schema: schema}
}

// AfterReset returns the state that COM_RESET_CONNECTION leaves. [Session.Start] must be called next.
func (s *Session) AfterReset() *Session {
	return &Session{
		dialect: s.dialect, schema: s.schema, Statements: Statements{lastID: s.Statements.lastID}, commits: s.commits,
		roleChanged: s.roleChanged, unclean: s.roleChanged, // servers differ in whether they keep the roles
	}
}

// Pin keeps the session from being moved.
func (s *Session) Pin(why Reason) { s.pinned = cmp.Or(s.pinned, why) }

// Status returns the status flags that describe the session rather than one result.
func (s *Session) Status() uint16 {
	return s.status & (mysql.SERVER_STATUS_IN_TRANS | mysql.SERVER_STATUS_AUTOCOMMIT | mysql.SERVER_STATUS_NO_BACKSLASH_ESCAPED)
}

// Scan describes a statement as this session would run it.
func (s *Session) Scan(sql []byte) sqlscan.Effects {
	mode := s.variables.mode
	mode.Sequences = s.dialect.Sequences
	mode.Schema = s.schema
	return sqlscan.Scan(sql, mode)
}

// ShowsTransaction reports whether the answer to a command must show an open transaction, because the client has yet to end a lost
// one. Some drivers omit COMMIT and ROLLBACK otherwise.
func (s *Session) ShowsTransaction(e *sqlscan.Effects) bool {
	return s.transaction.awaitsRollback() && !s.endsLoss(e)
}

// RelayOptions returns how the answer to a command is to be passed on.
func (s *Session) RelayOptions(e *sqlscan.Effects) protocol.Options {
	releasesAll := e.Has(sqlscan.ReleasesAllLocks) && !e.Has(sqlscan.Conditional)
	return protocol.Options{HideGTIDs: s.variables.hideGTIDs, PeekRow: e.Has(sqlscan.ReturnsLock) || releasesAll}
}

// Rewrite returns a statement as the server is to run it, and updates e. It returns nil if nothing changes.
func (s *Session) Rewrite(sql []byte, e *sqlscan.Effects) []byte {
	soften := s.dialect.SoftKill != "" && len(e.HardKills) > 0
	if soften {
		for _, at := range slices.Backward(e.HardKills) {
			sql = slices.Concat(sql[:at.Start], []byte(s.dialect.SoftKill), sql[at.End:])
		}
		*e = s.Scan(sql)
	} else if len(e.Trackers) == 0 {
		return nil
	}
	return keepTrackers(sql, e)
}

// Unfinished returns the work that the client has begun and is likely to finish soon, or "".
func (s *Session) Unfinished() Reason {
	if s.inTransaction() && !s.locks.tables {
		return OpenTransaction
	}
	return s.resources()
}

// resources returns what the session holds on its server, apart from a transaction.
func (s *Session) resources() Reason {
	switch {
	case s.locks.tables:
		return TableLock
	case len(s.Statements.open) > 0:
		return s.Statements.open[0].unfinished
	case len(s.objects) > 0 && s.objects[0].Table:
		return TemporaryTable
	case len(s.objects) > 0:
		return SQLPrepare
	case s.locks.holdsNamed():
		return NamedLock
	}
	return ""
}

// Obstacle returns why the session cannot be moved with what is known now, or "". If it [Session.NeedsCatalog], it
// must also be [Session.Explained].
func (s *Session) Obstacle() Reason { return s.obstacle(s.Unfinished()) }

func (s *Session) obstacle(unfinished Reason) Reason {
	why := cmp.Or(unfinished, s.pinned, s.variables.obstacle(), s.found)
	hasInserted := s.leftovers.insertID != 0 || s.leftovers.insertIDChanged
	if why == "" && hasInserted && asNumber(s.variables.get("sql_auto_is_null").value) == "1" {
		return ServerBound // IS NULL finds the row of its last INSERT
	}
	if why == "" && !s.canMoveTransaction() {
		return OpenTransaction
	}
	if why == "" && (s.unclean || s.unconfirmed.computed || s.locks.inexact || s.transaction.mayBeHidden()) {
		return NotClean
	}
	return why
}

// RecordCommand notes the answer to a command that runs no statement.
func (s *Session) RecordCommand(r *protocol.Reply) {
	s.track(r)
	if r.Err != nil {
		s.noteError()
	}
	s.leftovers.warned = s.leftovers.warned || r.Warned || r.Err != nil
}

// RecordStatement notes a statement and its answer. It returns the GTID of the transaction that it has committed, or "".
func (s *Session) RecordStatement(e *sqlscan.Effects, r *protocol.Reply) (gtid string) {
	s.executed++
	s.dismissLoss(e, r.HasStatus)
	commits := s.noteSent(e)
	reports := s.trackStatement(e, r)
	if commits || reports.gtid != "" {
		gtid = s.recordCommit(e, r, reports.gtid)
	}
	s.recordTransaction(e, r)
	s.locks.record(e, r)
	if e.Has(sqlscan.ReleasesAllLocks) && s.variables.get("sql_select_limit").value == "0" { // MySQL then skips even a DO
		s.locks.inexact = true
	}
	if e.Has(sqlscan.Opaque) || reports.changed && !e.Has(sqlscan.OnlySettings|sqlscan.Calls) {
		s.ranUnseenCode()
	}
	if e.Has(sqlscan.Calls) || r.Unreported && s.Unfinished() == "" { // it may be too new for the catalog
		s.suspect = true
		s.unseen = true
	}
	partial := r.Err != nil && len(e.Assigns) > 1 // a failed SET may have changed some variables
	charsetInDoubt := reports.charset && e.Has(sqlscan.Conditional)
	if e.Has(sqlscan.UserVariables|sqlscan.SetsRole|sqlscan.SetsCollation) || charsetInDoubt || partial {
		s.unclean = true
	}
	s.roleChanged = s.roleChanged || e.Has(sqlscan.SetsRole|sqlscan.Calls)
	switch {
	case e.Has(sqlscan.BindsToServer | sqlscan.ReadsLastValue):
		s.Pin(ServerBound)
	case e.Has(sqlscan.ChangesTrackers) || len(e.Trackers) > 0:
		s.Pin(Untracked)
	}
	s.recordSettings(e, r, reports.variables)
	s.recordObjects(e, r.Err == nil)
	s.leftovers.record(e, r, s.dialect.KeepsWarnings)
	return gtid
}

// recordObjects assumes that whatever may have been created exists, until it has certainly been dropped.
func (s *Session) recordObjects(e *sqlscan.Effects, succeeded bool) {
	certain := succeeded && !e.Has(sqlscan.Conditional)
	if certain && e.Has(sqlscan.CreatesTable) {
		s.tablesCreated++
	}
	for _, o := range e.Drops {
		if certain {
			s.objects = slices.DeleteFunc(s.objects, func(other sqlscan.Object) bool { return other == s.qualified(o) })
		} else if !o.Table {
			s.doubtfulDeallocations++
		}
	}
	for _, o := range e.Creates {
		switch o = s.qualified(o); {
		case !succeeded && !e.Has(sqlscan.Conditional), slices.Contains(s.objects, o):
		case len(s.objects) == maxObjects:
			s.Pin(Untracked)
		default:
			s.objects = append(s.objects, o)
		}
	}
	if e.Has(sqlscan.Renames) && slices.ContainsFunc(s.objects, func(o sqlscan.Object) bool { return o.Table }) {
		s.Pin(TemporaryTable)
	}
}

func (s *Session) qualified(o sqlscan.Object) sqlscan.Object {
	if o.Table {
		o.Schema = cmp.Or(o.Schema, s.schema)
	}
	return o
}
