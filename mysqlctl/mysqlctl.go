// Package mysqlctl reads and changes one mysqld: each method is one idempotent
// effect on the server, with a deadline (its ctx).
//
// Three rules hold for every method:
//
//   - A method that only reads returns at its deadline, also on a frozen server.
//     A method that changes something returns at most [KillGrace] after it, for
//     it does not leave its statement behind: go-sql-driver's cancel closes the
//     client's end only, and an abandoned SET takes effect seconds later. So the
//     statement is KILLed by connection id over a connection that is already
//     open, and seen gone. Where that fails the error is [ErrAbandoned], and
//     whatever the statement could undo waits until it is gone ([ErrPending]).
//   - Commits (Barrier, EnsureSchema, accounts) are the exception: one that waits
//     for an acknowledgement cannot be ended by anything but SIGKILL, and its
//     late effect harms nobody. They return at their deadline, outcome unknown.
//   - Nothing here releases a commit that waits for an acknowledgement unless
//     its comment says so: ConfigureSource is the only one that may.
//
// Whatever depends on the server's flavor or version is in package flavor. The tests run on
// MySQL 9.7, 8.4 and 8.0; 5.7 has unit tests only.
package mysqlctl

import (
	"errors"
	"time"

	"ha/mysqlctl/flavor"
)

// Errors to be told apart with errors.Is. Server errors are *mysql.MySQLError of
// go-sql-driver and can be had with errors.As.
var (
	// ErrNotRunning: there is no mysqld, or none that this Server knows of.
	ErrNotRunning = errors.New("mysqld is not running")
	// ErrRunning: refused while a mysqld runs on this data directory.
	ErrRunning = errors.New("mysqld is running")
	// ErrNotEmpty: the data directory holds something; nothing was touched.
	ErrNotEmpty = errors.New("data directory is not empty")
	// ErrExited: mysqld ended while it was being started.
	ErrExited = errors.New("mysqld exited")
	// ErrAbandoned: a statement went past its deadline, was KILLed and could not
	// be seen to be gone: it may take effect later.
	ErrAbandoned = errors.New("statement abandoned, may still take effect")
	// ErrPending: nothing was done, because an abandoned statement still runs and could undo it.
	ErrPending = errors.New("an earlier statement has not finished")
	// ErrNotFenced: the server may still commit.
	ErrNotFenced = errors.New("not fenced")
	// ErrWaitingCommits: refused as a commit waits for an acknowledgement.
	ErrWaitingCommits = errors.New("a commit waits for an acknowledgement")
	// ErrReadOnly: needs a writable server.
	ErrReadOnly = errors.New("server is read-only")
	// ErrApplier: the applier stands on an error, or does not run.
	ErrApplier = errors.New("applier stands")
	// ErrChannels: more than one replication channel.
	ErrChannels = errors.New("several replication channels")
	// ErrNotSealed: a receiver still runs.
	ErrNotSealed = errors.New("not sealed")
	// ErrNotConnected: the receiver is set up and tries, but is not connected yet.
	ErrNotConnected = errors.New("receiver not connected")
	// ErrNotAcking: the receiver is connected but does not acknowledge.
	ErrNotAcking = errors.New("replica does not acknowledge")
	// ErrReceivedLost: transactions that had been received are gone.
	ErrReceivedLost = errors.New("received transactions were lost")
	// ErrForeignCluster: the ha schema names another cluster.
	ErrForeignCluster = errors.New("data belongs to another cluster")
	// ErrBusy: too many calls of this kind still wait in the server.
	ErrBusy = errors.New("too many waiting")
	// ErrNoTruncation: the end of the binary log must not be cut off; the text says why.
	// Nothing was touched.
	ErrNoTruncation = errors.New("binary log must not be cut")
	// ErrDenied: the donor of a clone does not know the account.
	ErrDenied = errors.New("the donor denies access")
	// ErrLocked: the donor of a clone knows the account, and has it locked.
	ErrLocked = errors.New("the account is locked on the donor")
	// ErrExpired: the account's password has expired on the donor of a clone.
	ErrExpired = errors.New("the account's password has expired on the donor")
	// ErrTaken: a server makes a copy already, or takes no further connection.
	ErrTaken = errors.New("a server is busy")
	// ErrDataRemoved: mysqld runs on files that are no longer in its data directory.
	ErrDataRemoved = errors.New("the data directory no longer holds the files that mysqld has open")
	// ErrDiskWait: the file system of the data was full. It is not any more, but mysqld
	// waits up to a minute before it tries again, and all commits with it.
	ErrDiskWait = errors.New("mysqld waits for room on its disk, where there is some again")
	// ErrDiskFull: no space is left on the file system of the data.
	ErrDiskFull = errors.New("disk full")
	// ErrDiskReadOnly: the file system of the data is mounted read-only.
	ErrDiskReadOnly = errors.New("file system is read-only")
	// ErrDiskHung: a write to the file system of the data does not return.
	ErrDiskHung = errors.New("disk does not answer")
	// ErrUnsupported: this server version cannot do it.
	ErrUnsupported = flavor.ErrUnsupported
)

// KillGrace is how long after its deadline a changing method may return: the time
// to KILL its statement and to see it gone.
const KillGrace = 300 * time.Millisecond

// Account is a MySQL account and its password.
type Account struct {
	User     string
	Password string
	// Extra are further privileges that Start gives the agent's own account,
	// each WITH GRANT OPTION, like "ALL ON app.*". The sandbox needs them.
	Extra []string
}

// Config says where one mysqld lives. All paths are absolute.
type Config struct {
	Mysqld   string // path of the mysqld binary
	DataDir  string
	Socket   string
	PidFile  string
	LogFile  string // mysqld's error log, stdout and stderr; appended to
	Host     string // bind-address
	Port     int
	ServerID uint32
	// ServerIDFound: nobody has configured ServerID. What the data have had, or my.cnf says,
	// goes before it.
	ServerIDFound bool
	User          string   // --user, when the agent runs as root; "" = none
	DefaultsFile  string   // a my.cnf, given first; "" = --no-defaults
	Options       []string // further --name=value, before the ones that ha needs
	Account       Account  // the agent's own account, made at each start, @localhost only
	Founding      string   // a file of statements that a new server begins with; "" = none
	// BindAddress lists more addresses to listen on than Host. ReportHost is the default of report_host.
	BindAddress, ReportHost string
	// Inherited are settings that were kept at a takeover. They come after Options.
	Inherited []Inherited
	// Delay is how late a replica applies on purpose; 0: as somebody has set it.
	Delay time.Duration
	// DieWithParent kills mysqld when this process dies. For tests: in
	// production mysqld outlives its agent. It needs User "root" or "" to work.
	DieWithParent bool
	// Patient lets a start take as long as mysqld does something: see Starting.
	Patient bool
	// Visit leaves the server's own files as they are: it is only looked at.
	Visit bool
}

// Position is what a server has received and what it has executed.
type Position = flavor.Position

// Source is where a replica or a clone gets its data.
type Source = flavor.Source

// AtLeast reports whether a server's version is the given MySQL version or a later one.
func AtLeast(version string, major, minor, patch int) bool {
	return flavor.AtLeast(version, major, minor, patch)
}
