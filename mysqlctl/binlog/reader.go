// Package binlog reads and writes binary logs: files on disk, and the stream that a source sends.
// Nothing in it changes a running server. It reads the formats of MySQL and MariaDB. Where the comments say
// Previous_gtids, MariaDB has a Gtid_list event.
//
// Start at reader.go for files, and at stream.go for the replication protocol. Operations on a server's logs are in
// mysqlctl, and the archive is in backup/archive.
package binlog

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"os"
	"strings"
	"time"

	"hash/crc32"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

const (
	headerSize     = replication.EventHeaderSize
	checksumSize   = replication.BinlogChecksumLength
	magicSize      = 4  // length of the magic number at the start of a file
	serverIDOffset = 5  // offset of the server ID in an event header
	sizeOffset     = 9  // offset of the event size in an event header
	endOffset      = 13 // offset of the end position in an event header
	flagsOffset    = 17 // offset of the flags in an event header
	inUse          = 1  // header flag: the file is open, or was when mysqld died
	windowSize     = 1 << 20
	// verifyTail is the number of bytes at the end of a file in which the reader verifies checksums. A crash
	// can damage only the last writes, so the earlier part of the file is trusted.
	verifyTail = 16 << 20
)

// ErrUnreadable means that a binary log is encrypted, damaged or in an unknown format.
var ErrUnreadable = errors.New("binary log not readable")

// errTorn means that a binary log ends in the middle of a transaction.
var errTorn = errors.New("partly written")

// binlogReader walks the events of one binary log file.
type binlogReader struct {
	file       io.ReaderAt
	size       int64
	window     []byte
	windowOff  int64
	parser     *replication.BinlogParser
	checksums  bool     // events end with a CRC32
	skim       bool     // do not verify checksums within transactions, because the caller does
	inUse      bool     // mysqld has neither closed nor recovered the file
	begun      bool     // the Previous_gtids event has been read
	previous   gtid.Set // the GTID set in the Previous_gtids event
	closed     bool     // a Rotate or Stop event was seen
	rotated    bool     // that event was a Rotate
	head       int64    // offset after Previous_gtids
	marker     int64    // offset after the last Binlog_checkpoint event
	checkpoint string   // the file that this event names: crash recovery begins there
	torn       int64    // offset of a trailing incomplete transaction, or 0
	stray      event    // the last unexpected event outside a transaction
	gtids      gtidCollector
	payload    payloadBuffers
	databases  []string // databases created by the transactions that rollbackObstacle has examined
	// The callback each, if set, is called for every complete transaction.
	each func(transaction) error
}

// transaction holds the GTID of a transaction, and where it starts and ends in its file.
type transaction struct {
	sid      []byte
	tag      string
	number   uint64
	off, end int64
	at       time.Time    // the original commit time
	domain   *domainStart // set in MariaDB's logs
}

func (t transaction) String() string {
	if t.domain != nil {
		return t.domain.id.String()
	}
	return fmt.Sprintf("%s:%d", uuidText(t.sid), t.number)
}

// newReader returns a reader of the first size bytes of a log. It verifies the checksums of the events that it parses.
func newReader(file io.ReaderAt, size int64) *binlogReader {
	r := &binlogReader{file: file, size: size, parser: replication.NewBinlogParser()}
	r.parser.SetVerifyChecksum(true)
	return r
}

// openFile opens an existing file and returns its size.
func openFile(name string, flag int) (*os.File, int64, error) {
	f, err := os.OpenFile(name, flag, 0)
	if err != nil {
		return nil, 0, err
	}
	st, err := f.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, st.Size(), nil
}

// readBinlog returns the GTIDs in a binary log file: Previous_gtids and those of all
// complete transactions. begun is false if the file ends before Previous_gtids.
func readBinlog(name string) (set gtid.Set, begun bool, err error) {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return set, false, err
	}
	defer f.Close()
	return readEvents(f, size)
}

func readEvents(file io.ReaderAt, size int64) (set gtid.Set, begun bool, err error) {
	r := newReader(file, size)
	if err := r.walk(); err != nil {
		return set, false, err
	}
	set, err = r.gtids.set()
	return set, r.begun, err
}

// at reads n bytes at offset off. The returned slice is valid only until the next call.
func (r *binlogReader) at(off int64, n int) ([]byte, error) {
	if off+int64(n) > r.size {
		return nil, errTorn
	}
	if off < r.windowOff || off+int64(n) > r.windowOff+int64(len(r.window)) {
		want := int(max(int64(n), min(windowSize, r.size-off)))
		if cap(r.window) < want {
			r.window = make([]byte, want)
		}
		r.window = r.window[:want]
		r.windowOff = off
		if _, err := r.file.ReadAt(r.window, off); err != nil {
			r.window = nil
			return nil, err
		}
	}
	return r.window[off-r.windowOff:][:n], nil
}

// event is the header of one event.
type event struct {
	kind replication.EventType
	off  int64
	size int64
}

func (e event) end() int64 { return e.off + e.size }

// header reads the header at off. It returns errTorn if the file ends within the event.
func (r *binlogReader) header(off int64) (event, error) {
	h, err := r.at(off, headerSize)
	if err != nil {
		return event{}, err
	}
	e := event{kind: replication.EventType(h[4]), off: off, size: int64(binary.LittleEndian.Uint32(h[sizeOffset:]))}
	if e.size == 0 && r.onlyZeros(off+sizeOffset) {
		return e, errTorn
	}
	if e.size < headerSize {
		return e, fmt.Errorf("%w: invalid event size of %d bytes at %d", ErrUnreadable, e.size, off)
	}
	if e.end() > r.size {
		return e, errTorn
	}
	return e, nil
}

// checkMagic checks the first bytes of the file. It returns errTorn if the file is shorter than those.
func (r *binlogReader) checkMagic() error {
	magic, err := r.at(0, magicSize)
	if err == nil && !bytes.Equal(magic, replication.BinLogFileHeader) {
		return fmt.Errorf("%w: the file begins with % x and may be encrypted", ErrUnreadable, magic)
	}
	return err
}

func (r *binlogReader) walk() error {
	if err := r.checkMagic(); errors.Is(err, errTorn) {
		return nil
	} else if err != nil {
		return err
	}
	for off := int64(magicSize); off < r.size; {
		next, err := r.step(off)
		if errors.Is(err, errTorn) {
			r.torn = off
			return nil
		}
		if err != nil {
			return err
		}
		off = next
	}
	return nil
}

// step reads one event, or one whole transaction, and returns the offset that follows it.
func (r *binlogReader) step(off int64) (int64, error) {
	e, err := r.header(off)
	if err != nil {
		return 0, err
	}
	switch e.kind {
	case replication.FORMAT_DESCRIPTION_EVENT:
		parsed, err := r.parse(e)
		if err != nil {
			return 0, err
		}
		fde, ok := parsed.(*replication.FormatDescriptionEvent)
		r.checksums = ok && fde.ChecksumAlgorithm == replication.BINLOG_CHECKSUM_ALG_CRC32
		flags, err := r.at(e.off+flagsOffset, 2)
		if err != nil {
			return 0, err
		}
		r.inUse = binary.LittleEndian.Uint16(flags)&inUse != 0
	case replication.PREVIOUS_GTIDS_EVENT:
		err = r.readPrevious(e, r.gtids.addPrevious)
	case replication.MARIADB_GTID_LIST_EVENT:
		if _, err = r.verify(e.off, e.end()); err == nil && !r.begun { // any later list was sent by a source
			err = r.readPrevious(e, r.gtids.addList)
		}
	case replication.MARIADB_BINLOG_CHECKPOINT_EVENT:
		err = r.readCheckpoint(e)
	case replication.MARIADB_START_ENCRYPTION_EVENT:
		var header []byte
		if header, err = r.at(e.off, headerSize); err == nil && startsEncryption(header) {
			err = errEncrypted
		}
	case replication.GTID_EVENT, replication.GTID_TAGGED_LOG_EVENT, replication.MARIADB_GTID_EVENT:
		return r.transaction(e)
	case replication.ROTATE_EVENT, replication.STOP_EVENT:
		r.closed = true
		r.rotated = e.kind == replication.ROTATE_EVENT
	default:
		r.stray = e
	}
	return e.end(), err
}

// readPrevious reads the event that lists the GTIDs of earlier logs, and passes its body to decode.
func (r *binlogReader) readPrevious(e event, decode func(body []byte) error) error {
	raw, err := r.at(e.off, int(e.size))
	if err != nil {
		return err
	}
	body := raw[headerSize:]
	if r.checksums {
		body = body[:max(0, len(body)-checksumSize)]
	}
	if err := decode(body); err != nil {
		return err
	}
	r.previous, err = r.gtids.set()
	if err != nil {
		return err
	}
	r.begun, r.head = true, e.end()
	return nil
}

// transaction reads the transaction that begins with the GTID event e, and returns the offset that follows it.
func (r *binlogReader) transaction(e event) (int64, error) {
	locate := r.uuidTransaction
	if e.kind == replication.MARIADB_GTID_EVENT {
		locate = r.domainTransaction
	}
	t, err := locate(e)
	if errors.Is(err, errAbandoned) {
		r.stray = e
		return t.end, nil
	}
	if err != nil {
		return 0, err
	}
	if t.end > r.size-verifyTail && !r.skim {
		if _, err := r.verify(t.off, t.end); err != nil {
			return 0, err
		}
	}
	if r.each != nil {
		if err := r.each(t); err != nil {
			return 0, err
		}
	}
	// Record the GTID only after the callback has accepted the transaction.
	if t.domain != nil {
		r.gtids.addThrough(t.domain.id)
	} else {
		r.gtids.add(t.sid, t.tag, t.number, t.number)
	}
	return t.end, nil
}

// uuidTransaction finds the extent of the transaction that begins with MySQL's GTID event e.
func (r *binlogReader) uuidTransaction(e event) (transaction, error) {
	parsed, err := r.parse(e)
	if err != nil && r.onlyZeros(e.end()-checksumSize) {
		return transaction{}, errTorn
	}
	if err != nil {
		return transaction{}, err
	}
	g, err := gtidOf(parsed)
	if err != nil {
		return transaction{}, fmt.Errorf("at %d: %w", e.off, err)
	}
	t := transaction{
		sid:    bytes.Clone(g.SID),
		tag:    g.Tag.String(),
		number: uint64(g.GNO),
		off:    e.off,
		end:    e.off + int64(g.TransactionLength),
		at:     commitTime(g),
	}
	if g.TransactionLength == 0 { // MySQL 5.7 does not log the length
		t.end, err = r.findEnd(e.end())
		if err != nil {
			return t, err
		}
	}
	if t.end < e.end() {
		return t, fmt.Errorf("%w: the transaction at %d has an invalid length of %d bytes", ErrUnreadable, e.off, g.TransactionLength)
	}
	if t.end > r.size {
		return t, errTorn
	}
	return t, nil
}

// commitTime returns the original commit time or, if that is unknown, the immediate commit time.
func commitTime(g replication.GTIDEvent) time.Time {
	if g.OriginalCommitTimestamp == 0 {
		return g.ImmediateCommitTime()
	}
	return g.OriginalCommitTime()
}

// verify checks that complete events with valid checksums fill the range from off to end, which must
// lie within the file. It returns the last event.
func (r *binlogReader) verify(off, end int64) (last event, err error) {
	for off < end {
		e, err := r.header(off)
		if errors.Is(err, errTorn) && !r.onlyZeros(off+sizeOffset) {
			return e, fmt.Errorf("%w: invalid event size of %d bytes at %d", ErrUnreadable, e.size, off)
		}
		if err != nil {
			return e, err
		}
		if r.checksums && e.size >= headerSize+checksumSize {
			var sum uint32
			for from := e.off; from < e.end()-checksumSize; {
				part, err := r.at(from, int(min(e.end()-checksumSize-from, windowSize)))
				if err != nil {
					return e, err
				}
				sum = crc32.Update(sum, crc32.IEEETable, part)
				from += int64(len(part))
			}
			want, err := r.at(e.end()-checksumSize, checksumSize)
			if err != nil {
				return e, err
			}
			if wrong := sum ^ binary.LittleEndian.Uint32(want); wrong != 0 {
				if r.onlyZeros(e.end() - checksumSize + int64(bits.TrailingZeros32(wrong)/8)) { // from the first wrong byte
					return e, errTorn
				}
				return e, fmt.Errorf("%w: wrong checksum in the event at %d", ErrUnreadable, e.off)
			}
		}
		off, last = e.end(), e
	}
	if off != end {
		return last, fmt.Errorf("%w: the transaction at %d does not match its declared length", ErrUnreadable, off)
	}
	return last, nil
}

// onlyZeros reports whether all bytes from offset off to the end of the file are zero, as after a power loss.
func (r *binlogReader) onlyZeros(off int64) bool {
	for off < r.size {
		rest, err := r.at(off, int(min(windowSize, r.size-off)))
		if err != nil || bytes.Count(rest, []byte{0}) != len(rest) {
			return false
		}
		off += int64(len(rest))
	}
	return true
}

// findEnd returns the end offset of a transaction by scanning its events.
func (r *binlogReader) findEnd(off int64) (int64, error) {
	for {
		e, err := r.header(off)
		if err != nil {
			return 0, err
		}
		switch e.kind {
		case replication.XID_EVENT, replication.XA_PREPARE_LOG_EVENT:
			return e.end(), nil
		case replication.QUERY_EVENT:
			parsed, err := r.parse(e)
			if err != nil {
				return 0, err
			}
			if q, ok := parsed.(*replication.QueryEvent); ok && !keepsOpen(string(q.Query)) {
				return e.end(), nil
			}
		case replication.GTID_EVENT, replication.ROTATE_EVENT, replication.STOP_EVENT:
			return e.off, nil
		}
		off = e.end()
	}
}

// keepsOpen reports whether a logged statement, such as BEGIN or SAVEPOINT, leaves its transaction open.
func keepsOpen(query string) bool {
	for _, word := range []string{"BEGIN", "XA START", "XA END", "SAVEPOINT", "ROLLBACK TO"} {
		if strings.HasPrefix(query, word) {
			return true
		}
	}
	return false
}

// parse decodes one event with the go-mysql library. It returns nil if the library skips the event.
func (r *binlogReader) parse(e event) (parsed replication.Event, err error) {
	defer func() { // go-mysql panics on invalid lengths
		if p := recover(); p != nil {
			parsed, err = nil, fmt.Errorf("%w: event at %d: %v", ErrUnreadable, e.off, p)
		}
	}()
	raw, err := r.at(e.off, int(e.size))
	if err != nil {
		return nil, err
	}
	if e.kind == replication.FORMAT_DESCRIPTION_EVENT {
		// mysqld sets the in-use flag without updating the checksum, so clear the flag before verifying.
		raw = bytes.Clone(raw)
		raw[flagsOffset] &^= inUse
	}
	_, err = r.parser.ParseSingleEvent(bytes.NewReader(raw), func(ev *replication.BinlogEvent) error {
		parsed = ev.Event
		correctTaggedNumber(parsed, raw)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("%w: event at %d: %w", ErrUnreadable, e.off, err)
	}
	return parsed, nil
}

// query returns the statement of a Query event, or "" if the library skips the event.
func (r *binlogReader) query(e event) (string, error) {
	parsed, err := r.parse(e)
	if q, ok := parsed.(*replication.QueryEvent); ok {
		return string(q.Query), nil
	}
	return "", err
}

// loneStatement returns the event that follows a transaction's GTID event. lone is true if that is a Query
// event and the transaction has no further events, as with DDL.
func (r *binlogReader) loneStatement(t transaction) (e event, lone bool, err error) {
	if e, err = r.header(t.off); err == nil {
		e, err = r.header(e.end())
	}
	return e, err == nil && isQuery(e.kind) && e.end() == t.end, err
}

// isQuery reports whether events of this type hold a statement.
func isQuery(kind replication.EventType) bool {
	return kind == replication.QUERY_EVENT || kind == replication.MARIADB_QUERY_COMPRESSED_EVENT
}

// gtidCollector builds a GTID set. It is optimized for consecutive numbers.
type gtidCollector struct {
	runs map[string][][2]uint64 // ranges of transaction numbers (first and last), keyed by "uuid:tag" or "uuid"
}

// uuidText formats a UUID as MySQL does.
func uuidText(sid []byte) string {
	h := hex.EncodeToString(sid)
	return strings.Join([]string{h[:8], h[8:12], h[12:16], h[16:20], h[20:]}, "-")
}

func (c *gtidCollector) add(sid []byte, tag string, first, last uint64) {
	c.addText(uuidText(sid), tag, first, last)
}

func (c *gtidCollector) addText(key, tag string, first, last uint64) {
	if tag != "" {
		key += ":" + tag
	}
	if c.runs == nil {
		c.runs = make(map[string][][2]uint64)
	}
	runs := c.runs[key]
	if n := len(runs); n > 0 && runs[n-1][0] <= first && first <= runs[n-1][1]+1 {
		runs[n-1][1] = max(runs[n-1][1], last)
		return
	}
	c.runs[key] = append(runs, [2]uint64{first, last})
}

func (c *gtidCollector) set() (gtid.Set, error) {
	var text strings.Builder
	for key, runs := range c.runs {
		text.WriteString("," + key)
		for _, run := range runs {
			fmt.Fprintf(&text, ":%d-%d", run[0], run[1])
		}
	}
	return gtid.Parse(strings.TrimPrefix(text.String(), ","))
}

// addPrevious decodes a Previous_gtids event. go-mysql 1.16 is not used for this: if a server has only
// tagged GTIDs, that library attributes them to another server's UUID.
func (c *gtidCollector) addPrevious(body []byte) error {
	bad := fmt.Errorf("%w: Previous_gtids event is malformed", ErrUnreadable)
	if len(body) < 8 {
		return bad
	}
	// Byte 7 is the format: 0 without GTID tags, 1 with tags. Without tags, bytes 0 to 7 are the number of
	// UUIDs. With tags, byte 0 repeats the format, and only bytes 1 to 6 are that number.
	head := binary.LittleEndian.Uint64(body)
	tagged := body[7] == 1
	sources := head
	if tagged {
		sources = head << 8 >> 16
	}
	body = body[8:]
	for range sources {
		if len(body) < 16 {
			return bad
		}
		sid, tag := body[:16], ""
		body = body[16:]
		if tagged {
			if len(body) < 1 || len(body) < 1+int(body[0]>>1) {
				return bad
			}
			n := int(body[0] >> 1)
			tag, body = string(body[1:1+n]), body[1+n:]
		}
		if len(body) < 8 {
			return bad
		}
		intervals := binary.LittleEndian.Uint64(body)
		body = body[8:]
		if intervals > uint64(len(body))/16 {
			return bad
		}
		for range intervals {
			first, after := binary.LittleEndian.Uint64(body), binary.LittleEndian.Uint64(body[8:])
			if first == 0 || after <= first {
				return bad
			}
			c.add(sid, tag, first, after-1)
			body = body[16:]
		}
	}
	return nil
}
