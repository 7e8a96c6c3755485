package mysqlctl

import (
	"context"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

const (
	// dumpServerID is that of a dump, which is no server.
	dumpServerID = 1<<32 - 2
	// dumpBeat is how often a server that has nothing to send says so.
	dumpBeat = time.Second
	// dumpSilence ends a dump of which nothing is heard.
	dumpSilence = 30 * time.Second
)

// Sent is one event that a dump sends, as it is in the server's binary log, or a piece of a large one.
type Sent struct {
	Raw    []byte // valid until the call returns
	Format bool   // it describes those that follow
	Idle   bool   // the server has no more at the moment
	Begins *Begun // it is the first of a transaction
}

// Begun says which transaction begins.
type Begun struct {
	UUID   string // in lower case
	Tag    string
	Number uint64
	At     time.Time // when it was committed where it was first
	Length int64     // of all its events, this one included
}

func (b *Begun) String() string {
	if b.Tag != "" {
		return fmt.Sprintf("%s:%s:%d", b.UUID, b.Tag, b.Number)
	}
	return fmt.Sprintf("%s:%d", b.UUID, b.Number)
}

// History returns what the server has executed, and what of that is in its binary
// logs no longer.
func (s *binaryLogs) History(ctx context.Context) (executed, purged gtid.Set, err error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return executed, purged, fmt.Errorf("history: %w", err)
	}
	return fl.History(ctx, s.conn.read)
}

// Dump has the server send its binary logs without the transactions of have, as to a
// replica that does not acknowledge, and calls each for every event, in one goroutine,
// until ctx ends or an error. The server waits while each does: it may take its time,
// but for net_write_timeout. The connection is one of the agent's account, which
// whoever ends that account's sessions ends as well.
func (s *binaryLogs) Dump(ctx context.Context, have gtid.Set, each func(Sent) error) error {
	inner, cancel := context.WithCancel(ctx)
	defer cancel() // ends the connection
	c, err := client.ConnectWithDialer(inner, "unix", s.cfg.Socket, s.cfg.Account.User, s.cfg.Account.Password, "", Dial(dumpSilence))
	if err == nil {
		_, err = c.Execute(flavor.SessionSetup(true))
	}
	var stream *Stream
	if err == nil {
		stream, err = Subscription{ServerID: dumpServerID, Have: have, Beat: dumpBeat, Silence: dumpSilence}.Begin(c)
	}
	for events := NewEvents(); err == nil; {
		err = stream.Next(func(p Piece) error {
			sent, ours, err := events.Read(p)
			if err != nil || !ours {
				return err
			}
			return each(sent)
		})
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("dump: %w", err)
}

// Events tells apart what a server sends of its binary logs.
type Events struct {
	parser *replication.BinlogParser
	sums   bool   // events end with a checksum
	ours   bool   // the one that is coming
	sum    uint32 // of what has come of it
}

// NewEvents begins with a connection: its first event describes the others.
func NewEvents() *Events { return &Events{parser: replication.NewBinlogParser()} }

// Read says what an event is; not ours: it is of the server's files, and of no transaction. The last piece of one
// whose checksum is wrong is an error.
func (e *Events) Read(p Piece) (sent Sent, ours bool, err error) {
	sent.Raw = p.Raw
	if p.First {
		e.ours, e.sum = true, 0
		if err := e.begin(&sent); err != nil {
			return sent, false, err
		}
	}
	if e.sums && e.ours && !sent.Idle {
		if err := e.check(p); err != nil {
			return sent, false, err
		}
	}
	return sent, e.ours, nil
}

// begin looks at the header of an event. Those that are parsed are small, and come whole.
func (e *Events) begin(sent *Sent) error {
	switch replication.EventType(sent.Raw[4]) {
	case replication.FORMAT_DESCRIPTION_EVENT:
		sent.Format = true
		e.sums = hasChecksums(sent.Raw)
		_, err := e.parser.Parse(sent.Raw)
		return err
	case replication.HEARTBEAT_EVENT, replication.HEARTBEAT_LOG_EVENT_V2:
		sent.Idle = true
	case replication.ROTATE_EVENT, replication.PREVIOUS_GTIDS_EVENT, replication.STOP_EVENT:
		e.ours = false
	case replication.GTID_EVENT, replication.GTID_TAGGED_LOG_EVENT:
		parsed, err := e.parser.Parse(sent.Raw)
		if err != nil {
			return err
		}
		correctTaggedNumber(parsed.Event, sent.Raw)
		g, err := gtidOf(parsed.Event)
		if err != nil {
			return err
		}
		sent.Begins = &Begun{UUID: uuidText(g.SID), Tag: g.Tag.String(), Number: uint64(g.GNO), At: committed(g), Length: int64(g.TransactionLength)}
	}
	return nil
}

// check goes on with the checksum of an event, which its last four bytes have. They may be in two pieces: of the
// sum of all, its own included, the remainder is always the same.
func (e *Events) check(p Piece) error {
	const whole = 0x2144df1c
	e.sum = crc32.Update(e.sum, crc32.IEEETable, p.Raw)
	if p.Last && e.sum != whole {
		return fmt.Errorf("%w: the checksum of an event that was sent is wrong", ErrUnreadable)
	}
	return nil
}

// gtidOf gives the GTID of the event that begins a transaction.
func gtidOf(parsed replication.Event) (replication.GTIDEvent, error) {
	switch e := parsed.(type) {
	case *replication.GTIDEvent:
		return *e, nil
	case *replication.GtidTaggedLogEvent:
		return e.GTIDEvent, nil
	}
	return replication.GTIDEvent{}, fmt.Errorf("%w: %T where a transaction begins", ErrUnreadable, parsed)
}
