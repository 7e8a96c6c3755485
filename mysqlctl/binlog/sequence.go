// This file reads a binary log from start to end, without seeking.

package binlog

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

const (
	// maxSmallEvent limits GTID events and the events between transactions.
	maxSmallEvent = 4 << 10
	// maxPreviousGTIDs limits the size of a Previous_gtids or Gtid_list event.
	maxPreviousGTIDs = 64 << 20
)

var (
	// ErrIncomplete means that a log ends within a transaction, as it does while it is written or after a crash.
	ErrIncomplete = errors.New("the log ends within a transaction")
	// ErrServerEncrypted means that a log was written with binlog_encryption or encrypt_binlog, so that only its server can read it.
	ErrServerEncrypted = errors.New("the log is encrypted by mysqld (binlog_encryption)")
)

// Sequence divides a binary log into events, which a [Decoder] classifies and verifies.
// Its memory use does not depend on the size of an event.
type Sequence struct {
	// Head is complete once the first transaction has begun.
	Head Head

	in      *bufio.Reader
	events  *Decoder
	opening []byte // the log up to its Previous_gtids event
	begun   *TxHeader
	seen    gtidCollector

	event  event // the current event
	left   int64 // its bytes after piece
	piece  Event
	wanted bool // the event does not merely mark the start or end of a file
	err    error
}

// NewSequence returns a Sequence for a log that begins with the magic number.
func NewSequence(in io.Reader) *Sequence {
	return &Sequence{in: bufio.NewReaderSize(in, pieceSize), events: NewDecoder()}
}

// ReadCopy reads a binary log from a stream, and passes on its events as a [Decoder] does those of a source.
// It fails if the stream ends inside a transaction.
func ReadCopy(r io.Reader, each func(Event) error) error {
	s := NewSequence(r)
	return s.Each(func(Event, int64) error {
		for {
			if err := each(s.piece); err != nil || !s.nextPiece() {
				return err
			}
		}
	}, func(int64) {})
}

// Seen returns the GTIDs of the complete transactions read so far.
func (s *Sequence) Seen() (gtid.Set, error) { return s.seen.set() }

// Each calls visit with the first piece of each event, and the size of its body without header and checksum. visit can
// get the other pieces from More. Each calls end with the size of each complete transaction whose checksums are right.
func (s *Sequence) Each(visit func(first Event, body int64) error, end func(size int64)) error {
	if err := s.readMagic(); err != nil {
		return err
	}
	for {
		if _, err := s.in.Peek(1); errors.Is(err, io.EOF) && !s.events.current.open {
			return nil
		} else if err != nil {
			return incomplete(err)
		}
		s.err = s.readHeader()
		if s.nextPiece() && s.wanted {
			if err := visit(s.piece, s.event.size-s.overhead()); err != nil && s.err == nil {
				return err
			}
		}
		for s.nextPiece() {
		}
		if s.err != nil {
			return s.Locate(s.err)
		}
		if s.piece.Ends {
			s.seen.addEnded(s.begun, &s.events.current)
			end(s.events.current.size)
		}
	}
}

// Locate adds the position of the current event to err.
func (s *Sequence) Locate(err error) error {
	return fmt.Errorf("event at offset %d: %w", s.event.off, err)
}

// More returns the next piece of the current event, which is valid until the next call. Each reports why that failed.
func (s *Sequence) More() ([]byte, error) {
	if !s.nextPiece() {
		return nil, io.ErrUnexpectedEOF
	}
	return s.piece.Raw, nil
}

func incomplete(err error) error {
	if errors.Is(err, io.EOF) {
		return ErrIncomplete
	}
	return err
}

func (s *Sequence) readMagic() error {
	magic, err := s.in.Peek(magicSize)
	switch {
	case err != nil:
		return incomplete(err)
	case bytes.Equal(magic, encryptedMagic):
		return ErrServerEncrypted
	case !bytes.Equal(magic, replication.BinLogFileHeader):
		return fmt.Errorf("%w: it begins with % x", ErrUnreadable, magic)
	}
	s.opening = bytes.Clone(magic)
	s.event.size = magicSize
	_, err = s.in.Discard(magicSize)
	return err
}

// overhead returns the size of an event with an empty body.
func (s *Sequence) overhead() int64 { return int64(Builder{Checksums: s.events.checksums}.size(nil)) }

// readHeader begins the next event.
func (s *Sequence) readHeader() error {
	s.event.off = s.event.end()
	header, err := s.in.Peek(headerSize)
	if err != nil {
		return incomplete(err)
	}
	kind, size := replication.EventType(header[4]), int64(binary.LittleEndian.Uint32(header[sizeOffset:]))
	s.event.kind = kind
	s.event.size = size
	s.left = size
	switch {
	case size == 0 && s.onlyZeros():
		return ErrIncomplete
	case size < s.overhead(), size > s.sizeLimit():
		return fmt.Errorf("%w: invalid event size of %d bytes", ErrUnreadable, size)
	case kind == replication.ANONYMOUS_GTID_EVENT:
		return errors.New("the transaction has no GTID: the log was written with gtid_mode=OFF")
	case kind == replication.FORMAT_DESCRIPTION_EVENT:
		header[flagsOffset] &^= inUse // mysqld sets the flag without updating the checksum
	}
	return nil
}

// sizeLimit returns the largest valid size of the current event. It distinguishes a damaged size from a torn end.
func (s *Sequence) sizeLimit() int64 {
	switch x := &s.events.current; {
	case x.open && x.domain != nil:
		return math.MaxUint32
	case x.open:
		return x.length - x.size
	case s.listsEarlier():
		return maxPreviousGTIDs
	}
	return maxSmallEvent
}

// listsEarlier reports whether the current event holds the GTIDs of the earlier logs.
func (s *Sequence) listsEarlier() bool {
	return s.event.kind == replication.PREVIOUS_GTIDS_EVENT || s.event.kind == replication.MARIADB_GTID_LIST_EVENT
}

// onlyZeros reports whether only zeros follow the current header, as after a crash of the host. It reads them.
func (s *Sequence) onlyZeros() bool {
	for _, _ = s.in.Discard(headerSize); ; {
		if c, err := s.in.ReadByte(); err != nil || c != 0 {
			return errors.Is(err, io.EOF)
		}
	}
}

// nextPiece reads the next piece of the current event. It returns false at the end of the event, and after an error.
func (s *Sequence) nextPiece() bool {
	if s.err != nil || s.left == 0 {
		return false
	}
	raw, err := s.in.Peek(int(min(s.left, pieceSize)))
	s.err = incomplete(err)
	if err == nil {
		_, _ = s.in.Discard(len(raw)) // the bytes stay valid until the next Peek
		s.err = s.decode(Piece{Raw: raw, First: s.left == s.event.size, Last: s.left <= pieceSize})
		s.left -= int64(len(raw))
	}
	return s.err == nil
}

func (s *Sequence) decode(p Piece) (err error) {
	defer func() { // go-mysql panics on invalid lengths
		if recover() != nil {
			err = fmt.Errorf("%w: malformed event", ErrUnreadable)
		}
	}()
	inside := s.events.current.open
	s.piece, s.wanted, err = s.events.Read(p)
	if err == nil && s.events.checksums && (!s.wanted || s.piece.Idle) {
		err = s.events.check(p) // the Decoder skips these events, because a source makes up some of them
	}
	switch b := s.piece.Begins; {
	case err != nil:
	case inside && (b != nil || s.piece.Format || s.listsEarlier()):
		return fmt.Errorf("%w: transaction %s is incomplete", ErrUnreadable, s.begun)
	case s.event.kind == replication.MARIADB_START_ENCRYPTION_EVENT:
		return ErrServerEncrypted
	case b != nil && !s.events.current.open:
		return errors.New("the transaction has no length: the log was written before MySQL 8.0")
	case b != nil:
		s.begun = b
		if s.Head.First.IsZero() {
			s.Head.First = b.At
		}
	case s.opening != nil && (s.piece.Format || s.listsEarlier()):
		s.opening = append(s.opening, p.Raw...)
		if s.listsEarlier() && p.Last {
			s.Head, err = ReadHead(bytes.NewReader(s.opening), false)
			s.opening = nil
		}
	}
	return err
}
