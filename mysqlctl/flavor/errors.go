package flavor

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// Class is the category of a server error, independent of the error numbers of any one flavor.
type Class int

// The classes of errors.
const (
	NoError    Class = iota // the server sent no error, though the connection may have failed
	OtherError              // the server sent an error that needs no special handling

	AccessDenied       // unknown account or wrong password
	AccountLocked      // the account was locked with ALTER USER
	AccountUnusable    // no access to the schema, no authentication plugin, or too many failed logins
	PasswordExpired    // the login is refused because the password has expired
	PasswordMustChange // the login works, but statements fail until the password is changed
	PrivilegeMissing   // the account lacks a global privilege
	TableDenied        // the account lacks a privilege on a table

	TooManyConnections // max_connections is reached
	UserLimit          // a limit of the account, or max_user_connections, is reached
	OutOfResources     // no memory or thread for another session
	DiskFull
	CloneBusy // another clone is already running on the server

	ServerReadOnly
	LockTimeout
	NoSuchSession
	NoSuchTable
	NoSuchRoutine
	NoSuchEvent

	UnknownVariable
	WrongValueType // the value has the wrong type, such as a string for a numeric variable
	WrongValue     // the variable does not take the value, such as an unknown time zone or engine
	StaticVariable // the variable cannot be changed while the server runs

	ChannelUnreadable  // the connection or applier metadata of a channel cannot be loaded
	RelayLogDamaged    // the relay log is unreadable, for example after a power loss
	ApplierInterrupted // the applier was killed or could not create a file; the transaction itself is fine
	TLSFailed          // the handshake or the verification of the source failed
)

// NoFreeConnection reports whether the server runs, but cannot accept another session.
func (c Class) NoFreeConnection() bool {
	return c == TooManyConnections || c == UserLimit || c == OutOfResources
}

// classes maps the error numbers of MySQL and MariaDB to their classes. Errors are recognized by number because
// lc_messages translates their text.
var classes = map[int]Class{
	1045: AccessDenied,
	3118: AccountLocked, 4151: AccountLocked,
	1044: AccountUnusable, 1524: AccountUnusable, 3955: AccountUnusable,
	1862: PasswordExpired,
	1820: PasswordMustChange,
	1227: PrivilegeMissing, 1959: PrivilegeMissing,
	1142: TableDenied,

	1040: TooManyConnections,
	1203: UserLimit, 1226: UserLimit,
	1041: OutOfResources, 1135: OutOfResources,
	1021: DiskFull, 1114: DiskFull,
	3634: CloneBusy,

	1290: ServerReadOnly,
	1205: LockTimeout,
	1094: NoSuchSession,
	1146: NoSuchTable,
	1305: NoSuchRoutine,
	1539: NoSuchEvent,

	1193: UnknownVariable,
	1232: WrongValueType,
	1238: StaticVariable,
	1115: WrongValue,
	1231: WrongValue,
	1253: WrongValue,
	1273: WrongValue,
	1286: WrongValue,
	1298: WrongValue,
	1649: WrongValue,

	1201: ChannelUnreadable, 1872: ChannelUnreadable,
	1594: RelayLogDamaged, 13117: RelayLogDamaged, 13121: RelayLogDamaged,
	1: ApplierInterrupted, 1317: ApplierInterrupted, 1927: ApplierInterrupted, 3546: ApplierInterrupted,
	2026: TLSFailed,
}

// ClassifyNumber returns the class of an error number as it appears in the replica status, where 0
// means no error.
func ClassifyNumber(number int) Class {
	if number == 0 {
		return NoError
	}
	return cmp.Or(classes[number], OtherError)
}

// Classify returns the class of the server error in err's chain, or NoError if there is none.
func Classify(err error) Class {
	var my *mysql.MySQLError
	if !errors.As(err, &my) {
		return NoError
	}
	return cmp.Or(classes[int(my.Number)], OtherError)
}

// Is reports whether err is a server error of one of the classes.
func Is(err error, classes ...Class) bool { return slices.Contains(classes, Classify(err)) }

// ReplicaError is the last error of a replication thread. Number 0 means none.
type ReplicaError struct {
	Number int    `json:"number"`
	Text   string `json:"text,omitempty"`
}

// Class returns the class of the error.
func (e ReplicaError) Class() Class { return ClassifyNumber(e.Number) }

// Interrupted reports whether the applier was stopped from outside: by a shutdown, by KILL, or by another worker's failure.
func (e ReplicaError) Interrupted() bool {
	return e.Number == 1053 || e.Number == 1317 || e.Number == 1927 || e.Number == 1964
}

// UnrelatedToRows reports whether an applier error is known not to come from rows or tables.
func (e ReplicaError) UnrelatedToRows() bool {
	switch e.Number {
	case 1756, 3030: // another thread of MySQL's applier was stopped, or has an error of its own
		return true
	case 1755: // MySQL cannot apply a transaction in parallel
		return true
	case 13124: // MySQL's log has this number where a client gets 1872
		return true
	case 1942, 1950: // MariaDB could not record its position, or has refused a GTID that was out of order
		return true
	case 1593: // any fatal error
		return strings.Contains(e.Text, "initializing relay log position")
	case 0: // the error log has cut a long message off
		return interruptedText.MatchString(e.Text)
	}
	return e.Interrupted() || e.Class() == ApplierInterrupted || e.Class() == ChannelUnreadable
}

// interruptedText matches how MariaDB begins the message about a statement that was stopped, or could not get its locks.
var interruptedText = regexp.MustCompile(`^Error '(?:Connection was killed|Query execution was interrupted|Server shutdown in progress|` +
	`Commit failed due to failure of an earlier commit|Lock wait timeout exceeded|Deadlock found)`)

// SourceRefused reports whether the source has answered, but cannot send its binary log.
func (e ReplicaError) SourceRefused() bool { return e.Number == 1236 || e.Number == 13114 }

// SourceBehind reports whether the source has refused a receiver because it lacks the replica's last transaction.
func (e ReplicaError) SourceBehind() bool { return strings.Contains(e.Text, sourceBehind) }

// sourceBehind is a part of MariaDB's message for that error, which has no number of its own.
const sourceBehind = "requested to start from GTID"

// SourcePurged reports whether MariaDB has refused a receiver because it has purged the transactions that come next.
func (e ReplicaError) SourcePurged() bool {
	return strings.Contains(e.Text, "Could not find GTID state requested by slave")
}

// UnreadableRelayLog returns the applier's error for a relay log that cannot be read.
func UnreadableRelayLog(cause error) ReplicaError { return ReplicaError{1594, cause.Error()} }

// Damaged reports whether the relay log is unreadable, as after a power loss before it was synced.
func (e ReplicaError) Damaged() bool { return e.Class() == RelayLogDamaged }
