package summary

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"

	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/klauspost/compress/zstd"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

const (
	headerSize   = replication.EventHeaderSize
	checksumSize = replication.BinlogChecksumLength
	// maxSmallEvent limits the events that are read whole: Format_description and GTID events.
	maxSmallEvent = 4 << 10
	// maxPreviousGTIDs limits the size of a Previous_gtids or Gtid_list event.
	maxPreviousGTIDs = 64 << 20
)

var (
	// ErrTorn means that a log ends within a transaction, as it does while it is written or after a crash.
	ErrTorn = errors.New("the log ends within a transaction")
	// ErrEncrypted means that a log was written with binlog_encryption or encrypt_binlog, so that only its server can read it.
	ErrEncrypted = errors.New("the log is encrypted by mysqld (binlog_encryption)")
)

// Scanner reads the transactions of one binary log.
type Scanner struct {
	// Wanted, if set, selects transactions by their GTID event. The changes of the others are not decoded.
	Wanted func(*binlog.TxHeader) bool
	// Head is complete once the first transaction has been read.
	Head binlog.Head

	in        *bufio.Reader
	offset    int64
	decoder   *binlog.Decoder
	checksums bool
	opening   []byte // the log up to its Previous_gtids event
	seen      gtidRuns

	header  *binlog.TxHeader // nil between transactions
	first   []byte           // the GTID event of the transaction
	wanted  bool
	current builder
	tables  map[int64]*table
	zstd    *zstd.Decoder
	payload *bufio.Reader
}

// NewScanner returns a scanner of a log that begins with the magic number. The caller must close it.
func NewScanner(in io.Reader) *Scanner {
	return &Scanner{in: bufio.NewReaderSize(in, bufferSize), decoder: binlog.NewDecoder(), tables: map[int64]*table{}}
}

// Close releases the scanner's decompressor.
func (s *Scanner) Close() {
	if s.zstd != nil {
		s.zstd.Close()
	}
}

// Seen returns the GTIDs of the complete transactions read so far.
func (s *Scanner) Seen() (gtid.Set, error) { return s.seen.set() }

// Scan calls each for every complete transaction whose checksums are right. Changes is nil if the transaction is
// not wanted. Scan returns nil at the end of the log, or ErrTorn if the end is incomplete.
func (s *Scanner) Scan(each func(Transaction)) error {
	if err := s.readMagic(); err != nil {
		return err
	}
	for {
		start := s.offset
		err := s.next(each)
		switch {
		case err == nil:
		case errors.Is(err, io.EOF) && s.offset == start && s.header == nil:
			return nil
		case errors.Is(err, io.EOF), errors.Is(err, errZeros):
			return ErrTorn
		default:
			return fmt.Errorf("event at offset %d: %w", start, err)
		}
	}
}

func (s *Scanner) readMagic() error {
	magic, err := s.in.Peek(len(replication.BinLogFileHeader))
	switch {
	case errors.Is(err, io.EOF):
		return ErrTorn
	case err != nil:
		return err
	case string(magic) == "\xfdbin":
		return ErrEncrypted
	case !bytes.Equal(magic, replication.BinLogFileHeader):
		return fmt.Errorf("not a binary log: it begins with % x", magic)
	}
	s.opening, s.offset = bytes.Clone(magic), int64(len(magic))
	_, err = s.in.Discard(len(magic))
	return err
}

// errZeros means that the rest of a log is zeros, which a crash of the host can leave.
var errZeros = errors.New("only zeros follow")

// next reads one event.
func (s *Scanner) next(each func(Transaction)) error {
	var header [headerSize]byte
	n, err := io.ReadFull(s.in, header[:])
	if s.offset += int64(n); errors.Is(err, io.ErrUnexpectedEOF) {
		return io.EOF
	} else if err != nil {
		return err
	}
	kind, size := replication.EventType(header[4]), int64(binary.LittleEndian.Uint32(header[9:]))
	s.offset += size - headerSize
	switch {
	case size == 0 && s.onlyZeros():
		return errZeros
	case size < headerSize, size > s.sizeLimit(kind):
		return fmt.Errorf("invalid event size of %d bytes", size)
	}
	last := s.ends(header[:], size)
	switch kind {
	case replication.FORMAT_DESCRIPTION_EVENT, replication.PREVIOUS_GTIDS_EVENT, replication.GTID_EVENT, replication.GTID_TAGGED_LOG_EVENT,
		replication.MARIADB_GTID_LIST_EVENT, replication.MARIADB_GTID_EVENT:
		err = s.readWhole(header[:], size)
	case replication.MARIADB_START_ENCRYPTION_EVENT:
		err = cmp.Or(s.readStreamed(header[:], size), ErrEncrypted)
	case replication.ANONYMOUS_GTID_EVENT:
		err = errors.New("the transaction has no GTID: the log was written with gtid_mode=OFF")
	default:
		err = s.readStreamed(header[:], size)
	}
	if err != nil || s.header == nil {
		return err
	}
	if s.current.Bytes += size; last || s.current.Bytes == s.header.Length {
		s.seen.add(s.header)
		s.header = nil
		each(s.current.Transaction)
	}
	return nil
}

// ends reports whether the next event, whose header has been read, ends a transaction that has no length.
func (s *Scanner) ends(header []byte, size int64) bool {
	if s.header == nil || s.header.Length > 0 {
		return false
	}
	event := header
	if replication.EventType(header[4]) == replication.QUERY_EVENT {
		rest, _ := s.in.Peek(int(min(size-headerSize, maxSmallEvent))) // reading the event reports any error
		event = slices.Concat(header, rest)
	}
	return binlog.EndsDomainTransaction(s.first, event, s.checksums)
}

// sizeLimit returns the largest valid size of the next event. It distinguishes a damaged size from a torn end.
func (s *Scanner) sizeLimit(kind replication.EventType) int64 {
	switch {
	case s.header != nil && s.header.Length == 0:
		return math.MaxUint32
	case s.header != nil:
		return s.header.Length - s.current.Bytes
	case listsEarlier(kind):
		return maxPreviousGTIDs
	}
	return maxSmallEvent
}

// listsEarlier reports whether events of this type hold the GTIDs of the earlier logs.
func listsEarlier(kind replication.EventType) bool {
	return kind == replication.PREVIOUS_GTIDS_EVENT || kind == replication.MARIADB_GTID_LIST_EVENT
}

// onlyZeros reads the rest of the log and reports whether it is all zeros.
func (s *Scanner) onlyZeros() bool {
	for {
		if c, err := s.in.ReadByte(); err != nil || c != 0 {
			return errors.Is(err, io.EOF)
		}
	}
}

// readWhole reads an event that opens the log or a transaction.
func (s *Scanner) readWhole(header []byte, size int64) (err error) {
	defer func() { // go-mysql panics on invalid lengths
		if recover() != nil {
			err = errMalformed
		}
	}()
	if s.header != nil {
		return fmt.Errorf("transaction %s is incomplete", s.header)
	}
	b := body{in: s.in, unread: size - headerSize}
	raw := append(bytes.Clone(header), b.take(nil, b.unread)...)
	if b.err != nil {
		return b.err
	}
	kind := replication.EventType(raw[4])
	if kind == replication.FORMAT_DESCRIPTION_EVENT {
		raw[17] &^= 1 // mysqld sets the in-use flag without updating the checksum
		s.checksums = binlog.BuilderFor(raw).Checksums
	}
	if end := len(raw) - checksumSize; s.checksums && crc32.ChecksumIEEE(raw[:end]) != binary.LittleEndian.Uint32(raw[end:]) {
		return errChecksum
	}
	event, _, err := s.decoder.Read(binlog.Piece{Raw: raw, First: true, Last: true})
	switch {
	case err != nil:
	case event.Begins != nil:
		s.first, err = raw, s.begin(event.Begins)
	case s.opening != nil:
		if s.opening = append(s.opening, raw...); listsEarlier(kind) {
			s.Head, err = binlog.ReadHead(bytes.NewReader(s.opening), false)
			s.opening = nil
		}
	}
	return err
}

func (s *Scanner) begin(h *binlog.TxHeader) error {
	if _, inDomain := h.Domain(); h.Length <= 0 && !inDomain {
		return errors.New("the transaction has no length: the log was written before MySQL 8.0")
	}
	if s.Head.First.IsZero() {
		s.Head.First = h.At
	}
	s.header, s.wanted = h, s.Wanted == nil || s.Wanted(h)
	s.current = builder{Transaction: Transaction{Time: h.At.UTC()}}
	if s.wanted {
		s.current.GTID, s.current.Changes = h.String(), []Change{}
	}
	clear(s.tables)
	return nil
}

var errChecksum = errors.New("wrong checksum")

// readStreamed reads an event of any size, and verifies its checksum.
func (s *Scanner) readStreamed(header []byte, size int64) error {
	b := body{in: s.in, unread: size - headerSize, sum: crc32.ChecksumIEEE(header)}
	if s.checksums {
		if b.unread -= checksumSize; b.unread < 0 {
			return errMalformed
		}
	}
	var err error
	switch kind := replication.EventType(header[4]); {
	case s.header == nil || !s.wanted:
	case kind == replication.TRANSACTION_PAYLOAD_EVENT:
		err = s.readPayload(&b)
	default:
		s.describe(kind, &b)
	}
	if b.skip(b.left()); b.err != nil {
		return b.err
	}
	if s.checksums {
		stored := body{in: s.in, unread: checksumSize}
		if sum := stored.number(checksumSize); stored.err != nil || uint32(sum) != b.sum {
			return cmp.Or(stored.err, errChecksum)
		}
	}
	if b.bad {
		return errMalformed
	}
	return err
}

// describe adds what an event does to the current transaction.
func (s *Scanner) describe(kind replication.EventType, b *body) {
	if plain, ok := compressedKinds[kind]; ok {
		kind, b.compressed = plain, true
	}
	switch {
	case kind == replication.TABLE_MAP_EVENT:
		id, t := readTableMap(b)
		s.tables[id] = t
	case rowKinds[kind] != "":
		s.current.add(countRows(b, kind, s.tables))
	case kind == replication.QUERY_EVENT, kind == replication.EXECUTE_LOAD_QUERY_EVENT:
		changes, text := readQuery(b, kind).describe()
		for _, c := range changes {
			s.current.add(c)
		}
		s.current.Statement = cmp.Or(s.current.Statement, text)
	case kind == replication.XA_PREPARE_LOG_EVENT:
		if onePhase := b.number(1) != 0; !onePhase {
			s.current.Statement = "XA PREPARE"
		}
	}
}

// readPayload reads the events of a compressed transaction, which have no checksums.
func (s *Scanner) readPayload(b *body) (err error) {
	const compressionField, zstdCompression = 2, 0
	compressed := true
	for field := b.packed(); field != 0 && b.ok(); field = b.packed() {
		if size := b.packed(); field == compressionField {
			compressed = b.packed() == zstdCompression
		} else {
			b.skip(size)
		}
	}
	if s.zstd == nil {
		if s.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)); err != nil {
			return err
		}
		s.payload = bufio.NewReaderSize(nil, bufferSize)
	}
	if s.payload.Reset(b); compressed {
		err = s.zstd.Reset(b)
		s.payload.Reset(s.zstd)
	}
	for err == nil {
		if _, err = s.payload.Peek(1); errors.Is(err, io.EOF) {
			return nil
		} else if err == nil {
			err = s.readInner()
		}
	}
	return fmt.Errorf("compressed transaction: %s", err.Error()) // not wrapped, because an EOF here is not the end of the log
}

// readInner reads one event of a compressed transaction.
func (s *Scanner) readInner() error {
	b := body{in: s.payload, unread: headerSize}
	b.skip(4)
	kind := replication.EventType(b.number(1))
	b.skip(4)
	size := b.number(4)
	if b.skip(b.left()); b.err != nil || size < headerSize {
		return cmp.Or(b.err, errMalformed)
	}
	b.unread = size - headerSize
	s.describe(kind, &b)
	if b.skip(b.left()); !b.ok() {
		return cmp.Or(b.err, errMalformed)
	}
	return nil
}
