package mysqlctl

import (
	"errors"
	"time"

	"ha/internal/hostnames"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/option"
)

// These errors are meant for errors.Is. An error from the server is a *mysql.MySQLError; use errors.As.
var (
	// ErrNotRunning means that no mysqld runs, or that this Server has not started or adopted it.
	ErrNotRunning = errors.New("mysqld is not running")
	// ErrRunning means that the operation was refused because a mysqld runs on this data directory.
	ErrRunning = errors.New("mysqld is running")
	// ErrNotEmpty means that the data directory already contains files. Nothing was changed.
	ErrNotEmpty = errors.New("data directory is not empty")
	// ErrExited means that mysqld exited while it was starting.
	ErrExited = errors.New("mysqld exited")
	// ErrAbandoned means that a statement timed out and KILL has not ended it, so it may take effect later.
	ErrAbandoned = errors.New("a statement timed out, could not be killed, and may still take effect")
	// ErrPending means that the operation was not started, because an earlier statement that timed out is
	// still running and could undo it.
	ErrPending = errors.New("an earlier statement has not finished")
	// ErrNotFenced means that the server could not be stopped from committing transactions.
	ErrNotFenced = errors.New("not fenced")
	// ErrWaitingCommits means that the operation was refused because a commit waits for an acknowledgement.
	ErrWaitingCommits = errors.New("a commit waits for an acknowledgement")
	// ErrReadOnly means that the operation needs a writable server.
	ErrReadOnly = errors.New("server is read-only")
	// ErrApplier means that the replication SQL thread has failed or is not running.
	ErrApplier = flavor.ErrApplier
	// ErrChannels means that the server has more than one replication channel, which ha does not support.
	ErrChannels = errors.New("several replication channels")
	// ErrNotSealed means that a replication I/O thread is still running after it was told to stop.
	ErrNotSealed = errors.New("not sealed")
	// ErrNotConnected means that the replication I/O thread is trying to connect but has not succeeded yet.
	ErrNotConnected = errors.New("receiver not connected")
	// ErrNotAcking means that the replication I/O thread is connected but sends no semi-sync acknowledgements.
	ErrNotAcking = errors.New("replica does not acknowledge")
	// ErrReceivedLost means that received transactions were discarded from the relay log before being applied.
	ErrReceivedLost = errors.New("transactions were discarded from the relay log before they were applied")
	// ErrForeignCluster means that the table ha.cluster holds the ID of another cluster.
	ErrForeignCluster = errors.New("data belongs to another cluster")
	// ErrBusy means that too many earlier statements of the same kind are still waiting in the server.
	ErrBusy = errors.New("too many earlier statements are still waiting in mysqld")
	// ErrNoTruncation means that truncating the binary log would be unsafe. Nothing was changed.
	ErrNoTruncation = errors.New("unsafe to truncate the binary log")
	// ErrDenied means that the donor of a clone rejects the account or finds that it lacks a privilege.
	ErrDenied = errors.New("the donor denies access")
	// ErrLocked means that the account is locked on the donor of a clone.
	ErrLocked = errors.New("the account is locked on the donor")
	// ErrExpired means that the account's password has expired on the donor of a clone.
	ErrExpired = errors.New("the account's password has expired on the donor")
	// ErrCloneBusy means that the donor or the recipient is already running a clone, or has no free connection.
	ErrCloneBusy = errors.New("the donor or the recipient is busy with another copy, or has no free connection")
	// ErrDataRemoved means that the data files were deleted or moved while mysqld was running.
	ErrDataRemoved = errors.New("the data directory no longer holds the files that mysqld has open")
	// ErrDiskWait means that a full disk has free space again, but mysqld still blocks all commits because
	// it retries the failed write only once a minute.
	ErrDiskWait = errors.New("the disk is no longer full, but mysqld has not yet retried its failed write")
	// ErrDiskFull means that the data directory's file system has no free space.
	ErrDiskFull = errors.New("disk full")
	// ErrDiskReadOnly means that the data directory's file system is mounted read-only.
	ErrDiskReadOnly = errors.New("file system is read-only")
	// ErrDiskHung means that a write to the data directory's file system does not return.
	ErrDiskHung = errors.New("disk does not answer")
	// ErrUnsupported means that this server version does not support the operation.
	ErrUnsupported = flavor.ErrUnsupported
)

// KillGrace is the extra time that a method gets after its deadline to kill its statement and confirm
// that the statement has ended.
const KillGrace = 300 * time.Millisecond

// Account is a MySQL account and its password.
type Account struct {
	User     string
	Password string
	// Extra lists additional privileges, such as "ALL ON app.*", that Start grants to the agent's account
	// WITH GRANT OPTION. It is for temporary servers and tests.
	Extra []string
}

// Config describes one mysqld. All paths are absolute.
type Config struct {
	Mysqld   string // path of the mysqld binary
	DataDir  string
	Socket   string
	PidFile  string
	LogFile  string // the file that mysqld's error log, stdout and stderr are appended to
	Host     string // bind-address
	Port     int
	ServerID uint32
	// ServerIDIsDefault means that ServerID is used only if neither the data directory nor my.cnf has a server_id.
	ServerIDIsDefault bool
	User              string   // the system user that mysqld runs as when the agent is root; empty omits --user
	DefaultsFile      string   // the path of my.cnf; if empty, mysqld reads no option file
	Options           []string // extra mysqld options as --name=value; the options that ha requires override them
	Account           Account  // the agent's own MySQL account at localhost, which every start creates or repairs
	BootstrapFile     string   // an optional file of statements to run when a new server is initialized
	// BindAddress lists addresses to listen on in addition to Host. ReportHost is the default of report_host.
	BindAddress, ReportHost string
	// Names has the IP addresses of the hosts that mysqld listens on and clones from. If it is nil, mysqld asks DNS.
	Names *hostnames.Book
	// Shared, if set, returns the cluster-wide options. They override my.cnf and Inherited, and Options override them.
	Shared func() option.Set `json:"-"`
	// DataOptions, if set, returns the values of [variable.Fixed] for a data directory that is new or has just been copied.
	DataOptions func() option.Set `json:"-"`
	// Inherited lists the settings that the server had when ha took it over. They override Options.
	Inherited []Inherited
	// Delay is the replication delay. 0 leaves the channel's setting unchanged.
	Delay time.Duration
	// DieWithParent makes the kernel kill mysqld when this process dies. Only tests set it, because in production
	// mysqld must outlive its agent. It works only if User is "root" or empty.
	DieWithParent bool
	// ExtendStartTimeout lets a start exceed its timeout for as long as mysqld makes progress (see Starting).
	ExtendStartTimeout bool
	// InspectOnly means that the server is only inspected, and its files are not changed.
	InspectOnly bool
}

// Position holds the GTID sets that a server has received and executed.
type Position = flavor.Position

// Source is the address and account of the server that a replica or a clone gets its data from.
type Source = flavor.Source
