// Package state follows the state of a client's session, and recreates it on another server. It alone decides whether a
// session can be moved.
//
// It has three sources. The server's trackers report system variables, the schema and transactions. The text of each
// statement shows what the trackers may have missed. Before a switchover, an inspection reads the rest from the server.
// Start at session.go.
package state

import (
	"bytes"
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

// Session is the state of one session. It is not safe for concurrent use.
type Session struct {
	Statements Statements

	dialect   *flavor.ClientSession
	status    uint16
	schema    string
	variables variables
	leftovers leftovers
	// pendingTransaction is true from SET TRANSACTION until the end of the transaction that it applies to.
	pendingTransaction bool
	tablesLocked       bool
	namedLocks         int // an estimate
	objects            []sqlscan.Object
	// pinned is a reason that lasts until the session is reset.
	pinned Reason

	// These are known from the last inspection.
	found         Reason
	userVariables []string // assignments
	setRole       string   // a statement, or "" for the account's default roles

	// unclean is true if, since the last inspection, the session has run something whose effect the trackers can miss.
	unclean bool
	// suspect is true if code that the router cannot see may have created objects on this server.
	suspect bool
	// reportsDue is true if a trigger may have run in a statement that failed. Its reports come with a later answer.
	reportsDue bool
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
		dialect: s.dialect, schema: s.schema, Statements: Statements{lastID: s.Statements.lastID},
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
	mode.Sequences, mode.Switches = s.dialect.Sequences, s.dialect.Switches
	return sqlscan.Scan(sql, mode)
}

// Unfinished returns the work that the client has begun and is likely to finish soon, or "".
func (s *Session) Unfinished() Reason {
	switch {
	case s.tablesLocked:
		return TableLock
	case s.status&mysql.SERVER_STATUS_IN_TRANS != 0 || s.pendingTransaction:
		return OpenTransaction
	case len(s.Statements.open) > 0:
		return s.Statements.open[0].unfinished
	case len(s.objects) > 0 && s.objects[0].Table:
		return TemporaryTable
	case len(s.objects) > 0:
		return SQLPrepare
	case s.namedLocks > 0:
		return NamedLock
	}
	return ""
}

// Obstacle returns why the session cannot be moved with what is known now, or "".
func (s *Session) Obstacle() Reason {
	why := cmp.Or(s.Unfinished(), s.pinned, s.variables.obstacle(), s.found)
	if why == "" && s.unclean {
		return NotClean
	}
	return why
}

// RecordCommand notes the answer to a command that runs no statement.
func (s *Session) RecordCommand(r *protocol.Reply) {
	if changed, _ := s.track(r, ""); changed && s.reportsDue {
		s.suspect, s.unclean = true, true
	}
	s.leftovers.warned = s.leftovers.warned || r.Warned || r.Err != nil
}

// RecordStatement notes a statement and its answer.
func (s *Session) RecordStatement(e *sqlscan.Effects, r *protocol.Reply) {
	s.executed++
	changed, charset := s.track(r, e.Collation)
	if r.Err != nil && s.status&mysql.SERVER_STATUS_AUTOCOMMIT == 0 {
		s.status |= mysql.SERVER_STATUS_IN_TRANS // an error has no status, but the statement may have begun a transaction
	}
	if e.Has(sqlscan.Opaque) || changed && (s.reportsDue || !e.Has(sqlscan.OnlySettings)) || r.Unreported && s.Unfinished() == "" {
		s.suspect, s.unclean = true, true
	}
	s.reportsDue = r.Err != nil && e.Has(sqlscan.UsesTables) || s.reportsDue && (r.Err != nil || r.ResultSet)
	partial := r.Err != nil && e.Has(sqlscan.OnlySettings) // a failed SET may have changed some variables
	if e.Has(sqlscan.UserVariables|sqlscan.SetsRole|sqlscan.SetsCollation) || charset && e.Has(sqlscan.Conditional) || partial {
		s.unclean = true
	}
	s.roleChanged = s.roleChanged || e.Has(sqlscan.SetsRole|sqlscan.Opaque)
	switch {
	case e.Has(sqlscan.BindsToServer | sqlscan.ReadsLastValue):
		s.Pin(ServerBound)
	case e.Has(sqlscan.ChangesTrackers) || len(e.Trackers) > 0:
		s.Pin(Untracked)
	}
	s.recordSwitches(e, r)
	s.recordObjects(e, r.Err == nil)
	s.leftovers.record(e, r, s.dialect.KeepsWarnings)
}

// track applies the status and the trackers' reports. changed is true if the server has reported a change of any kind,
// and charset if the connection's character set has changed.
func (s *Session) track(r *protocol.Reply, collation string) (changed, charset bool) {
	if r.HasStatus {
		s.status = r.Status
	}
	var reported []variable
	newSchema := false
	err := r.EachChange(func(tracker protocol.Tracker, name, value []byte) {
		switch tracker {
		case protocol.TrackVariable:
			if !volatile[string(name)] {
				reported = append(reported, variable{cmp.Or(s.dialect.Aliases[string(name)], string(name)), string(value)})
			}
		case protocol.TrackSchema:
			s.schema, newSchema = string(value), true
		case protocol.TrackStateChange:
			changed = true
		case protocol.TrackCharacteristics:
			s.pendingTransaction = len(value) > 0
		case protocol.TrackTransaction:
			s.tablesLocked = bytes.ContainsRune(value, 'L')
		}
	})
	if err != nil {
		s.Pin(Untracked)
	}
	for _, v := range reported {
		switch v.name {
		case "last_insert_id", "identity":
			s.leftovers.insertIDChanged = true
			continue
		case "character_set_connection":
			charset = true
		}
		s.variables.set(v.name, v.value)
	}
	for _, v := range reported { // a collation overrides the character set that was reported with it
		if isCollation(v.name) {
			s.variables.set(v.name, v.value)
		}
	}
	if charset && collation != "" { // the trackers omit the collation of SET NAMES
		s.variables.set("collation_connection", collation)
	}
	if newSchema {
		s.variables.remove("character_set_database", "collation_database")
	}
	return changed, charset
}

// recordObjects assumes that whatever may have been created exists, until it has certainly been dropped.
func (s *Session) recordObjects(e *sqlscan.Effects, succeeded bool) {
	certain := succeeded && !e.Has(sqlscan.Conditional)
	if s.namedLocks = max(0, s.namedLocks+e.Locks); certain && e.Has(sqlscan.ReleasesAllLocks) {
		s.namedLocks = 0
	}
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
