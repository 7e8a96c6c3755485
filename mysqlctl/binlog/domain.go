// This file reads MariaDB's GTID, Gtid_list and Start_encryption events.

package binlog

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// This file reads the events that only MariaDB writes. Its GTID event has no transaction length, so the end of a
// transaction is found from the events that follow. A Gtid_list event takes the place of Previous_gtids.

// Flags of MariaDB's GTID event.
const (
	flagStandalone    = 1  // one statement, without a commit event
	flagGroupCommit   = 2  // a commit ID follows the flags
	flagTransactional = 4  // all changes can be rolled back
	flagDDL           = 32 // the transaction includes DDL
	flagXA            = 64 | 128
)

const (
	domainGTIDSize = 8 + 4 + 1 // number, domain and flags at the start of a GTID event's body
	listEntrySize  = 4 + 4 + 8 // domain, server_id and number in a Gtid_list event
	// maxCommitSize is an upper bound on the size of a Query event that holds COMMIT or ROLLBACK.
	maxCommitSize = 8 << 10
)

// errEncrypted means that a log was written with MariaDB's encrypt_binlog.
var errEncrypted = fmt.Errorf("%w: the file is encrypted", ErrUnreadable)

// errAbandoned means that another transaction begins before the current one ends, which a relay log allows.
var errAbandoned = errors.New("the transaction was not received completely")

// domainStart is the content of MariaDB's GTID event.
type domainStart struct {
	id       gtid.DomainGTID
	flags    byte
	at       time.Time // in whole seconds
	twoPhase bool      // the first part of an ALTER TABLE with binlog_alter_two_phase
	commitID uint64    // shared by the transactions of a commit group; 0 for a transaction that was logged alone
}

// parseDomainStart decodes MariaDB's GTID event, given with its header.
func parseDomainStart(raw []byte) (domainStart, error) {
	if len(raw) < headerSize+domainGTIDSize {
		return domainStart{}, fmt.Errorf("%w: a GTID event of %d bytes is too short", ErrUnreadable, len(raw))
	}
	body := raw[headerSize:]
	d := domainStart{
		id: gtid.DomainGTID{
			Domain:   binary.LittleEndian.Uint32(body[8:]),
			ServerID: binary.LittleEndian.Uint32(raw[serverIDOffset:]),
			Number:   binary.LittleEndian.Uint64(body),
		},
		flags: body[12],
		at:    time.Unix(int64(binary.LittleEndian.Uint32(raw)), 0),
	}
	extraAt := domainGTIDSize // of more flags, which padding makes zero if there are none
	if d.flags&flagGroupCommit != 0 && len(body) >= domainGTIDSize+8 {
		d.commitID = binary.LittleEndian.Uint64(body[domainGTIDSize:])
		extraAt += 8
	}
	const flagStartAlter = 2
	hasExtra := d.flags&flagDDL != 0 && d.flags&flagXA == 0 && len(body) > extraAt+checksumSize
	d.twoPhase = hasExtra && body[extraAt]&flagStartAlter != 0
	return d, nil
}

// recomputes reports whether a statement may give other rows on each server. d began its transaction, or is nil on MySQL.
// MariaDB's applier runs a two-phase ALTER TABLE with the time zone and the clock of another statement.
func recomputes(statement []byte, d *domainStart) bool {
	return d != nil && d.twoPhase || RecomputesRows(statement, d != nil)
}

func (d domainStart) header() *TxHeader {
	uuid, tag, number := d.id.Parts()
	return &TxHeader{UUID: uuid, Tag: tag, Number: number, At: d.at}
}

// endsWith reports whether an event is the last of the transaction. raw is the whole event or, if the event
// is larger than maxCommitSize, at least its header.
func (d domainStart) endsWith(raw []byte, checksums bool) bool {
	kind := replication.EventType(raw[4])
	if d.flags&flagStandalone != 0 {
		return !precedesStatement(kind) && !describesLog(kind)
	}
	switch kind {
	case replication.XID_EVENT, replication.XA_PREPARE_LOG_EVENT:
		return true
	case replication.QUERY_EVENT: // statements this short are never compressed
		query := shortQuery(raw, checksums)
		return query == "COMMIT" || query == "ROLLBACK"
	}
	return false
}

// precedesStatement reports whether events of this type only provide context for the next statement.
func precedesStatement(kind replication.EventType) bool {
	switch kind {
	case replication.INTVAR_EVENT, replication.RAND_EVENT, replication.USER_VAR_EVENT, replication.TABLE_MAP_EVENT,
		replication.MARIADB_ANNOTATE_ROWS_EVENT:
		return true
	}
	return false
}

// describesLog reports whether events of this type belong to no transaction. In a relay log they can
// appear between the events of a transaction, after a rotation or a reconnect.
func describesLog(kind replication.EventType) bool {
	switch kind {
	case replication.FORMAT_DESCRIPTION_EVENT, replication.ROTATE_EVENT, replication.STOP_EVENT, replication.HEARTBEAT_EVENT,
		replication.MARIADB_GTID_LIST_EVENT, replication.MARIADB_BINLOG_CHECKPOINT_EVENT, replication.MARIADB_START_ENCRYPTION_EVENT:
		return true
	}
	return false
}

// shortQuery returns the statement of a Query event, or "" if raw is not the whole event or is malformed.
func shortQuery(raw []byte, checksums bool) string {
	const schemaLength, varsLength, fixed = headerSize + 8, headerSize + 11, headerSize + 13
	if len(raw) < fixed || len(raw) > maxCommitSize || len(raw) != int(binary.LittleEndian.Uint32(raw[sizeOffset:])) {
		return ""
	}
	start, end := fixed+int(binary.LittleEndian.Uint16(raw[varsLength:]))+int(raw[schemaLength])+1, len(raw)
	if checksums {
		end -= checksumSize
	}
	if start > end {
		return ""
	}
	return string(raw[start:end])
}

// startsEncryption reports whether an event, given by its header, announces that the following events are encrypted.
// A source marks the event as ignorable when it sends the decrypted events to a replica.
func startsEncryption(header []byte) bool {
	return replication.EventType(header[4]) == replication.MARIADB_START_ENCRYPTION_EVENT &&
		binary.LittleEndian.Uint16(header[flagsOffset:])&replication.LOG_EVENT_IGNORABLE_F == 0
}

// HasDomainGTIDs reports whether a Format_description event begins a log in MariaDB's format. The event has
// one byte for each event type of the format, and only that format has as many types.
func HasDomainGTIDs(format []byte) bool {
	const fixed = headerSize + 2 + 50 + 4 + 1
	return len(format) >= fixed+int(replication.MARIADB_GTID_LIST_EVENT)
}

// peek returns an event for [domainStart.endsWith]: all of it if it is small, and otherwise its header.
func (r *binlogReader) peek(e event) ([]byte, error) {
	if e.size > maxCommitSize {
		return r.at(e.off, headerSize)
	}
	return r.at(e.off, int(e.size))
}

// domainStart reads MariaDB's GTID event e.
func (r *binlogReader) domainStart(e event) (domainStart, error) {
	if _, err := r.verify(e.off, e.end()); err != nil {
		return domainStart{}, err
	}
	raw, err := r.peek(e)
	if err != nil {
		return domainStart{}, err
	}
	return parseDomainStart(raw)
}

// domainTransaction finds the extent of the transaction that begins with MariaDB's GTID event e. With
// errAbandoned, the end of the transaction is the start of the next one.
func (r *binlogReader) domainTransaction(e event) (transaction, error) {
	start, err := r.domainStart(e)
	if err != nil {
		return transaction{}, err
	}
	uuid, tag, number := start.id.Parts()
	sid, _ := hex.DecodeString(strings.ReplaceAll(uuid, "-", "")) // Parts returns a valid UUID
	t := transaction{sid: sid, tag: tag, number: number, off: e.off, end: e.end(), at: start.at, domain: &start}
	for {
		if e, err = r.header(t.end); err != nil {
			return t, err
		}
		if e.kind == replication.MARIADB_GTID_EVENT {
			return t, errAbandoned
		}
		raw, err := r.peek(e)
		t.end = e.end()
		if err != nil || start.endsWith(raw, r.checksums) {
			return t, err
		}
	}
}

// readCheckpoint reads a Binlog_checkpoint event.
func (r *binlogReader) readCheckpoint(e event) error {
	raw, err := r.peek(e)
	if err != nil {
		return err
	}
	r.marker = e.end()
	r.checkpoint = ""
	if body := raw[headerSize:]; len(body) >= 4 && int64(binary.LittleEndian.Uint32(body)) <= int64(len(body)-4) {
		r.checkpoint = string(body[4:][:binary.LittleEndian.Uint32(body)])
	}
	return nil
}

// addList decodes the body of a Gtid_list event.
func (c *gtidCollector) addList(body []byte) error {
	const countBits = 1<<28 - 1 // the other bits are flags
	if len(body) < 4 || int(binary.LittleEndian.Uint32(body)&countBits) > (len(body)-4)/listEntrySize {
		return fmt.Errorf("%w: Gtid_list event is malformed", ErrUnreadable)
	}
	for i := range int(binary.LittleEndian.Uint32(body) & countBits) {
		entry := body[4+i*listEntrySize:]
		c.addThrough(gtid.DomainGTID{
			Domain:   binary.LittleEndian.Uint32(entry),
			ServerID: binary.LittleEndian.Uint32(entry[4:]),
			Number:   binary.LittleEndian.Uint64(entry[8:]),
		})
	}
	return nil
}

// addThrough adds a GTID and all earlier numbers of its server.
func (c *gtidCollector) addThrough(g gtid.DomainGTID) {
	if uuid, tag, number := g.Parts(); number > 0 {
		c.addText(uuid, tag, 1, number)
	}
}

// listBody encodes a set as the body of a Gtid_list event.
func listBody(set gtid.Set) []byte {
	state := set.State()
	body := binary.LittleEndian.AppendUint32(nil, uint32(len(state)))
	for _, g := range state {
		body = binary.LittleEndian.AppendUint32(body, g.Domain)
		body = binary.LittleEndian.AppendUint32(body, g.ServerID)
		body = binary.LittleEndian.AppendUint64(body, g.Number)
	}
	if len(state) == 0 {
		body = append(body, 0, 0) // MariaDB pads an empty list
	}
	return body
}

// isDomainStart reports whether raw begins with the header of MariaDB's GTID event.
func isDomainStart(raw []byte) bool {
	return len(raw) >= headerSize && replication.EventType(raw[4]) == replication.MARIADB_GTID_EVENT
}
