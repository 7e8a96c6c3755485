package binlog

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// Event is a binary log event received from a source, exactly as it was logged, or a piece of a large event.
type Event struct {
	Raw    []byte    // must not be kept after the function that received the Event returns
	Format bool      // a Format_description event
	Idle   bool      // a heartbeat: the server has nothing to send
	Begins *TxHeader // set for the first event of a transaction
	Ends   bool      // this event or piece completes a transaction
	// Nontransactional is set with Ends if the transaction has changed a table that cannot roll back, such as one of MyISAM.
	Nontransactional bool
	// Recomputed is set for a statement that may give other rows on each server that runs it.
	Recomputed bool
	// Emptied is set with Ends for an empty transaction that a client of the sending MySQL server has committed.
	Emptied bool
}

// TxHeader holds what a GTID event records about its transaction.
type TxHeader struct {
	UUID   string // in lower case
	Tag    string
	Number uint64
	At     time.Time // the original commit time
	Length int64     // the size in bytes of all events of the transaction, including the GTID event; 0 in a stream from MariaDB
}

// Domain returns the GTID in MariaDB's form. ok is false for MySQL's GTIDs.
func (b *TxHeader) Domain() (g gtid.DomainGTID, ok bool) {
	id, ok := gtid.ServerIDOf(b.UUID)
	if !ok {
		return g, false
	}
	domain, err := strconv.ParseUint(strings.TrimPrefix(b.Tag, "d"), 10, 32)
	return gtid.DomainGTID{Domain: uint32(domain), ServerID: id, Number: b.Number}, err == nil
}

func (b *TxHeader) String() string {
	if g, ok := b.Domain(); ok {
		return g.String()
	}
	if b.Tag != "" {
		return fmt.Sprintf("%s:%s:%d", b.UUID, b.Tag, b.Number)
	}
	return fmt.Sprintf("%s:%d", b.UUID, b.Number)
}

// Decoder classifies the binary log events that a source sends, and verifies their checksums.
type Decoder struct {
	parser    *replication.BinlogParser
	checksums bool         // events end with a checksum
	wanted    bool         // the caller needs the current event
	sum       uint32       // CRC32 of the current event so far
	current   extent       // the transaction that is being received
	changes   bool         // that transaction is not empty
	byClient  bool         // see committedByClient
	domain    *domainStart // how it began, if it is MariaDB's
}

// NewDecoder returns a decoder for a new binary log stream.
func NewDecoder() *Decoder { return &Decoder{parser: replication.NewBinlogParser()} }

// Read decodes an event, or one piece of a large event. wanted is false for events that only mark the start or
// end of a binary log file on the source. Read detects a wrong checksum when it gets the event's last piece.
func (e *Decoder) Read(p Piece) (sent Event, wanted bool, err error) {
	sent.Raw = p.Raw
	if p.First {
		e.wanted = true
		e.sum = 0
		if err := e.begin(&sent); err != nil {
			return sent, false, err
		}
	}
	if e.checksums && e.wanted && !sent.Idle {
		if err := e.check(p); err != nil {
			return sent, false, err
		}
	}
	if sent.Begins != nil { // a transaction without a valid length has no known end, and a Writer refuses it
		e.current, _ = beginExtent(sent.Begins, sent.Raw, e.checksums)
	}
	if e.wanted && !sent.Idle && !sent.Format {
		sent.Ends, _ = e.current.add(sent.Raw) // an event outside a transaction ends none
		var query string
		if p.First && p.Last && replication.EventType(p.Raw[4]) == replication.QUERY_EVENT {
			query = shortQuery(p.Raw, e.checksums)
		}
		sent.Nontransactional = sent.Ends && e.changes && (query == "COMMIT" || query == "ROLLBACK") // and not an Xid event
		sent.Emptied = sent.Ends && !e.changes && query == "COMMIT" && e.byClient
		e.changes = sent.Begins == nil && query != "BEGIN"
		sent.Recomputed = p.First && p.Last && query != "BEGIN" && e.isRecomputed(p.Raw)
	}
	return sent, e.wanted, nil
}

func (e *Decoder) isRecomputed(raw []byte) bool {
	kind := replication.EventType(raw[4])
	if kind != replication.QUERY_EVENT && kind != replication.MARIADB_QUERY_COMPRESSED_EVENT {
		return false
	}
	if e.domain != nil && e.domain.flags&flagDDL == 0 {
		return false
	}
	parsed, err := e.parser.Parse(raw)
	if err != nil { // a replay refuses what it cannot read
		return false
	}
	query, ok := parsed.Event.(*replication.QueryEvent)
	return ok && recomputes(query.Query, e.domain)
}

// begin classifies an event by its header. It parses only small events, which always arrive in one piece.
func (e *Decoder) begin(sent *Event) error {
	switch replication.EventType(sent.Raw[4]) {
	case replication.FORMAT_DESCRIPTION_EVENT:
		sent.Format = true
		e.checksums = hasChecksums(sent.Raw)
		_, err := e.parser.Parse(sent.Raw)
		return err
	case replication.HEARTBEAT_EVENT, replication.HEARTBEAT_LOG_EVENT_V2:
		sent.Idle = true
	case replication.ROTATE_EVENT, replication.PREVIOUS_GTIDS_EVENT, replication.STOP_EVENT,
		replication.MARIADB_GTID_LIST_EVENT, replication.MARIADB_BINLOG_CHECKPOINT_EVENT, replication.MARIADB_START_ENCRYPTION_EVENT:
		e.wanted = false
	case replication.MARIADB_GTID_EVENT:
		start, err := parseDomainStart(sent.Raw)
		if err != nil {
			return err
		}
		sent.Begins = start.header()
		e.domain = &start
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
		sent.Begins = &TxHeader{UUID: uuidText(g.SID), Tag: g.Tag.String(), Number: uint64(g.GNO), At: commitTime(g), Length: int64(g.TransactionLength)}
		e.byClient = committedByClient(g)
	}
	return nil
}

// check adds a piece to the event's CRC32, and verifies the result at the last piece. The CRC32 of an intact
// event including its stored checksum is a constant, so a checksum that spans two pieces needs no special case.
func (e *Decoder) check(p Piece) error {
	const whole = 0x2144df1c
	e.sum = crc32.Update(e.sum, crc32.IEEETable, p.Raw)
	if p.Last && e.sum != whole {
		return fmt.Errorf("%w: wrong checksum in a received event", ErrUnreadable)
	}
	return nil
}

// gtidOf returns the content of a tagged or untagged GTID event.
func gtidOf(parsed replication.Event) (replication.GTIDEvent, error) {
	switch e := parsed.(type) {
	case *replication.GTIDEvent:
		return *e, nil
	case *replication.GtidTaggedLogEvent:
		return e.GTIDEvent, nil
	}
	return replication.GTIDEvent{}, fmt.Errorf("%w: found %T instead of a GTID event", ErrUnreadable, parsed)
}

// committedByClient reports whether a transaction was not logged by the applier, which keeps the commit time of its source.
func committedByClient(g replication.GTIDEvent) bool {
	return g.OriginalCommitTimestamp == g.ImmediateCommitTimestamp
}
