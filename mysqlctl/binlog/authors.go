// This file finds out which connection wrote each transaction.

package binlog

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// threadEnd is the end of the connection ID in a Query event.
const threadEnd = headerSize + 4

// Authors lists complete transactions by the ID that their connection had on the server where they originated.
type Authors struct {
	// Known holds all transactions in ByConnection.
	Known gtid.Set
	// ByConnection repeats a transaction that was received twice.
	ByConnection map[uint32][]Authored
}

// Authored is one transaction of a connection.
type Authored struct {
	TxHeader
	// Atomic is true if it ends in an Xid event, as the changes of InnoDB rows do.
	Atomic bool
}

// ReadAuthors reads the transactions that begin in the last tail bytes of binary or relay logs, given oldest first. It
// omits those whose connection is not recorded: all before MariaDB 11.5, and those that a MySQL replica has logged
// again. It skips the rest of a file that is damaged, so the result is valid even with an error.
func ReadAuthors(files []*io.SectionReader, tail int64) (Authors, error) {
	s := authorScan{found: map[uint32][]Authored{}}
	skip := -tail
	for _, f := range files {
		skip += f.Size()
	}
	var failed error
	for _, f := range files {
		if skip < f.Size() {
			if err := s.readFile(newReader(f, f.Size()), skip); err != nil {
				s.open = nil
				if !errors.Is(err, errTorn) {
					failed = err
				}
			}
		}
		skip -= f.Size()
	}
	known, err := s.known.set()
	return Authors{known, s.found}, errors.Join(failed, err)
}

// authorScan is the state of ReadAuthors. In relay logs, a transaction may continue in the next file.
type authorScan struct {
	known gtidCollector
	found map[uint32][]Authored
	open  *openTransaction
}

// openTransaction is a transaction whose end has not been read.
type openTransaction struct {
	Authored
	connection uint32
	left       int64 // the bytes still to come, if domain is nil
	domain     *domainStart
}

func (s *authorScan) readFile(r *binlogReader, from int64) error {
	err := r.checkMagic()
	for off := int64(magicSize); err == nil && off < r.size; {
		var e event
		switch e, err = r.header(off); {
		case err != nil:
		case e.kind == replication.FORMAT_DESCRIPTION_EVENT, e.kind == replication.MARIADB_START_ENCRYPTION_EVENT:
			_, err = r.step(off)
		case off < from, describesLog(e.kind), e.kind == replication.PREVIOUS_GTIDS_EVENT:
		case e.kind == replication.GTID_EVENT, e.kind == replication.GTID_TAGGED_LOG_EVENT:
			s.open, err = r.openUUID(e)
		case e.kind == replication.MARIADB_GTID_EVENT:
			s.open, err = r.openDomain(e)
		case s.open != nil:
			err = s.add(r, e)
		}
		off = e.end()
	}
	return err
}

// openUUID reads MySQL's GTID event. It returns nil if the event was written by a replica.
func (r *binlogReader) openUUID(e event) (*openTransaction, error) {
	parsed, err := r.parse(e)
	if err != nil {
		return nil, err
	}
	g, err := gtidOf(parsed)
	if err != nil || g.OriginalCommitTimestamp != g.ImmediateCommitTimestamp {
		return nil, err
	}
	header := TxHeader{UUID: uuidText(g.SID), Tag: g.Tag.String(), Number: uint64(g.GNO)}
	return &openTransaction{Authored: Authored{TxHeader: header}, left: int64(g.TransactionLength) - e.size}, nil
}

// openDomain reads MariaDB's GTID event.
func (r *binlogReader) openDomain(e event) (*openTransaction, error) {
	start, err := r.domainStart(e)
	if err != nil {
		return nil, err
	}
	raw, err := r.peek(e)
	if err != nil {
		return nil, err
	}
	if r.checksums {
		raw = raw[:len(raw)-checksumSize]
	}
	return &openTransaction{Authored: Authored{TxHeader: *start.header()}, connection: start.connection(raw), domain: &start}, nil
}

// connection returns the connection ID in the GTID event raw, which has no checksum, or 0 if it has none.
func (d domainStart) connection(raw []byte) uint32 {
	const extraEngines, extraAlter, extraThread = 1, 4 | 8, 16
	const xidHead = 4 + 1 + 1 // the format, and the lengths of both parts
	at := headerSize + domainGTIDSize
	if d.flags&flagGroupCommit != 0 {
		at += 8
	}
	if d.flags&flagXA != 0 {
		at += xidHead
		if at <= len(raw) {
			at += int(raw[at-2]) + int(raw[at-1])
		}
	}
	if at >= len(raw) {
		return 0
	}
	extra := raw[at]
	at++
	if extra&extraEngines != 0 {
		at++
	}
	if extra&extraAlter != 0 {
		at += 8
	}
	if extra&extraThread == 0 || at+4 > len(raw) {
		return 0
	}
	return binary.LittleEndian.Uint32(raw[at:])
}

// add takes the next event of the open transaction.
func (s *authorScan) add(r *binlogReader, e event) error {
	if _, err := r.verify(e.off, e.end()); err != nil {
		return err
	}
	raw, err := r.at(e.off, int(min(e.size, maxCommitSize)))
	if err != nil {
		return err
	}
	t := s.open
	if e.kind != replication.TRANSACTION_PAYLOAD_EVENT {
		t.see(raw)
	} else if err := r.eachCompressed(e, t.see); err != nil {
		return err
	}
	t.left -= e.size
	ends := t.left == 0
	if t.domain != nil {
		ends = t.domain.endsWith(raw, r.checksums)
	}
	if !ends {
		return nil
	}
	s.open = nil
	if t.connection != 0 {
		s.known.addText(t.UUID, t.Tag, t.Number, t.Number)
		s.found[t.connection] = append(s.found[t.connection], t.Authored)
	}
	return nil
}

// see takes the first bytes of an event.
func (t *openTransaction) see(start []byte) {
	kind := replication.EventType(start[4])
	// A MariaDB replica adds an Xid event to any transaction, because it updates its position in InnoDB.
	t.Atomic = kind == replication.XID_EVENT && (t.domain == nil || t.domain.flags&flagTransactional != 0)
	if kind == replication.QUERY_EVENT && t.domain == nil && t.connection == 0 && len(start) >= threadEnd {
		t.connection = binary.LittleEndian.Uint32(start[headerSize:])
	}
}
