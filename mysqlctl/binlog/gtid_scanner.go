package binlog

import (
	"bytes"
	"errors"
	"os"
	"slices"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// GTIDScanner lists MariaDB's GTIDs, and the recomputed statements of either flavor, in a binary log while it grows.
// It reads only the headers of other events, and nothing of a log that MySQL has encrypted. The zero value begins at the
// start of the file.
type GTIDScanner struct {
	// Recomputed holds the statements so far that may give other rows on each server that runs them.
	Recomputed []TxHeader
	// Counters holds those that do so if their table has no primary key. One moves to Recomputed if a later statement adds
	// that key. To follow them into the next log, copy them to its scanner.
	Counters []Counter
	// Emptied holds the empty transactions that a client of this MySQL server has committed, which is how one is skipped.
	Emptied []TxHeader

	offset      int64
	current     *domainStart         // nil on MySQL
	begun       event                // MySQL's last GTID event
	afterBegin  int64                // the offset after its BEGIN
	knowsFormat bool                 // the reader of this scan has read the format description
	last        map[[2]uint32]uint64 // the last number of each domain and server_id
}

// Scan calls each for the GTIDs that were added since the last call. reused is true if the number is not above that of
// the same server's previous transaction, which may be in an earlier file.
func (s *GTIDScanner) Scan(name string, each func(g gtid.DomainGTID, reused bool)) error {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	if s.offset == 0 || s.offset > size {
		*s = GTIDScanner{Counters: s.Counters, offset: magicSize, last: map[[2]uint32]uint64{}}
	}
	r := newReader(f, size)
	s.knowsFormat = false
	if magic, err := r.at(0, magicSize); err == nil && bytes.Equal(magic, encryptedMagic) {
		return nil
	}
	for s.offset < size && err == nil {
		err = s.next(r, each)
	}
	if errors.Is(err, errTorn) {
		return nil
	}
	return err
}

func (s *GTIDScanner) next(r *binlogReader, each func(gtid.DomainGTID, bool)) error {
	e, err := r.header(s.offset)
	if err != nil {
		return err
	}
	switch e.kind {
	case replication.MARIADB_START_ENCRYPTION_EVENT:
		return errEncrypted
	case replication.MARIADB_GTID_LIST_EVENT:
		if _, err := r.step(e.off); err != nil {
			return err
		}
		for _, g := range r.previous.State() {
			s.note(g)
		}
	case replication.MARIADB_GTID_EVENT:
		start, err := r.domainStart(e)
		if err != nil {
			return err
		}
		s.current = &start
		each(start.id, s.note(start.id))
	case replication.GTID_EVENT, replication.GTID_TAGGED_LOG_EVENT:
		s.begun = e
	case replication.QUERY_EVENT, replication.MARIADB_QUERY_COMPRESSED_EVENT:
		if err := s.readStatement(r, e); err != nil {
			return err
		}
	}
	s.offset = e.end()
	return nil
}

func (s *GTIDScanner) readStatement(r *binlogReader, e event) error {
	mayBeDDL := e.off == s.begun.end()
	if s.current != nil {
		mayBeDDL = s.current.flags&flagDDL != 0
	}
	mayBeEmpty := s.current == nil && e.off == s.afterBegin
	if !mayBeDDL && !mayBeEmpty {
		return nil
	}
	if !s.knowsFormat {
		if _, err := r.step(magicSize); err != nil {
			return err
		}
		s.knowsFormat = true
	}
	raw, err := r.peek(e)
	if err != nil {
		return err
	}
	var short string
	if whole := int64(len(raw)) == e.size; whole && e.kind == replication.QUERY_EVENT {
		short = shortQuery(raw, r.checksums)
	}
	switch {
	case short == "BEGIN":
		s.afterBegin = e.end()
		return nil
	case mayBeEmpty && short == "COMMIT":
		return s.noteEmpty(r)
	case !mayBeDDL:
		return nil
	}
	parsed, err := r.parse(e)
	query, ok := parsed.(*replication.QueryEvent)
	if !ok {
		return err
	}
	tx, err := s.header(r)
	if err == nil {
		s.examine(*tx, query)
	}
	return err
}

// noteEmpty records the current transaction, which is empty, unless the applier has logged it.
func (s *GTIDScanner) noteEmpty(r *binlogReader) error {
	parsed, err := r.parse(s.begun)
	if err != nil {
		return err
	}
	g, err := gtidOf(parsed)
	if err == nil && committedByClient(g) {
		s.Emptied = append(s.Emptied, TxHeader{UUID: uuidText(g.SID), Tag: g.Tag.String(), Number: uint64(g.GNO)})
	}
	return err
}

func (s *GTIDScanner) header(r *binlogReader) (*TxHeader, error) {
	if s.current != nil {
		return s.current.header(), nil
	}
	tx, _, err := r.txHeader(s.begun)
	return tx, err
}

func (s *GTIDScanner) examine(tx TxHeader, query *replication.QueryEvent) {
	statement := examineTable(string(query.Schema), query.Query)
	sameTable := func(c Counter) bool { return c.Schema == statement.schema && c.Table == statement.table }
	for _, c := range s.Counters {
		if statement.addsFirstKey && sameTable(c) {
			s.Recomputed = append(s.Recomputed, c.Tx)
		}
	}
	if statement.creates || statement.addsFirstKey {
		s.Counters = slices.DeleteFunc(s.Counters, sameTable)
	}
	if recomputes(query.Query, s.current) {
		s.Recomputed = append(s.Recomputed, tx)
	} else if statement.modifiesCounter {
		s.Counters = append(s.Counters, Counter{Tx: tx, Schema: statement.schema, Table: statement.table})
	}
}

func (s *GTIDScanner) note(g gtid.DomainGTID) (reused bool) {
	key := [2]uint32{g.Domain, g.ServerID}
	reused = g.Number <= s.last[key]
	s.last[key] = g.Number
	return reused
}
