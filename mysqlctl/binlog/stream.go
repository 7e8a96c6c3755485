package binlog

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

const (
	dialTimeout = 2 * time.Second
	// pieceSize is the most of an event that is in memory at once. One may have a gigabyte: a row, or a
	// compressed transaction.
	pieceSize = 256 << 10
	// attachSilence is how long a source may take until it sends the first event. It opens its logs one by
	// one before, from the newest on, to find what comes next.
	attachSilence = 10 * time.Minute
	// semiMagic begins what concerns acknowledgements in a packet.
	semiMagic = 0xef
)

// Dial gives connections for a [Subscription], which end with their context. Login and questions may take as long
// as bound. The kernel notices a source whose host is gone, also before it has sent anything.
func Dial(bound time.Duration) client.Dialer {
	alive := net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: time.Second, Count: 3}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: dialTimeout, KeepAliveConfig: alive}).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		return conn, conn.SetDeadline(time.Now().Add(bound))
	}
}

// Subscription is how a replica asks for the binary log.
type Subscription struct {
	ServerID uint32
	UUID     string // its own; "": any
	AcksFor  string // see [flavor.AcksFor]
	Acks     bool   // it acknowledges
	Have     gtid.Set
	Beat     time.Duration // a source with nothing to send says so that often
	Silence  time.Duration // ends the connection, once something has come
}

// Begin has the source send what comes behind Have. The connection is one of [Dial], without timeouts of the
// library's.
func (s Subscription) Begin(c *client.Conn) (*Stream, error) {
	uuid := "UUID()"
	if s.UUID != "" {
		uuid = flavor.Quote(s.UUID)
	}
	settings := []string{
		fmt.Sprintf("SET @source_heartbeat_period = %d, @master_heartbeat_period = %[1]d", s.Beat.Nanoseconds()),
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
	for _, statement := range settings {
		if _, err := c.Execute(statement); err != nil {
			return nil, err
		}
	}
	set := s.Have.Binary()
	p := append(make([]byte, 4, 64+len(set)), mysql.COM_BINLOG_DUMP_GTID)
	p = binary.LittleEndian.AppendUint16(p, 4) // by GTIDs
	p = binary.LittleEndian.AppendUint32(p, s.ServerID)
	p = binary.LittleEndian.AppendUint32(p, 0) // no file's name
	p = binary.LittleEndian.AppendUint64(p, 4)
	p = binary.LittleEndian.AppendUint32(p, uint32(len(set)))
	c.ResetSequence()
	if err := c.WritePacket(append(p, set...)); err != nil {
		return nil, err
	}
	return &Stream{c: c, acks: s.Acks, silence: cmp.Or(s.Silence, attachSilence), begins: true}, nil
}

// Stream is a connection on which a source sends its binary logs.
type Stream struct {
	c       *client.Conn
	acks    bool
	silence time.Duration
	begins  bool // nothing has come yet
}

// Piece is an event, or a part of a large one.
type Piece struct {
	Raw   []byte // whoever gets it may keep it
	First bool   // it has the event's header
	Last  bool
	Wants bool // with the last: the source waits for an acknowledgement
}

// Next waits for an event and calls hand for each of its pieces. The source waits while that does.
func (s *Stream) Next(hand func(Piece) error) error {
	t := &taker{s: s, hand: hand}
	if err := s.await(); err != nil {
		return err
	}
	switch err := s.c.ReadPacketTo(t); {
	case t.err != nil: // the library keeps its text only
		return t.err
	case err != nil:
		return err
	case len(t.other) > 0 && t.other[0] == mysql.ERR_HEADER:
		return s.c.HandleErrorPacket(t.other)
	case !t.begun:
		return errors.New("the source has ended the connection")
	case t.left > 0:
		return fmt.Errorf("%w: %d bytes of an event are missing", ErrUnreadable, t.left)
	}
	if t.wants {
		s.c.Sequence = 1 // the source counts anew behind an event that wants an answer
	}
	s.begins = false
	return nil
}

// await says until when more has to come.
func (s *Stream) await() error {
	silence := s.silence
	if s.begins {
		silence = max(silence, attachSilence)
	}
	return s.c.SetReadDeadline(time.Now().Add(silence))
}

// taker cuts an event into pieces as it comes.
type taker struct {
	s     *Stream
	hand  func(Piece) error
	begun bool
	wants bool
	buf   []byte
	first bool   // buf has the event's header
	left  int64  // of the event, buf included
	other []byte // a packet that is no event
	err   error
}

// Write takes what the network has brought. A small packet comes at once, and of a large one the first 16 kB.
func (t *taker) Write(b []byte) (int, error) {
	n := len(b)
	if !t.begun {
		if b, t.err = t.begin(b); t.err != nil || !t.begun {
			return n, t.err
		}
	}
	for len(b) > 0 {
		if t.left == 0 {
			t.err = fmt.Errorf("%w: %d bytes behind an event", ErrUnreadable, len(b))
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
		p.Wants = p.Last && t.wants
		t.buf, t.first = nil, false
		if t.err = t.hand(p); t.err != nil {
			return 0, t.err
		}
	}
	t.err = t.s.await()
	return n, t.err
}

// begin looks at the first bytes of a packet, and returns those of the event.
func (t *taker) begin(b []byte) ([]byte, error) {
	if len(t.other) > 0 || b[0] != mysql.OK_HEADER {
		t.other = append(t.other, b...)
		return nil, nil
	}
	b = b[1:]
	if t.s.acks {
		if len(b) < 2 || b[0] != semiMagic {
			return nil, errors.New("the source does not speak semi-sync")
		}
		t.wants, b = b[1] == 1, b[2:]
	}
	if len(b) < headerSize {
		return nil, fmt.Errorf("%w: an event of %d bytes", ErrUnreadable, len(b))
	}
	t.left = int64(binary.LittleEndian.Uint32(b[sizeOffset:]))
	if t.left < headerSize {
		return nil, fmt.Errorf("%w: an event that says it has %d bytes", ErrUnreadable, t.left)
	}
	t.begun, t.first = true, true
	return b, nil
}

// Acknowledge tells the source that all is durable up to a position in one of its logs.
func (s *Stream) Acknowledge(file string, pos uint64) error {
	p := append(make([]byte, 4, 64), semiMagic)
	p = binary.LittleEndian.AppendUint64(p, pos)
	p = append(p, file...)
	p[0] = byte(len(p) - 4)
	if err := s.c.SetWriteDeadline(time.Now().Add(s.silence)); err != nil {
		return err
	}
	_, err := s.c.Conn.Write(p)
	return err
}
