package binlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

const (
	// pieceSize limits how much of an event is in memory at once. A row or a compressed transaction
	// can be a gigabyte.
	pieceSize = 256 << 10
	// firstEventTimeout is how long a source may take to send the first event. The source may have to open
	// many binary logs, newest first, to find the starting point.
	firstEventTimeout = 10 * time.Minute
	// semiMagic is the first byte of a packet's semi-sync header.
	semiMagic = 0xef
)

// Subscription holds the parameters with which a replica requests the binary log from its source.
type Subscription struct {
	ServerID uint32
	UUID     string // the replica's UUID; "" generates one
	AcksFor  string // the UUID of the server on whose behalf the agent acknowledges: see [flavor.AcksFor]
	Acks     bool   // the replica sends semi-sync acknowledgements
	Have     gtid.Set
	// ByDomain selects MariaDB's protocol, which sends the transactions after the latest GTID of each domain in Have.
	// The source refuses the request if it has not executed those GTIDs.
	ByDomain bool
	// AllowUnlogged lets such a request name a transaction that the source has passed without logging it.
	AllowUnlogged bool
	Heartbeat     time.Duration // heartbeat period of an idle source
	ReadTimeout   time.Duration // read timeout after the first event
}

// Begin asks the source to send all transactions that are not in s.Have. The connection must come from
// [Dial], and go-mysql's own timeouts must not be set on it.
func (s Subscription) Begin(c *client.Conn) (*Stream, error) {
	conn, err := sourceConnOf(c)
	if err != nil {
		return nil, err
	}
	uuid := "UUID()"
	if s.UUID != "" {
		uuid = flavor.Quote(s.UUID)
	}
	settings := []string{
		fmt.Sprintf("SET @source_heartbeat_period = %d, @master_heartbeat_period = %[1]d", s.Heartbeat.Nanoseconds()),
		"SET @source_binlog_checksum = @@global.binlog_checksum, @master_binlog_checksum = @@global.binlog_checksum",
		"SET @replica_uuid = " + uuid,
		"SET @slave_uuid = @replica_uuid",
	}
	if s.AcksFor != "" {
		settings = append(settings, "SET @"+flavor.AcksFor+" = "+flavor.Quote(s.AcksFor))
	}
	if s.Acks {
		settings = append(settings, "SET @rpl_semi_sync_replica = 1, @rpl_semi_sync_slave = 1")
	}
	request := s.setRequest()
	if s.ByDomain {
		const understandsGTIDs = 4
		settings = append(settings, fmt.Sprintf("SET @mariadb_slave_capability = %d, @slave_gtid_strict_mode = %s, @slave_connect_state = %s",
			understandsGTIDs, flavor.Bit(!s.AllowUnlogged), flavor.Quote(gtid.List(s.Have.Latest()))))
		request = s.domainRequest()
	}
	for _, statement := range settings {
		if _, err := c.Execute(statement); err != nil {
			return nil, err
		}
	}
	if s.ByDomain && s.AcksFor != "" {
		if err := s.register(c); err != nil {
			return nil, err
		}
	}
	c.ResetSequence()
	if err := c.WritePacket(request); err != nil {
		return nil, err
	}
	conn.timeout = max(s.ReadTimeout, firstEventTimeout)
	return &Stream{c: c, conn: conn, acks: s.Acks, timeout: cmp.Or(s.ReadTimeout, firstEventTimeout)}, nil
}

// register lists the agent in SHOW SLAVE HOSTS: see [flavor.AckingAgentSuffix].
func (s Subscription) register(c *client.Conn) error {
	host := s.AcksFor + flavor.ReadingAgentSuffix
	if s.Acks {
		host = s.AcksFor + flavor.AckingAgentSuffix
	}
	p := append(make([]byte, 4, 128), mysql.COM_REGISTER_SLAVE)
	p = binary.LittleEndian.AppendUint32(p, s.ServerID)
	p = append(append(p, byte(len(host))), host...)
	p = append(p, make([]byte, 1+1+2+4+4)...) // no user, password, port, rank or source ID
	c.ResetSequence()
	if err := c.WritePacket(p); err != nil {
		return err
	}
	_, err := c.ReadOKPacket()
	return err
}

// setRequest builds the packet that asks for all transactions outside a GTID set.
func (s Subscription) setRequest() []byte {
	set := s.Have.Binary()
	p := append(make([]byte, 4, 64+len(set)), mysql.COM_BINLOG_DUMP_GTID)
	p = binary.LittleEndian.AppendUint16(p, 4) // BINLOG_THROUGH_GTID
	p = binary.LittleEndian.AppendUint32(p, s.ServerID)
	p = binary.LittleEndian.AppendUint32(p, 0) // no file name
	p = binary.LittleEndian.AppendUint64(p, 4)
	p = binary.LittleEndian.AppendUint32(p, uint32(len(set)))
	return append(p, set...)
}

// domainRequest builds the packet that asks for the transactions after @slave_connect_state.
func (s Subscription) domainRequest() []byte {
	p := append(make([]byte, 4, 64), mysql.COM_BINLOG_DUMP)
	p = binary.LittleEndian.AppendUint32(p, magicSize)
	p = binary.LittleEndian.AppendUint16(p, replication.BINLOG_SEND_ANNOTATE_ROWS_EVENT)
	return binary.LittleEndian.AppendUint32(p, s.ServerID)
}

// Stream is a connection on which a source sends its binary logs.
type Stream struct {
	c       *client.Conn
	acks    bool
	timeout time.Duration
	conn    *sourceConn
	peeked  []Piece // the first event, if Accepted has read it
}

// Piece is a complete binary log event, or one part of an event that is too large to hold in memory at once.
type Piece struct {
	Raw      []byte // the bytes of the piece, which the handler may keep
	First    bool   // Raw starts with the event's header
	Last     bool
	NeedsAck bool // set on the last piece of an event if the source waits for an acknowledgement
}

// Accepted waits for the first event, which Next then returns. It returns the error with which the source has refused
// the request.
func (s *Stream) Accepted() error {
	return s.Next(func(p Piece) error {
		s.peeked = append(s.peeked, p)
		return nil
	})
}

// Next waits for an event and calls handle for each piece. The source is blocked while handle runs.
func (s *Stream) Next(handle func(Piece) error) error {
	if len(s.peeked) > 0 {
		p := s.peeked[0]
		s.peeked = s.peeked[1:]
		return handle(p)
	}
	t := &splitter{s: s, handle: handle}
	switch err := s.c.ReadPacketTo(t); {
	case t.err != nil || s.conn.err != nil: // prefer the original error, because go-mysql keeps only its text
		return cmp.Or(t.err, s.conn.err)
	case err != nil:
		return err
	case len(t.other) > 0 && t.other[0] == mysql.ERR_HEADER:
		return s.c.HandleErrorPacket(t.other)
	case !t.begun:
		return errors.New("the source closed the connection")
	case t.left > 0:
		return fmt.Errorf("%w: %d bytes of an event are missing", ErrUnreadable, t.left)
	}
	if t.needsAck {
		s.c.Sequence = 1 // the source restarts the packet sequence after requesting an acknowledgement
	}
	s.conn.timeout = s.timeout
	return nil
}

// OnDrained makes Next call f whenever it has handled all that it has read, before it reads or waits for more. f may call
// Acknowledge. Its error ends the stream.
func (s *Stream) OnDrained(f func() error) { s.conn.drained = f }

// splitter splits a large binary log event into pieces while it is being received, to limit memory use.
type splitter struct {
	s        *Stream
	handle   func(Piece) error
	begun    bool
	needsAck bool
	buf      []byte
	first    bool   // buf has the event's header
	left     int64  // remaining bytes of the event, including buf
	other    []byte // a packet that is not an event
	err      error
}

// Write takes bytes received from the source. The first call gets a whole small packet, or the first
// 16 kB of a large packet.
func (t *splitter) Write(b []byte) (int, error) {
	n := len(b)
	if !t.begun {
		b, t.err = t.begin(b)
		if t.err != nil || !t.begun {
			return n, t.err
		}
	}
	for len(b) > 0 {
		if t.left == 0 {
			t.err = fmt.Errorf("%w: %d extra bytes after an event", ErrUnreadable, len(b))
			return 0, t.err
		}
		if t.buf == nil {
			t.buf = make([]byte, 0, min(t.left, pieceSize))
		}
		some := min(len(b), cap(t.buf)-len(t.buf))
		t.buf, b = append(t.buf, b[:some]...), b[some:]
		if len(t.buf) < cap(t.buf) {
			break
		}
		t.left -= int64(len(t.buf))
		p := Piece{Raw: t.buf, First: t.first, Last: t.left == 0}
		p.NeedsAck = p.Last && t.needsAck
		t.buf = nil
		t.first = false
		t.err = t.handle(p)
		if t.err != nil {
			return 0, t.err
		}
	}
	return n, nil
}

// begin parses the start of a packet and returns the bytes that belong to the event.
func (t *splitter) begin(b []byte) ([]byte, error) {
	if len(t.other) > 0 || b[0] != mysql.OK_HEADER {
		t.other = append(t.other, b...)
		return nil, nil
	}
	b = b[1:]
	if t.s.acks {
		if len(b) < 2 || b[0] != semiMagic {
			return nil, errors.New("the source sent no semi-sync header")
		}
		t.needsAck, b = b[1] == 1, b[2:]
	}
	if len(b) < headerSize {
		return nil, fmt.Errorf("%w: an event of %d bytes is too short", ErrUnreadable, len(b))
	}
	t.left = int64(binary.LittleEndian.Uint32(b[sizeOffset:]))
	if t.left < headerSize {
		return nil, fmt.Errorf("%w: invalid event length of %d bytes", ErrUnreadable, t.left)
	}
	t.begun = true
	t.first = true
	return b, nil
}

// Acknowledge tells the source that this host has durably stored the source's binary log up to file and pos.
func (s *Stream) Acknowledge(file string, pos uint64) error {
	p := append(make([]byte, 4, 64), semiMagic)
	p = binary.LittleEndian.AppendUint64(p, pos)
	p = append(p, file...)
	p[0] = byte(len(p) - 4)
	if err := s.c.SetWriteDeadline(time.Now().Add(s.timeout)); err != nil {
		return err
	}
	_, err := s.c.Conn.Write(p)
	return err
}
