package binlog

import (
	"fmt"
	"hash/crc32"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"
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
