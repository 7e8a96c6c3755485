// Package witness keeps the primary's binary log. It receives the log as a replica does, makes it
// durable, acknowledges it, and gives it to whoever becomes the next primary and lacks its end. That is
// all that a witness has in the place of a mysqld; an agent may do it beside one, too.
package witness

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"ha/agent/logstore"
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	fileSize = 64 << 20
	// besideSize is that of a file beside a mysqld, which has nearly all of it: little is to be looked through.
	besideSize = 8 << 20
	// connectPause is between two tries to reach the source.
	connectPause = 300 * time.Millisecond
	// followBound is how long an order to follow waits for the connection.
	followBound = 2 * time.Second
	purgeEvery  = 5 * time.Second
)

// codeFailed says that the log cannot be written.
const codeFailed = "HA-WITNESS-FAILED"

// Config is what a log is made from.
type Config struct {
	Dir  string
	Host string // where others find it,
	Port int    // and it listens
	// ServerID is its own, and beside a mysqld that one's: a source counts the acknowledgements of both as one.
	ServerID func() uint32
	Limit    int64 // bytes of all files
	// Beside, if set, gives the server_uuid of the mysqld that this log is kept beside, and acknowledges for.
	Beside func() string
	// Held is what all hosts with a mysqld have, or the one that it is beside: nobody will ask for it.
	Held func() gtid.Set
	// Pause, if set, is for how long an acknowledgement is held back.
	Pause func() time.Duration
	// Password is that of a member's replication account.
	Password func(user string) (password string, known bool)
	// TLS says by what a source is known; nil: it has none.
	TLS func(ctx context.Context, host string, port int) (*tls.Config, error)
	Log *slog.Logger
}

// Log is the log of one witness. Its orders come one at a time.
type Log struct {
	cfg  Config
	cert tls.Certificate

	files sync.Mutex // whoever reads or writes them for longer than a moment
	store *logstore.Store

	mu     sync.Mutex
	seen   status
	to     *target
	ended  chan struct{} // of the receiver; nil: there is none
	cancel context.CancelFunc
	dumps  map[net.Conn]bool
	unread bool            // what was there when it was opened could not be read
	run    context.Context // of Run
}

// target is the source of an order.
type target struct {
	raftfsm.Source
	ack bool
}

// status is what reports say.
type status struct {
	uuid      string
	has       gtid.Set // durable, or before the log
	purged    gtid.Set
	size      int64
	connected bool
	source    string // its server_uuid
	heard     time.Time
	part      time.Time // when a part of a long transaction came last
	long      string    // that transaction, while it is coming
	err       string
	errno     int
	broken    string   // the files cannot be used
	goal      gtid.Set // what the source had executed when it was reached last
}

// Open opens the log, or makes a new one.
func Open(cfg Config) (*Log, error) {
	l := &Log{cfg: cfg, dumps: map[net.Conn]bool{}}
	var err error
	if l.cert, err = certificate(cfg.Dir, cfg.Host); err != nil {
		return nil, fmt.Errorf("certificate of the witness: %w", err)
	}
	l.files.Lock()
	defer l.files.Unlock()
	if l.seen.uuid, err = readUUID(cfg.Dir); err != nil {
		return nil, err
	}
	err = l.open()
	if errors.Is(err, mysqlctl.ErrUnreadable) { // what it acknowledged is lost: it is another one from now on
		cfg.Log.Error("what was acknowledged cannot be read: the log begins anew", "dir", cfg.Dir, "err", err)
		l.unread = true
		err = l.beginAnew(gtid.Set{})
	}
	return l, err
}

// Lend serves the log at a port, 0 for any, until end is called.
func (l *Log) Lend(ctx context.Context, at int) (port int, end func(), err error) {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", net.JoinHostPort(l.cfg.Host, fmt.Sprint(at)))
	if err != nil {
		return 0, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	served := make(chan struct{})
	go func() { defer close(served); l.serve(ctx, listener) }()
	return listener.Addr().(*net.TCPAddr).Port, func() {
		cancel()
		_ = listener.Close()
		l.closeDumps()
		<-served
	}, nil
}

// Certificates are by what others know this server.
func (l *Log) Certificates() mysqlctl.Certificates {
	return mysqlctl.Certificates{Chain: encode(l.cert)}
}

// Run receives and purges until ctx ends, and serves, unless it is beside a mysqld: see [Log.Lend].
func (l *Log) Run(ctx context.Context) error {
	end := func() {}
	if l.cfg.Beside == nil {
		var err error
		if _, end, err = l.Lend(ctx, l.cfg.Port); err != nil {
			return coded.Failed("the witness cannot serve its log: %w", err).WithHint("set mysql.port to one that is free")
		}
	}
	l.mu.Lock()
	l.run = ctx
	l.mu.Unlock()
	var wg sync.WaitGroup
	wg.Go(func() {
		for tick := time.NewTicker(purgeEvery); ; {
			select {
			case <-ctx.Done():
				tick.Stop()
				return
			case <-tick.C:
				l.purge()
			}
		}
	})
	<-ctx.Done()
	l.stop()
	end()
	wg.Wait()
	l.files.Lock()
	defer l.files.Unlock()
	return l.store.Close()
}

// Follow receives from a source from now on. It returns when it is connected, or with the reason
// for which it is not: it tries on then.
func (l *Log) Follow(ctx context.Context, from raftfsm.Source, ack bool) error {
	l.stop()
	l.mu.Lock()
	run := l.run
	if run == nil {
		l.mu.Unlock()
		return coded.Refused(raftfsm.CodeBusy, "the agent is starting or stopping")
	}
	receiving, cancel := context.WithCancel(run)
	to, ended := &target{from, ack}, make(chan struct{})
	l.to, l.cancel, l.ended = to, cancel, ended
	l.seen.connected, l.seen.err, l.seen.errno, l.seen.source = false, "", 0, ""
	l.mu.Unlock()
	first := make(chan error, 1)
	go func() {
		defer close(ended)
		l.receive(receiving, *to, first)
	}()
	select {
	case err := <-first:
		return err
	case <-time.After(followBound):
		return fmt.Errorf("%w: %s:%d does not answer", mysqlctl.ErrNotConnected, from.Host, from.Port)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// stop ends the receiver and waits until it acknowledges no more.
func (l *Log) stop() {
	l.mu.Lock()
	cancel, ended := l.cancel, l.ended
	l.mu.Unlock()
	if cancel == nil {
		return
	}
	cancel()
	<-ended
	l.mu.Lock()
	l.to, l.cancel, l.ended = nil, nil, nil
	l.seen.connected = false
	l.mu.Unlock()
}

// Seal ends every acknowledgement, and makes all durable that was received.
func (l *Log) Seal() error {
	l.stop()
	l.files.Lock()
	defer l.files.Unlock()
	if err := l.store.Sync(); err != nil {
		return err
	}
	return l.note()
}

// Fill says how the log is.
func (l *Log) Fill(r *raftfsm.Report) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.seen
	r.Mysqld, r.ServerUUID, r.ReadOnly, r.SuperReadOnly = raftfsm.MysqldRunning, s.uuid, true, true
	r.Executed, r.Received, r.Purged = s.has, s.has, s.purged
	if s.broken != "" {
		r.Problems = append(r.Problems, raftfsm.Problem{Code: codeFailed, Text: "the log of the witness cannot be written: " + s.broken})
	}
	if l.full() {
		r.Problems = append(r.Problems, raftfsm.Problem{Code: raftfsm.ProblemWitnessFull, Text: fmt.Sprintf("the log of the witness has %d MB, and keep_log allows %d MB: a host that lacks it is away", s.size>>20, l.cfg.Limit>>20)})
	}
	if l.to == nil {
		return
	}
	r.Replica = &raftfsm.ReplicaReport{SourceHost: l.to.Host, SourcePort: l.to.Port, SourceUUID: s.source,
		IORunning: s.connected, IOWanted: true, SQLRunning: true, IOError: s.err, IOErrno: s.errno,
		Silence: time.Since(s.heard), Ack: s.connected && l.to.ack, AckWanted: l.to.ack}
	if !s.part.IsZero() {
		r.Replica.Progress = max(time.Since(s.part), 1)
	}
}

// Receives says from where it was told to receive, if it was, and whether it is connected.
func (l *Log) Receives() (from *raftfsm.Source, connected bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil {
		return nil, false
	}
	src := l.to.Source
	return &src, l.seen.connected
}

// Hears says how long ago something came from the source, and which long transaction is coming, if one is.
func (l *Log) Hears() (silence time.Duration, long string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.seen.heard), l.seen.long
}

// Lost says that what had been acknowledged could not be read when the log was opened.
func (l *Log) Lost() bool { return l.unread }

// Level says that it has all that its source had when they were connected.
func (l *Log) Level() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen.connected && l.seen.has.Contains(l.seen.goal)
}

// Unfit says why it cannot go on: its files cannot be written, or have grown to their limit.
func (l *Log) Unfit() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.seen.broken != "":
		return errors.New(l.seen.broken)
	case l.full():
		return fmt.Errorf("it has %d MB, and keep_log allows %d MB", l.seen.size>>20, l.cfg.Limit>>20)
	}
	return nil
}

// full is for those who have l.mu.
func (l *Log) full() bool { return l.cfg.Limit > 0 && l.seen.size > l.cfg.Limit }

// Position is all that is durable, and of which log.
func (l *Log) Position() (set gtid.Set, uuid string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen.has, l.seen.uuid
}
