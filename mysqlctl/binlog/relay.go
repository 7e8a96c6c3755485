package binlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// Relay describes the content of MariaDB's relay logs.
type Relay struct {
	// Received holds all complete transactions in the files.
	Received gtid.Set
	// File and Offset locate the GTID event of the first complete transaction that is not executed. File is
	// one of the names passed to ReadRelay, or "" if there is no such transaction.
	File   string
	Offset int64
	// SourceFile and SourceOffset locate the same event in the source's binary log. SourceFile is "" if the
	// relay logs do not record it.
	SourceFile   string
	SourceOffset int64
}

// ReadRelay reads MariaDB's relay logs, given oldest first. These have no GTID set at their start, and a
// transaction may continue in the next file, so it reads them all. A file may end in a partly written event or in
// zeros. The transaction that this interrupts is not complete.
func ReadRelay(files []string, executed gtid.Set) (Relay, error) {
	s := relayScan{executed: executed}
	for _, name := range files {
		if err := s.readFile(name); err != nil {
			return Relay{}, fmt.Errorf("%s: %w", filepath.Base(name), err)
		}
	}
	var err error
	s.found.Received, err = s.received.set()
	return s.found, err
}

// Received returns the complete transactions that relay logs of either format record.
func Received(files []string) (gtid.Set, error) {
	for _, name := range slices.Backward(files) {
		format, err := ReadFormat(name)
		if err != nil {
			continue // a file that was just created may be empty
		}
		if !HasDomainGTIDs(format) {
			break
		}
		relay, err := ReadRelay(files, gtid.Set{})
		return relay.Received, err
	}
	return LastSet(files)
}

// relayScan is the state that ReadRelay carries from one file to the next.
type relayScan struct {
	executed   gtid.Set
	received   gtidCollector
	found      Relay
	digests    *digester    // nil unless digests are wanted
	sourceFile string       // the source's binary log from which the events come
	open       *domainStart // the transaction whose end has not been read
	openAt     Relay        // where that transaction begins
}

func (s *relayScan) readFile(name string) error {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	r := newReader(f, size)
	if r.onlyZeros(0) {
		return nil
	}
	err = r.checkMagic()
	for off := int64(magicSize); err == nil && off < size; {
		var e event
		if e, err = r.header(off); err == nil {
			err = s.read(r, e, name)
		}
		off = e.end()
	}
	if errors.Is(err, errTorn) {
		s.open = nil
		return nil
	}
	return err
}

// read takes the next event of a file.
func (s *relayScan) read(r *binlogReader, e event, name string) error {
	switch e.kind {
	case replication.FORMAT_DESCRIPTION_EVENT, replication.MARIADB_START_ENCRYPTION_EVENT:
		_, err := r.step(e.off)
		if err != nil && r.onlyZeros(e.end()-checksumSize) {
			return errTorn
		}
		return err
	case replication.ROTATE_EVENT:
		return s.rotate(r, e)
	case replication.MARIADB_GTID_EVENT:
		return s.begin(r, e, name)
	case replication.GTID_EVENT, replication.GTID_TAGGED_LOG_EVENT, replication.PREVIOUS_GTIDS_EVENT:
		return fmt.Errorf("%w: the event at %d is not in MariaDB's format", ErrUnreadable, e.off)
	}
	if s.open == nil || describesLog(e.kind) {
		return nil
	}
	if e.end() > r.size-verifyTail {
		if _, err := r.verify(e.off, e.end()); err != nil {
			return err
		}
	}
	raw, err := r.peek(e)
	if err != nil {
		return err
	}
	last := s.open.endsWith(raw, r.checksums)
	if s.digests != nil {
		err = s.digests.add(r, s.open, e, last)
	}
	if err != nil || !last {
		return err
	}
	s.received.addThrough(s.open.id)
	if s.found.File == "" && !s.executed.Has(s.open.id.Parts()) {
		s.found = s.openAt
	}
	s.open = nil
	return nil
}

// begin opens a transaction. An earlier one that is still open was cut off, and the source sends it again.
func (s *relayScan) begin(r *binlogReader, e event, name string) error {
	start, err := r.domainStart(e)
	if err != nil {
		return err
	}
	header, err := r.at(e.off, headerSize)
	if err != nil {
		return err
	}
	s.open = &start
	s.openAt = Relay{File: name, Offset: e.off}
	if end := int64(binary.LittleEndian.Uint32(header[endOffset:])); s.sourceFile != "" && end > e.size {
		s.openAt.SourceFile = s.sourceFile
		s.openAt.SourceOffset = end - e.size
	}
	return nil
}

// rotate notes the file that a source's Rotate event names. It ignores the replica's own Rotate events.
func (s *relayScan) rotate(r *binlogReader, e event) error {
	const nameOffset = headerSize + 8
	raw, err := r.peek(e)
	if err != nil || len(raw) <= nameOffset+checksumSize ||
		binary.LittleEndian.Uint16(raw[flagsOffset:])&replication.LOG_EVENT_RELAY_LOG_F != 0 {
		return err
	}
	// The event precedes the source's format description, so only the event itself shows whether it has a checksum.
	if body := raw[:len(raw)-checksumSize]; crc32.ChecksumIEEE(body) == binary.LittleEndian.Uint32(raw[len(body):]) {
		raw = body
	}
	s.sourceFile = string(raw[nameOffset:])
	return nil
}
