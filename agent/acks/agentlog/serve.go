package agentlog

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/go-mysql-org/go-mysql/server"

	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
)

const (
	maxDumps     = 16
	loginTimeout = 5 * time.Second
	pollEvery    = 50 * time.Millisecond // poll interval for new events
	// emptyVersion is the MySQL version announced to replicas while the log is empty. 8.4 supports tagged GTIDs.
	emptyVersion = "8.4.0"
)

// serve accepts connections from replicas.
func (l *Log) serve(ctx context.Context, in net.Listener, p *Probe) {
	slots := make(chan struct{}, maxDumps)
	for {
		c, err := in.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return
			}
			time.Sleep(pollEvery) // too many open files, perhaps
			continue
		}
		select {
		case slots <- struct{}{}:
		default:
			_ = c.Close()
			continue
		}
		l.mu.Lock()
		l.dumps[c] = true
		l.mu.Unlock()
		go func() {
			defer func() {
				_ = c.Close()
				l.mu.Lock()
				delete(l.dumps, c)
				l.mu.Unlock()
				<-slots
			}()
			if err := l.serveConn(ctx, c, p); err != nil {
				l.cfg.Log.Debug("a replica of the witness disconnected", "from", c.RemoteAddr(), "err", err)
			}
		}()
	}
}

// version returns the version of the source that wrote the newest file, to announce to replicas. The
// version matters because a replica omits its tagged GTIDs when it connects to an older source.
func (l *Log) version() string {
	const at, size = replication.EventHeaderSize + 2, 50 // in the format description event
	numbers, err := logstore.Files(l.cfg.Dir)
	if err != nil || len(numbers) == 0 {
		return emptyVersion
	}
	format, err := binlog.ReadFormat(logstore.Name(l.cfg.Dir, numbers[len(numbers)-1]))
	if err != nil || len(format) < at+size {
		return emptyVersion
	}
	return strings.TrimRight(string(format[at:at+size]), "\x00")
}

// servedID returns the server_id shown to replicas. It must differ from theirs, or they refuse to replicate.
func (l *Log) servedID() uint32 {
	if l.cfg.LocalUUID != nil {
		return l.cfg.ServerID() ^ 1<<30
	}
	return l.cfg.ServerID()
}

// Omit sets the transactions that are not sent to replicas that connect from now on.
func (l *Log) Omit(set gtid.Set) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.omit = set
}

// closeDumps disconnects all replicas. It is needed when the log is truncated, reset or no longer served.
func (l *Log) closeDumps() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.dumps {
		_ = c.Close()
	}
}

// GetCredential authenticates members by the passwords of their replication accounts.
func (r *reader) GetCredential(user string) (server.Credential, bool, error) {
	password, known := r.l.cfg.Password(user)
	return server.Credential{Passwords: []string{password}, AuthPluginName: r.plugin}, known && password != "", nil
}

// OnAuthSuccess does nothing; the MySQL protocol library requires the method.
func (r *reader) OnAuthSuccess(*server.Conn) error { return nil }

// OnAuthFailure logs the rejected login.
func (r *reader) OnAuthFailure(c *server.Conn, err error) {
	if c.GetUser() != "" && r.ctx.Err() == nil { // otherwise the connection has only ended early
		r.l.cfg.Log.Warn("rejected a login to the witness log", "user", c.GetUser(), "err", err)
	}
}

// serveConn serves one replica connection.
func (l *Log) serveConn(ctx context.Context, raw net.Conn, p *Probe) error {
	r, version := &reader{l: l, ctx: ctx, raw: raw, probe: p, plugin: mysql.AUTH_CACHING_SHA2_PASSWORD}, l.version()
	if p != nil {
		p.Connected.Store(true)
		version = p.version
	}
	if fl, err := detect.ForVersion(version); err == nil && !fl.Has(flavor.SendsAnySet) {
		r.plugin = mysql.AUTH_NATIVE_PASSWORD // the only one that MariaDB's receiver has built in
	}
	conf := server.NewServer(version+"-ha", mysql.DEFAULT_COLLATION_ID, r.plugin, nil,
		&tls.Config{Certificates: []tls.Certificate{l.cert}, MinVersion: tls.VersionTLS12})
	// Replicas are tested with the EOF packets of the older protocol, which earlier releases spoke too.
	if err := conf.UnsetCapability(mysql.CLIENT_DEPRECATE_EOF); err != nil {
		return err
	}
	_ = raw.SetDeadline(time.Now().Add(loginTimeout))
	c, err := conf.NewCustomizedConn(raw, r, r)
	if err != nil {
		return err
	}
	r.c = c
	for ctx.Err() == nil && !c.Closed() {
		_ = raw.SetDeadline(time.Now().Add(time.Minute))
		if err := c.HandleCommand(); err != nil {
			return err
		}
	}
	return nil
}

// reader answers the queries and commands of one replica, as a source mysqld would.
type reader struct {
	server.EmptyHandler
	l        *Log
	ctx      context.Context
	raw      net.Conn
	c        *server.Conn
	probe    *Probe    // nil if the log is really served
	plugin   string    // the authentication plugin
	position *gtid.Set // the value to which MariaDB has set @slave_connect_state
}

func (r *reader) HandleQuery(query string) (*mysql.Result, error) {
	_, uuid := r.l.Position()
	answers := []struct {
		in  string
		row []any
	}{
		{"UNIX_TIMESTAMP", []any{time.Now().Unix()}},
		{"LIKE 'SERVER_ID'", []any{"server_id", r.l.servedID()}},
		{"SERVER_ID", []any{r.l.servedID()}},
		{"SERVER_UUID", []any{uuid}},
		{"BINLOG_CHECKSUM", []any{"CRC32"}},
		{"GTID_MODE", []any{"ON"}},
		{"GTID_DOMAIN_ID", []any{0}},
	}
	upper := strings.ToUpper(query)
	if value, ok := strings.CutPrefix(upper, "SET @SLAVE_CONNECT_STATE="); ok {
		position, err := gtid.Parse(strings.Trim(value, "'"))
		if err == nil {
			r.position = &position
		}
		return nil, err
	}
	if strings.HasPrefix(upper, "SET ") {
		return nil, nil
	}
	for _, a := range answers {
		if strings.Contains(upper, a.in) {
			set, err := mysql.BuildSimpleTextResultset(make([]string, len(a.row)), [][]any{a.row}) // replicas ignore the columns' names
			if err != nil {
				return nil, err
			}
			return mysql.NewResult(set), nil
		}
	}
	// Queries for the semi-sync variables must fail: a replica takes any value to mean that semi-sync is supported.
	return nil, mysql.NewDefaultError(mysql.ER_UNKNOWN_SYSTEM_VARIABLE, query)
}

func (r *reader) HandleOtherCommand(cmd byte, data []byte) error {
	switch {
	case cmd == mysql.COM_REGISTER_SLAVE:
		return nil
	case r.probe != nil:
		return r.dumpNothing()
	case cmd == mysql.COM_BINLOG_DUMP_GTID:
		return r.dumpOutsideSet(data)
	case cmd == mysql.COM_BINLOG_DUMP && r.position != nil:
		return r.dumpAfter(*r.position)
	}
	return mysql.NewError(mysql.ER_UNKNOWN_ERROR, "this is a witness: it only serves its binary log to replicas")
}

// dumpAfter handles MariaDB's request for the transactions after one GTID in each domain.
func (r *reader) dumpAfter(position gtid.Set) error {
	stored, _ := r.l.Position()
	has := stored.UpTo(position.Latest())
	for _, g := range position.Pending(stored).Latest() {
		// A replica that has another transaction under the number of one in the log would never get that one.
		if numbered := stored.UpTo([]gtid.DomainGTID{g}).Latest(); len(numbered) > 0 && numbered[0].Number == g.Number {
			return mysql.NewError(mysql.ER_MASTER_FATAL_ERROR_READING_BINLOG, "the replica has diverged from the agent's log, which lacks "+g.String())
		}
	}
	return r.dump(has.Union(position))
}

// dumpOutsideSet handles COM_BINLOG_DUMP_GTID.
func (r *reader) dumpOutsideSet(data []byte) error {
	const head = 2 + 4 // flags, server id
	if len(data) < head+4 {
		return mysql.ErrMalformPacket
	}
	at := head + 4 + int(binary.LittleEndian.Uint32(data[head:])) + 8 + 4 // skip the file name and position, which GTID replication does not use
	if at > len(data) {
		return mysql.ErrMalformPacket
	}
	has, err := binlog.DecodeSet(data[at:])
	if err != nil {
		return err
	}
	return r.dump(has)
}

// dump sends the transactions that are not in has, and then new events until either side disconnects.
func (r *reader) dump(has gtid.Set) error {
	r.l.mu.Lock()
	purged := r.l.seen.purged
	has = has.Union(r.l.omit)
	r.l.mu.Unlock()
	if lacks := purged.Minus(has); !lacks.IsEmpty() { // the replica would not notice the gap
		return mysql.NewError(mysql.ER_MASTER_FATAL_ERROR_READING_BINLOG,
			"the log of the witness no longer has transactions "+lacks.String()+", which the replica lacks")
	}
	d := &dump{reader: r, has: has, checksums: true}
	for r.ctx.Err() == nil {
		if err := d.sendNew(); err != nil {
			return err
		}
		if err := d.sendHeartbeat(); err != nil {
			return err
		}
		wait.Sleep(r.ctx, pollEvery)
	}
	return r.ctx.Err()
}

// dump is one stream of binary log events to a replica. It tracks what has been sent.
type dump struct {
	*reader
	has       gtid.Set
	number    int      // of the current file
	off       int64    // end of what was sent or skipped
	checksums bool     // events in this file have checksums
	held      gtid.Set // what the log holds up to off
	pos       uint64   // upper bound of the replica's read position in the current file
	beatAt    time.Time
}

// sendNew sends the complete transactions that arrived since the last call.
func (d *dump) sendNew() error {
	numbers, err := logstore.Files(d.l.cfg.Dir)
	if err != nil {
		return err
	}
	for i, n := range numbers {
		mayBeSkipped := d.number == 0 && i+1 < len(numbers)
		if n < d.number || (mayBeSkipped && d.hasAllBefore(numbers[i+1])) {
			continue
		}
		name := logstore.Name(d.l.cfg.Dir, n)
		st, err := os.Stat(name)
		if err != nil {
			return err
		}
		if n == d.number && st.Size() <= d.off {
			continue
		}
		if err := d.file(n, name); err != nil {
			return err
		}
	}
	return nil
}

// hasAllBefore reports whether the replica needs none of the files before the given one, which may be purged at any time.
func (d *dump) hasAllBefore(number int) bool {
	before, err := d.l.before(number)
	return err == nil && d.has.Contains(before)
}

func (d *dump) file(number int, name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if number != d.number {
		before, err := d.l.before(number)
		if err != nil {
			return err
		}
		if gap := before.Minus(d.held).Minus(d.has); !gap.IsEmpty() { // refuse, because the replica would not notice the missing transactions
			return mysql.NewError(mysql.ER_MASTER_FATAL_ERROR_READING_BINLOG, "the log of the witness is damaged: it lacks "+gap.String())
		}
		if err := d.begin(name); err != nil {
			return err
		}
		d.number = number
	}
	d.held, err = binlog.ReadTransactions(name, func(b binlog.TxHeader, off, end int64) error {
		if end <= d.off {
			return nil
		}
		if !d.has.Has(b.UUID, b.Tag, b.Number) {
			if err := d.events(f, off, end); err != nil {
				return err
			}
		}
		d.off = end
		return d.sendHeartbeat() // skipping transactions that the replica already has can take a long time
	})
	return err
}

// begin sends the rotate event and the format description event that start a file.
func (d *dump) begin(name string) error {
	if err := d.send(d.builder().Rotate(filepath.Base(name))); err != nil {
		return err
	}
	format, err := binlog.ReadFormat(name)
	if err != nil {
		return err
	}
	if err := d.send(format); err != nil {
		return err
	}
	d.off = int64(len(replication.BinLogFileHeader) + len(format))
	d.pos = uint64(d.off)
	d.checksums = binlog.BuilderFor(format).Checksums
	return nil
}

func (d *dump) events(f *os.File, off, end int64) error {
	for off < end {
		size, pos, err := binlog.EventAt(f, off)
		if err == nil {
			err = d.sendPart(io.NewSectionReader(f, off, size), size)
		}
		if err != nil {
			return err
		}
		off += size
		d.pos = max(d.pos+uint64(size), uint64(pos))
	}
	return nil
}

// sendHeartbeat sends a heartbeat if one is due and the replica's file and position are known. A heartbeat with an
// unknown file or too low a position would stop the replica's receiver thread.
func (d *dump) sendHeartbeat() error {
	if d.number == 0 || d.pos > math.MaxUint32 || time.Since(d.beatAt) < heartbeat {
		return nil
	}
	d.beatAt = time.Now()
	return d.send(d.builder().Heartbeat(logstore.Name("", d.number), uint32(d.pos)))
}

func (d *dump) builder() binlog.Builder {
	return binlog.Builder{ServerID: d.l.servedID(), Checksums: d.checksums}
}

func (d *dump) send(event []byte) error {
	return d.sendPart(bytes.NewReader(event), int64(len(event)))
}
