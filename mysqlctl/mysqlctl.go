// Package mysqlctl inspects and controls one mysqld. Each method is one idempotent operation whose
// deadline is that of its context. Three rules hold for every method:
//
//   - A read returns at its deadline, even on a frozen server. A change returns at most [KillGrace]
//     later, because it must not leave its statement running: cancelling in go-sql-driver closes only
//     the client side, and an abandoned SET can take effect seconds later. The statement is therefore
//     killed over a reserved connection and confirmed gone. If that fails the error is [ErrAbandoned],
//     and operations that the statement could undo wait until it is gone ([ErrPending]).
//   - Commits (Barrier, EnsureSchema, accounts) are the exception. Only SIGKILL ends one that waits for
//     an acknowledgement, and its late effect is harmless. They return at their deadline with an
//     unknown outcome.
//   - Only ConfigureSource may release a commit that waits for an acknowledgement.
//
// Whatever depends on the server's flavor or version is in package flavor. The tests run on
// MySQL 9.7, 8.4 and 8.0; 5.7 has unit tests only.
package mysqlctl

import (
	"errors"
	"time"

	"ha/mysqlctl/flavor"
)

// Errors for errors.Is. Server errors are a *mysql.MySQLError of go-sql-driver; use errors.As.
var (
	// ErrNotRunning: there is no mysqld, or none that this Server knows of.
	ErrNotRunning = errors.New("mysqld is not running")
	// ErrRunning: refused while a mysqld runs on this data directory.
	ErrRunning = errors.New("mysqld is running")
	// ErrNotEmpty: the data directory holds something; nothing was touched.
	ErrNotEmpty = errors.New("data directory is not empty")
	// ErrExited: mysqld ended while it was being started.
	ErrExited = errors.New("mysqld exited")
	// ErrAbandoned: a statement timed out and was killed but not confirmed gone, so it may take effect later.
	ErrAbandoned = errors.New("statement abandoned, may still take effect")
	// ErrPending: nothing was done, because an abandoned statement still runs and could undo it.
	ErrPending = errors.New("an earlier statement has not finished")
	// ErrNotFenced: the server may still commit.
	ErrNotFenced = errors.New("not fenced")
	// ErrWaitingCommits: refused because a commit waits for an acknowledgement.
	ErrWaitingCommits = errors.New("a commit waits for an acknowledgement")
	// ErrReadOnly: needs a writable server.
	ErrReadOnly = errors.New("server is read-only")
	// ErrApplier: the applier has failed or is not running.
	ErrApplier = errors.New("replication SQL thread stopped")
	// ErrChannels: more than one replication channel.
	ErrChannels = errors.New("several replication channels")
	// ErrNotSealed: a receiver still runs.
	ErrNotSealed = errors.New("not sealed")
	// ErrNotConnected: the receiver is configured and retrying, but not connected yet.
	ErrNotConnected = errors.New("receiver not connected")
	// ErrNotAcking: the receiver is connected but does not acknowledge.
	ErrNotAcking = errors.New("replica does not acknowledge")
	// ErrReceivedLost: transactions that had been received are gone.
	ErrReceivedLost = errors.New("received transactions were lost")
	// ErrForeignCluster: the ha schema names another cluster.
	ErrForeignCluster = errors.New("data belongs to another cluster")
	// ErrBusy: too many calls of this kind still wait in the server.
	ErrBusy = errors.New("too many pending statements")
	// ErrNoTruncation: truncating the binary log is unsafe, for the reason given. Nothing was changed.
	ErrNoTruncation = errors.New("unsafe to truncate the binary log")
	// ErrDenied: the donor of a clone does not know the account.
	ErrDenied = errors.New("the donor denies access")
	// ErrLocked: the account is locked on the donor of a clone.
	ErrLocked = errors.New("the account is locked on the donor")
	// ErrExpired: the account's password has expired on the donor of a clone.
	ErrExpired = errors.New("the account's password has expired on the donor")
	// ErrCloneBusy: a server is already running a clone, or has no free connection.
	ErrCloneBusy = errors.New("a server is busy")
	// ErrDataRemoved: mysqld runs on files that are no longer in its data directory.
	ErrDataRemoved = errors.New("the data directory no longer holds the files that mysqld has open")
	// ErrDiskWait: the data's file system was full and has space again, but mysqld blocks all commits
	// for up to a minute before it retries.
	ErrDiskWait = errors.New("mysqld is still waiting for disk space that has been freed")
	// ErrDiskFull: no space is left on the file system of the data.
	ErrDiskFull = errors.New("disk full")
	// ErrDiskReadOnly: the file system of the data is mounted read-only.
	ErrDiskReadOnly = errors.New("file system is read-only")
	// ErrDiskHung: a write to the file system of the data does not return.
	ErrDiskHung = errors.New("disk does not answer")
	// ErrUnsupported: this server version does not support the operation.
	ErrUnsupported = flavor.ErrUnsupported
)

// KillGrace is how long after its deadline a method that changes the server may return: the time to
// kill its statement and confirm that it is gone.
const KillGrace = 300 * time.Millisecond

// Account is a MySQL account and its password.
type Account struct {
	User     string
	Password string
	// Extra are further privileges that Start gives the agent's own account,
	// each WITH GRANT OPTION, like "ALL ON app.*". The sandbox needs them.
	Extra []string
}

// Config describes one mysqld. All paths are absolute.
type Config struct {
	Mysqld   string // path of the mysqld binary
	DataDir  string
	Socket   string
	PidFile  string
	LogFile  string // mysqld's error log, stdout and stderr; appended to
	Host     string // bind-address
	Port     int
	ServerID uint32
	// ServerIDIsDefault means that ServerID is only a default: the data's previous ID and my.cnf take precedence.
	ServerIDIsDefault bool
	User              string   // --user, when the agent runs as root; "" = none
	DefaultsFile      string   // a my.cnf, given first; "" = --no-defaults
	Options           []string // further --name=value, before the ones that ha needs
	Account           Account  // the agent's own account, made at each start, @localhost only
	BootstrapFile     string   // a file of statements to run when a new server is initialized; "" = none
	// BindAddress lists more addresses to listen on than Host. ReportHost is the default of report_host.
	BindAddress, ReportHost string
	// Inherited are settings that were kept at a takeover. They come after Options.
	Inherited []Inherited
	// Delay is the replication delay. 0 leaves the channel's setting unchanged.
	Delay time.Duration
	// DieWithParent kills mysqld when this process dies. For tests: in
	// production mysqld outlives its agent. It needs User "root" or "" to work.
	DieWithParent bool
	// ExtendStartTimeout extends the start timeout while mysqld makes progress: see Starting.
	ExtendStartTimeout bool
	// InspectOnly means that the server is only inspected, and its files are not changed.
	InspectOnly bool
}

// Position is what a server has received and what it has executed.
type Position = flavor.Position

// Source is where a replica or a clone gets its data.
type Source = flavor.Source

// AtLeast reports whether a server's version is the given MySQL version or a later one.
func AtLeast(version string, major, minor, patch int) bool {
	return flavor.AtLeast(version, major, minor, patch)
}
