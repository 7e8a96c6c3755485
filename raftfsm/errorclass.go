package raftfsm

// ErrorClass is the kind of a server's error, independent of its number and language. The agent
// that reports an error classifies it.
type ErrorClass string

// The classes of errors.
const (
	ClassUnknownOption      ErrorClass = "unknown_option"       // mysqld does not know an option
	ClassBadOption          ErrorClass = "bad_option"           // an option has an invalid value
	ClassNoDefaultsFile     ErrorClass = "no_defaults_file"     // the option file cannot be opened
	ClassDiskFull           ErrorClass = "disk_full"            // a file system or table is full
	ClassDataInUse          ErrorClass = "data_in_use"          // another mysqld uses the data or the socket
	ClassPortInUse          ErrorClass = "port_in_use"          // another program listens on the port
	ClassSocket             ErrorClass = "socket"               // the socket cannot be created
	ClassPermission         ErrorClass = "permission"           // access to a file is denied
	ClassNoFile             ErrorClass = "no_file"              // a file is missing or cannot be opened
	ClassMemory             ErrorClass = "memory"               // memory cannot be allocated
	ClassDataVersion        ErrorClass = "data_version"         // this version cannot read the data
	ClassKeyring            ErrorClass = "keyring"              // the keyring is missing or unusable
	ClassNoLibrary          ErrorClass = "no_library"           // a shared library cannot be loaded
	ClassTimeout            ErrorClass = "timeout"              // the start took too long
	ClassPurged             ErrorClass = "purged"               // the source has purged transactions that the replica lacks
	ClassAheadOfSource      ErrorClass = "ahead_of_source"      // the replica has more transactions than its source
	ClassPasswordExpired    ErrorClass = "password_expired"     // the account's password has expired
	ClassAccountLocked      ErrorClass = "account_locked"       // the account is locked
	ClassTooManyConnections ErrorClass = "too_many_connections" // the source has reached a connection limit
	ClassTLS                ErrorClass = "tls"                  // no TLS connection can be established
	ClassLoginDenied        ErrorClass = "login_denied"         // the source rejects the account's password
	ClassHostBlocked        ErrorClass = "host_blocked"         // the source blocks the host after connection errors
	ClassPacketSize         ErrorClass = "packet_size"          // an event exceeds the packet size
	ClassDuplicateID        ErrorClass = "duplicate_id"         // two servers have the same id
	ClassRefused            ErrorClass = "refused"              // the source's binary log cannot serve the replica
	ClassDataDiffer         ErrorClass = "data_differ"          // a row or table is missing, or exists already
	ClassDefinitionDiffers  ErrorClass = "definition_differs"   // a table has another definition
	ClassLockWait           ErrorClass = "lock_wait"            // a lock wait timed out or deadlocked
	ClassNoFeature          ErrorClass = "no_feature"           // a plugin, engine or character set is missing
	ClassOther              ErrorClass = "other"                // any other error
)

// MayShowDifference reports whether an applier error may come from rows or tables that differ from the source's. Many
// errors can, so only the causes that cannot are listed.
func (r ReplicaReport) MayShowDifference() bool {
	switch r.Decoded().SQLClass {
	case "", ClassDiskFull, ClassLockWait, ClassNoFeature:
		return false
	}
	return !r.Damaged
}

// StartError says why the last attempt to start mysqld failed.
type StartError struct {
	Text  string     `json:"text"`
	Class ErrorClass `json:"class"`
	// Subject is the option or file that the error message names, if any.
	Subject string `json:"subject,omitempty"`
}
