// Package agentlog stores the primary's binary log. It receives the log as a replica does, syncs and
// acknowledges it, and serves it to a new primary that lacks the last transactions. A witness runs this
// instead of a mysqld; an agent may also run it alongside its mysqld.
//
// Start at agentlog.go, then attach.go, receive.go and serve.go. Package mysqlctl/logstore writes the files, and raftfsm decides
// which source a witness follows and when it discards its log.
//
// A witness is an acker under rules R1 and R3 to R7 of docs/design/safety.md, and its position is what it has synced.
// The witness sends only whole transactions. A server can fetch them only if it already has every transaction from
// before the start of the witness's log. On MariaDB, a new log can begin after commits that still wait. The witness
// enters the ack set only once they are acknowledged by a replica. The witness deletes only transactions that every
// data host is known to have.
//
// After each sync, log.mark in data_dir and runtime_dir records how much of the log is durable. Corruption beyond the
// mark is an interrupted write, and is truncated. A wrong checksum before it, a missing file or a restored copy is
// damage.
package agentlog

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/internal/hostnames"
	"ha/internal/wait"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
	"ha/raftfsm"
	"ha/xtra"
)

const (
	fileSize = 64 << 20
	// agentFileSize is the size of each log file on a node that also runs mysqld. Small files are quick to scan.
	agentFileSize = 8 << 20
	// connectPause is the delay between connection attempts.
	connectPause = 300 * time.Millisecond
	// followTimeout is how long Follow waits for the connection to the source.
	followTimeout = 2 * time.Second
	purgeEvery    = 5 * time.Second
	// stopTimeout is how long Stop waits for the disk. It must fit in the one second that sealing a replica may take.
	stopTimeout = 400 * time.Millisecond
	// resetTimeout is how long Reset may take to remove the log's files.
	resetTimeout = 10 * time.Second
)

// Config configures a Log.
type Config struct {
	Dir  string
	Host string // advertised host
	Port int    // listening port
	// ServerID returns the server_id that the receiver uses. A replica's agent uses the same as its mysqld, so
	// that MySQL counts the agent and mysqld as one semi-sync replica.
	ServerID func() uint32
	Limit    int64 // maximum total size of the files, in bytes
	// Marks lists directories outside Dir in which the log saves its last synced position, to detect lost data later.
	// Node is this node's ID, which is saved with that position.
	Marks []string
	Node  string
	// OnLost, if set, is called before a damaged log is replaced.
	OnLost func() error
	// LocalUUID, if set, returns the server_uuid of the local mysqld for which this log acknowledges.
	LocalUUID func() string
	// Held returns the transactions that the log need not keep, because every replica that it serves has them.
	Held func() gtid.Set
	// AwaitReceived, if set, is called before the log completes a change to a nontransactional table. It waits until the local
	// mysqld has received that transaction, and returns all that it has received.
	AwaitReceived func(context.Context, *binlog.TxHeader) (gtid.Set, error)
	// Pace, if set, may delay the acknowledgement of so many more transactions, but not after done is closed.
	Pace func(done <-chan struct{}, transactions int)
	// Password returns the password of a member's replication account.
	Password func(user string) (password string, known bool)
	// TLS returns the TLS configuration for connecting to a source, or nil to connect without TLS.
	TLS func(ctx context.Context, host string, port int) (*tls.Config, error)
	// Names has the IP addresses of Host and of the sources. It may be nil.
	Names *hostnames.Book
	// Network is nil for the host's own.
	Network wire.Network
	Log     *slog.Logger
}

// Log is the copy of the primary's binary log that a witness or a replica's agent stores. Callers must not
// call the methods that carry out orders, such as Follow, Seal and Reset, concurrently.
type Log struct {
	cfg  Config
	cert tls.Certificate

	verified    chan struct{} // closed when all files have been read once
	setVerified func()

	files     diskLock
	store     *logstore.Store
	marks     *logstore.Marks
	space     xtra.Meter
	oversized *binlog.TxHeader // the next transaction, if it does not fit on the disk
	arriving  binlog.TxHeader  // the current transaction, with the length that has arrived so far
	rewrites  int              // how often the log was truncated or replaced

	mu     sync.Mutex
	seen   status
	to     *target
	ended  chan struct{} // closed when the last receiver has exited; nil if there was none
	cancel context.CancelFunc
	sealed bool // nothing was received since the last seal
	dumps  map[net.Conn]bool
	omit   gtid.Set        // see Omit
	run    context.Context // the context passed to Run
}

// target is the source from which the coordinator has ordered this node to receive the binary log.
type target struct {
	raftfsm.Source
	ack bool
	log string // the UUID that the log must have to acknowledge
	// purged is what a source that does not list its purged transactions is assumed to have purged.
	purged gtid.Set
}

// status is the log's state as shown in reports.
type status struct {
	uuid         string
	has          gtid.Set           // transactions that are synced or that precede the first file
	recent       []*binlog.TxHeader // synced transactions that are not yet merged into the field has
	frozen       bool               // the GTID set must not grow until Reset, because a sync timed out in Stop
	since        time.Time          // when the receiver last connected or disconnected
	purged       gtid.Set
	size         int64
	connected    bool
	source       string // the source's server_uuid
	lastReceived time.Time
	lastPart     time.Time // when part of a long transaction last arrived
	long         string    // the GTID of the long transaction in transit
	err          string
	errno        int
	encrypted    bool     // err is ErrEncrypted
	broken       string   // the write error, until the files are repaired
	goal         gtid.Set // the source's gtid_executed at the last connect
}

// Open opens the log, or creates it.
func Open(cfg Config) (*Log, error) {
	l := &Log{cfg: cfg, dumps: map[net.Conn]bool{}, sealed: true, verified: make(chan struct{}), space: xtra.Meter{Dir: cfg.Dir}}
	l.setVerified = sync.OnceFunc(func() { close(l.verified) })
	var err error
	l.cert, err = certificate(cfg.Dir, cfg.Host)
	if err != nil {
		return nil, fmt.Errorf("load or create the TLS certificate of the witness: %w", err)
	}
	l.files.Lock()
	defer l.files.Unlock()
	l.seen.uuid, err = readUUID(cfg.Dir)
	if err != nil {
		return nil, err
	}
	l.store, l.marks = &logstore.Store{}, logstore.OpenMarks(cfg.Marks, cfg.Node, l.seen.uuid)
	if err := l.reopen(); err != nil {
		return nil, err
	}
	if numbers, err := logstore.Files(cfg.Dir); err == nil && len(numbers) <= 1 {
		l.setVerified() // opening has read the last file
	}
	return l, nil
}

// Listen serves the log to replicas until end is called. at is the port to listen on; 0 picks a free port.
func (l *Log) Listen(ctx context.Context, at int) (port int, end func(), err error) {
	return l.listen(ctx, at, nil)
}

// listen serves the log, or only the login and the request for it if p is not nil.
func (l *Log) listen(ctx context.Context, at int, p *Probe) (port int, end func(), err error) {
	host, err := l.cfg.Names.AwaitLocal(ctx, l.cfg.Host, l.cfg.Log)
	if err != nil {
		return 0, nil, err
	}
	listener, err := l.bind(ctx, net.JoinHostPort(host, fmt.Sprint(at)))
	if err != nil {
		return 0, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	served := make(chan struct{})
	go func() { defer close(served); l.serve(ctx, listener, p) }()
	return listener.Addr().(*net.TCPAddr).Port, func() {
		cancel()
		_ = listener.Close()
		l.closeDumps()
		<-served
	}, nil
}

func (l *Log) bind(ctx context.Context, addr string) (net.Listener, error) {
	if l.cfg.Network == nil {
		return new(net.ListenConfig).Listen(ctx, "tcp", addr)
	}
	listener, _, err := l.cfg.Network.Listen(ctx, addr)
	return listener, err
}

// Certificates returns the certificates with which replicas verify this server.
func (l *Log) Certificates() mysqlctl.Certificates {
	return mysqlctl.Certificates{Chain: encode(l.cert)}
}

// Run verifies and purges the log until ctx is done. On a witness it also serves the log to replicas,
// whereas a replica's agent calls [Log.Listen] when needed.
func (l *Log) Run(ctx context.Context) error {
	end := func() {}
	if l.cfg.LocalUUID == nil {
		var err error
		if _, end, err = l.Listen(ctx, l.cfg.Port); err != nil {
			return coded.Failed("the witness cannot serve its log: %w", err).WithHint("set mysql.port to a free port")
		}
	}
	l.mu.Lock()
	l.run = ctx
	l.mu.Unlock()
	var wg sync.WaitGroup
	wg.Go(func() { l.verifyLoop(ctx) })
	wg.Go(func() {
		for wait.Sleep(ctx, purgeEvery) {
			l.purge()
			if err := l.marks.Sync(); err != nil {
				l.cfg.Log.Debug("cannot save the synced position of the agent's copy of the binary log", "err", err)
			}
		}
	})
	<-ctx.Done()
	_ = l.stop(stallAfter)
	end()
	if l.files.stalled() {
		return errStalled
	}
	wg.Wait()
	return l.files.within(stallAfter, func() error { return errors.Join(l.store.Close(), l.marks.Close()) })
}

// Follow starts receiving from a source. It returns once connected, or with the connection error,
// in which case it keeps retrying in the background.
func (l *Log) Follow(ctx context.Context, from raftfsm.Source, ack bool) error {
	if err := l.stop(followTimeout); err != nil {
		return err
	}
	l.mu.Lock()
	run := l.run
	if run == nil {
		l.mu.Unlock()
		return coded.Refused(coded.CodeBusy, "the agent is starting or stopping")
	}
	receiving, cancel := context.WithCancel(run)
	to, ended := &target{Source: from, ack: ack, log: l.seen.uuid}, make(chan struct{})
	l.to = to
	l.cancel = cancel
	l.ended = ended
	l.sealed = false
	l.seen.since = time.Now()
	l.seen.connected = false
	l.seen.err = ""
	l.seen.errno = 0
	l.seen.source = ""
	l.mu.Unlock()
	first := make(chan error, 1)
	go func() {
		defer close(ended)
		l.receive(receiving, *to, first)
	}()
	select {
	case err := <-first:
		return err
	case <-time.After(followTimeout):
		return fmt.Errorf("%w: %s:%d does not answer", mysqlctl.ErrNotConnected, from.Host, from.Port)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// stop stops the receiver and waits up to limit for it to exit. Even if the receiver is stuck on the disk, it can
// afterwards acknowledge only transactions that Position includes.
func (l *Log) stop(limit time.Duration) error {
	l.mu.Lock()
	if l.cancel != nil {
		l.cancel()
	}
	ended := l.ended
	l.to = nil
	l.cancel = nil
	l.seen.connected = false
	l.foldRecent()
	l.mu.Unlock()
	if ended == nil {
		return nil
	}
	if l.files.stalled() {
		return errStalled
	}
	select {
	case <-ended:
		return nil
	case <-time.After(limit):
		return errStalled
	}
}

// foldRecent merges the recently synced transactions into the log's GTID set.
// The caller holds l.mu.
func (l *Log) foldRecent() {
	if len(l.seen.recent) == 0 {
		return
	}
	texts := make([]string, len(l.seen.recent))
	for i, b := range l.seen.recent {
		texts[i] = b.String()
	}
	if set, err := gtid.Parse(strings.Join(texts, ",")); err == nil {
		l.seen.has = l.seen.has.Union(set)
		l.seen.recent = nil
	}
}

// Seal stops acknowledging and syncs everything received.
func (l *Log) Seal() error { return l.seal(stallAfter) }

func (l *Log) seal(limit time.Duration) error {
	began := time.Now()
	if err := l.stop(limit); err != nil {
		return err
	}
	err := l.files.within(limit-time.Since(began), func() error {
		if err := l.sync(); err != nil {
			return err
		}
		return l.publish()
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sealed = l.sealed || err == nil
	return err
}

// Stop is like Seal, but waits only briefly for the disk. If the sync times out, the log is unusable (see Unfit)
// until Reset is called, but Position still includes every acknowledged transaction.
func (l *Log) Stop() {
	l.mu.Lock()
	sealed := l.sealed
	l.mu.Unlock()
	if sealed {
		return
	}
	if err := l.seal(stopTimeout); err != nil {
		l.cfg.Log.Warn("cannot sync the end of the agent's log", "err", err)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.sealed = true
		l.seen.frozen = true
	}
}

// Fill adds the log's state to a report.
func (l *Log) Fill(r *raftfsm.Report) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.seen
	if l.files.stalled() {
		s.broken = errStalled.Error()
		s.connected = false
	}
	r.DiskProbeAge = l.files.heldFor()
	r.Mysqld = raftfsm.MysqldRunning
	r.ServerUUID = s.uuid
	r.ReadOnly = true
	r.SuperReadOnly = true
	r.Executed = s.has
	r.Received = s.has
	r.Purged = s.purged
	if s.broken != "" {
		r.Problems = append(r.Problems, raftfsm.Problem{Code: coded.CodeWitnessFailed, Text: "the witness log cannot be written: " + s.broken})
	}
	if s.encrypted {
		r.Problems = append(r.Problems, raftfsm.Problem{
			Code: coded.CodeWitnessFailed,
			Text: "the witness does not acknowledge: " + ErrEncrypted.Error() + ". Remove `acknowledge = true` from its configuration",
		})
	}
	if l.full() {
		r.Problems = append(r.Problems, raftfsm.Problem{
			Code: coded.CodeWitnessFull,
			Text: fmt.Sprintf("the witness log has grown to %d MB, over the keep_log limit of %d MB: a host that still needs it is down or behind",
				s.size>>20, l.cfg.Limit>>20),
		})
	}
	if l.to == nil {
		return
	}
	r.Replica = &raftfsm.ReplicaReport{SourceHost: l.to.Host, SourcePort: l.to.Port, SourceUUID: s.source,
		IORunning: s.connected, IOWanted: true, SQLRunning: true, IOError: s.err, IOErrno: s.errno,
		Silence: time.Since(s.lastReceived), Ack: s.connected && l.to.ack, AckWanted: l.to.ack}
	if !s.lastPart.IsZero() {
		r.Replica.Progress = max(time.Since(s.lastPart), 1)
	}
}

// Receives returns the configured source, if any, and whether the receiver is connected.
func (l *Log) Receives() (from *raftfsm.Source, connected bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil {
		return nil, false
	}
	src := l.to.Source
	return &src, l.seen.connected
}

// Stalled reports whether an operation on the files has not returned for a while.
func (l *Log) Stalled() bool { return l.files.stalled() }

// Activity returns the time since data last arrived and, if a long transaction is still arriving, its GTID.
func (l *Log) Activity() (silence time.Duration, long string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.seen.lastReceived), l.seen.long
}

// Connection returns how long the receiver has been connected or disconnected, and the last failure.
func (l *Log) Connection() (lasted time.Duration, failure string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.seen.since), l.seen.err
}

// CaughtUp reports whether the log has everything that the source had when the receiver connected.
func (l *Log) CaughtUp() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen.connected && l.seen.goal.Ahead(l.seen.has).IsEmpty()
}

// Unfit returns an error if the files cannot be written, are stalled, or have reached their size limit.
func (l *Log) Unfit() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.files.stalled():
		return errStalled
	case l.seen.broken != "":
		return errors.New(l.seen.broken)
	case l.seen.frozen:
		return errors.New("the last sync of the log to disk timed out")
	case l.full():
		return fmt.Errorf("the log has grown to %d MB, over the keep_log limit of %d MB", l.seen.size>>20, l.cfg.Limit>>20)
	}
	return nil
}

// full reports whether the log exceeds its limit. The caller holds l.mu.
func (l *Log) full() bool { return l.cfg.Limit > 0 && l.seen.size > l.cfg.Limit }

// Position returns the GTID set that is synced to disk, which includes all acknowledged commits, and the log's UUID.
func (l *Log) Position() (set gtid.Set, uuid string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.foldRecent()
	return l.seen.has, l.seen.uuid
}

// Purged returns the part of Position that precedes the log's oldest file.
func (l *Log) Purged() gtid.Set {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen.purged
}
