package summary

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/klauspost/compress/zstd"

	"ha/mysqlctl/binlog"
)

const headerSize = replication.EventHeaderSize

// Scanner reads the transactions of one binary log.
type Scanner struct {
	*binlog.Sequence
	// Wanted, if set, selects transactions by their GTID event. The changes of the others are not decoded.
	Wanted func(*binlog.TxHeader) bool
	// Flows asks for Transaction.Flows.
	Flows bool

	wanted  bool // false between transactions
	current builder
	tables  map[int64]*table
	zstd    *zstd.Decoder
	payload *bufio.Reader
}

// NewScanner returns a scanner of a log that begins with the magic number. The caller must close it.
func NewScanner(in io.Reader) *Scanner {
	return &Scanner{Sequence: binlog.NewSequence(in), tables: map[int64]*table{}}
}

// Close releases the scanner's decompressor.
func (s *Scanner) Close() {
	if s.zstd != nil {
		s.zstd.Close()
	}
}

// Scan calls each for every complete transaction whose checksums are right. Changes is nil if the transaction is
// not wanted. Scan returns nil at the end of the log, or binlog.ErrIncomplete.
func (s *Scanner) Scan(each func(Transaction)) error {
	return s.Each(s.read, func(size int64) {
		s.current.Bytes = size
		s.wanted = false
		each(s.current.Transaction)
	})
}

func (s *Scanner) begin(h *binlog.TxHeader) {
	s.current = builder{Transaction: Transaction{Time: h.At.UTC()}}
	s.wanted = s.Wanted == nil || s.Wanted(h)
	if s.wanted {
		s.current.GTID = h.String()
		s.current.Changes = []Change{}
	}
	clear(s.tables)
}

// read takes the first piece of an event whose body has the given size.
func (s *Scanner) read(first binlog.Event, size int64) (err error) {
	if first.Begins != nil {
		s.begin(first.Begins)
		return nil
	}
	if !s.wanted {
		return nil
	}
	b := body{log: s.Sequence, unread: size}
	b.show(first.Raw[headerSize:])
	if kind := replication.EventType(first.Raw[4]); kind == replication.TRANSACTION_PAYLOAD_EVENT {
		err = s.readPayload(&b)
	} else {
		s.describe(kind, &b)
	}
	b.skip(b.left())
	if b.bad || err != nil { // the rest may show that the log is torn instead
		return s.Locate(cmp.Or(err, errMalformed))
	}
	return nil
}

// describe adds what an event does to the current transaction.
func (s *Scanner) describe(kind replication.EventType, b *body) {
	if plain, ok := compressedKinds[kind]; ok {
		kind = plain
		b.compressed = true
	}
	switch {
	case kind == replication.TABLE_MAP_EVENT:
		id, t := readTableMap(b)
		s.tables[id] = t
	case rowKinds[kind] != "":
		s.current.add(countRows(b, kind, s.tables))
	case kind == replication.QUERY_EVENT, kind == replication.EXECUTE_LOAD_QUERY_EVENT:
		q := readQuery(b, kind)
		changes, text := q.describe()
		if s.Flows && len(changes) > 0 {
			s.current.Flows = append(s.current.Flows, q.flow(changes))
		}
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
		s.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
		s.payload = bufio.NewReaderSize(nil, bufferSize)
	}
	s.payload.Reset(b)
	if compressed {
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
	b.skip(b.left())
	if b.err != nil || size < headerSize {
		return cmp.Or(b.err, errMalformed)
	}
	b.unread = size - headerSize
	s.describe(kind, &b)
	b.skip(b.left())
	if !b.ok() {
		return cmp.Or(b.err, errMalformed)
	}
	return nil
}
