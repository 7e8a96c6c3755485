package sqlscan

import "slices"

// Flags describe what a statement may do.
type Flags uint64

// The flags of a statement.
const (
	// Opaque means that the statement is not understood, or runs SQL that is not in its text.
	Opaque Flags = 1 << iota
	// Conditional means that parts of the text may not have run: it has several statements, or a version comment.
	Conditional
	// Versioned means that the text has a version comment.
	Versioned
	// Calls means that it names a procedure, or a function that is not known to be built in.
	Calls
	// OnlySettings means that the text consists of SET and USE statements.
	OnlySettings
	Selects
	Inserts
	UsesTables
	CreatesTable
	// Defines means that the text defines an object, such as a procedure, without running its code.
	Defines
	Renames
	UserVariables
	SetsRole
	SetsInsertID
	SetsLastValue
	// SetsCollation means that the statement may set collation_connection to a value that Effects.Collation does not have.
	SetsCollation
	SetsAutocommit
	MayEnableAutocommit
	// SetsNextTransaction means that it sets a characteristic of the next transaction only.
	SetsNextTransaction
	TakesSnapshot
	// XA marks the statements that begin, prepare or end an XA transaction.
	XA
	// Begins, Commits and RollsBack mean that the first statement begins a transaction, commits one, or rolls all of one back.
	Begins
	Commits
	RollsBack
	// HasTimeout marks SET STATEMENT max_statement_time, which drivers add.
	HasTimeout
	// QuotesLock means that a string which may be run as SQL names GET_LOCK.
	QuotesLock
	LocksTables
	// UnlocksTables means that no table is locked once the whole text has run.
	UnlocksTables
	ReleasesAllLocks
	// ReturnsLock means that the only result of the statement is that of its one entry in Effects.Locks.
	ReturnsLock
	CalculatesFoundRows
	// ResetsCounters marks FLUSH STATUS.
	ResetsCounters
	// BindsToServer marks state that the router does not follow: handlers, global locks and resource groups.
	BindsToServer
	// ChangesTrackers means that the statement changes a session tracker in a place that is not in Effects.Trackers.
	ChangesTrackers
	// WantsAllReports means that the statement sets the tracker of state changes or of transactions.
	WantsAllReports

	// These mean that the statement reads a value that an earlier command has left.
	ReadsInsertID
	ReadsRowCount
	ReadsFoundRows
	ReadsWarnings
	ReadsLastValue // of a sequence, or the session's last GTID
	ReadsConnectionID
	ReadsCounters // the session's status variables

	ReadsDiagnostics = ReadsRowCount | ReadsFoundRows | ReadsWarnings
)

// Has reports whether any of the given flags is set.
func (f Flags) Has(flags Flags) bool { return f&flags != 0 }

// Object is a temporary table, or a statement that is prepared in SQL.
type Object struct {
	Table        bool
	Schema, Name string
}

// Lock is a call of GET_LOCK or RELEASE_LOCK. Name is empty unless it is a plain literal.
type Lock struct {
	Name    string
	Release bool
}

// Kind says what a command does to a transaction.
type Kind uint8

// The kinds of commands.
const (
	// Other may commit, or have an effect that no rollback undoes.
	Other Kind = iota
	// Setting changes or shows only the session: SET, USE and SHOW.
	Setting
	Read
	Write
	// Batch is other work that stays inside a transaction, such as CALL or several reads and writes.
	Batch
	Savepoint
	Begin
	// Commit and Rollback have no options.
	Commit
	Rollback
)

// then returns the kind of a command that has another statement.
func (k Kind) then(next Kind) Kind {
	switch {
	case k == Setting && next == Setting:
		return Setting
	case min(k, next) >= Setting && max(k, next) <= Batch:
		return Batch
	}
	return Other
}

// Effects describes the text of one command.
type Effects struct {
	Flags
	Kind Kind
	// Text is the statement if it has the same effect on any server: BEGIN, SAVEPOINT, or a SET of constants.
	Text string
	// Refs are the tables, views and routines that it may use.
	Refs           []Ref
	Locks          []Lock
	Creates, Drops []Object
	// Collation is the collation that SET NAMES asks for.
	Collation string
	// Assigns has the names of the session's system variables that it sets, in lower case.
	Assigns []string
	// Defaults has those of them whose last value is DEFAULT.
	Defaults []string
	// Trackers are the assignments that change the session trackers.
	Trackers []Span
	// Kill is the connection ID in a KILL statement, and KillAt is its position.
	Kill   uint32
	KillAt Span
	// HardKills are the words before QUERY in each KILL QUERY that is not SOFT.
	HardKills []Span
}

// TakesLock reports whether the text asks for a named lock or a table lock.
func (e *Effects) TakesLock() bool {
	return e.Has(LocksTables) || e.TakesNamedLock()
}

// TakesNamedLock reports whether the text calls GET_LOCK.
func (e *Effects) TakesNamedLock() bool {
	return slices.ContainsFunc(e.Locks, func(l Lock) bool { return !l.Release })
}
