// This file finds the transactions of a relay log that an applier may have begun and not finished.

package binlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"slices"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// Change describes the first statement of a transaction. Servers log the rows of nontransactional tables in
// transactions of their own, so that statement tells whether a rollback can undo the transaction.
type Change struct {
	GTID   string
	Tables [][2]string // schema and name; none if the change is logged as a statement
	// Nontransactional means that the source has said so. Only MariaDB does; on MySQL, the tables' engines tell.
	Nontransactional bool
	// Short means that one event holds all rows of the statement.
	Short bool
}

// RelayFile opens one file of a relay log, and calls read with it.
type RelayFile func(read func(*os.File) error) error

// RelayFiles returns the files with these names.
func RelayFiles(names []string) (files []RelayFile) {
	for _, name := range names {
		files = append(files, func(read func(*os.File) error) error {
			f, err := os.Open(name)
			if err != nil {
				return err
			}
			defer f.Close()
			return read(f)
		})
	}
	return files
}

// errEnough ends a scan early.
var errEnough = errors.New("the scan has its result")

// scan calls each for the complete events of transactions, beginning at an offset.
func (file RelayFile) scan(from int64, each func(*binlogReader, event) error) error {
	err := file(func(f *os.File) error {
		info, err := f.Stat()
		if err != nil {
			return err
		}
		r := newReader(f, info.Size())
		if err := r.checkMagic(); err != nil {
			return err
		}
		for off := int64(magicSize); off < r.size; {
			e, err := r.header(off)
			switch {
			case err != nil:
			case e.kind == replication.FORMAT_DESCRIPTION_EVENT, e.kind == replication.MARIADB_START_ENCRYPTION_EVENT:
				_, err = r.step(off)
			case off >= from && !describesLog(e.kind) && e.kind != replication.PREVIOUS_GTIDS_EVENT:
				err = each(r, e)
			}
			if err != nil {
				return err
			}
			off = e.end()
		}
		return nil
	})
	if errors.Is(err, errTorn) {
		return nil
	}
	return err
}

// endsWithXid reports whether the file ends with the commit of a transactional engine, apart from a Rotate event.
// It reads only the last bytes, and reports false for a log without checksums.
func (file RelayFile) endsWithXid() bool {
	const room = 1024 // for both events
	var tail []byte
	err := file(func(f *os.File) error {
		info, err := f.Stat()
		if err != nil {
			return err
		}
		tail = make([]byte, min(room, info.Size()))
		_, err = f.ReadAt(tail, info.Size()-int64(len(tail)))
		return err
	})
	for off := len(tail) - headerSize - checksumSize; err == nil && off >= 0; off-- {
		raw := tail[off:]
		end := len(raw) - checksumSize
		isEvent := end >= headerSize && int(binary.LittleEndian.Uint32(raw[sizeOffset:])) == len(raw) &&
			crc32.ChecksumIEEE(raw[:end]) == binary.LittleEndian.Uint32(raw[end:])
		if !isEvent {
			continue
		}
		if kind := replication.EventType(raw[4]); kind != replication.ROTATE_EVENT {
			return kind == replication.XID_EVENT
		}
		tail = tail[:off]
	}
	return false
}

func isGTID(kind replication.EventType) bool {
	return kind == replication.GTID_EVENT || kind == replication.GTID_TAGGED_LOG_EVENT || kind == replication.MARIADB_GTID_EVENT
}

// txHeader reads a GTID event of either format. The second result is nil for MySQL's.
func (r *binlogReader) txHeader(e event) (*TxHeader, *domainStart, error) {
	if e.kind == replication.MARIADB_GTID_EVENT {
		start, err := r.domainStart(e)
		return start.header(), &start, err
	}
	parsed, err := r.parse(e)
	if err != nil {
		return nil, nil, err
	}
	g, err := gtidOf(parsed)
	if err != nil {
		return nil, nil, err
	}
	return &TxHeader{UUID: uuidText(g.SID), Tag: g.Tag.String(), Number: uint64(g.GNO), Length: int64(g.TransactionLength)}, nil, nil
}

// PartlyReceived returns the change in the middle of which a relay log ends. It returns none if the part is known to
// leave nothing behind. The files are given oldest first.
func PartlyReceived(files []RelayFile) ([]Change, error) {
	if len(files) == 0 || files[len(files)-1].endsWithXid() {
		return nil, nil
	}
	var later relayEnd // a transaction can span files
	for i, file := range slices.Backward(files) {
		var end relayEnd
		if err := file.scan(0, end.add); err != nil && !errors.Is(err, errEnough) {
			return nil, err
		}
		if later.size > 0 {
			end.size += later.size
			end.last = later.last
		}
		if end.start == nil {
			later = end
			continue
		}
		if complete, err := end.complete(); complete || err != nil {
			return nil, err
		}
		return changeAt(files[i:], end.offset)
	}
	return nil, nil
}

// relayEnd follows the last transaction of a file. It copies events without decoding them, which is much faster.
type relayEnd struct {
	format      *binlogReader // knows the file's format description
	start, last []byte        // the GTID event, and the last event as from peek
	offset      int64         // of the GTID event
	size        int64         // of all events since then
}

func (end *relayEnd) add(r *binlogReader, e event) error {
	raw, err := r.peek(e)
	if err != nil {
		return err
	}
	if isGTID(e.kind) {
		end.start = append(end.start[:0], raw...)
		end.format = r
		end.offset = e.off
		end.size = 0
	}
	end.last = append(end.last[:0], raw...)
	becomesLarge := end.size < windowSize && end.size+e.size >= windowSize
	end.size += e.size
	if !becomesLarge || end.start == nil {
		return nil
	}
	tx, _, err := end.header()
	if err == nil && end.offset+tx.Length > r.size { // the gigabytes that may follow cannot complete it
		return errEnough
	}
	return err
}

func (end *relayEnd) header() (*TxHeader, *domainStart, error) {
	size := int64(len(end.start))
	r := &binlogReader{file: bytes.NewReader(end.start), size: size, parser: end.format.parser, checksums: end.format.checksums}
	return r.txHeader(event{kind: replication.EventType(end.start[4]), size: size})
}

func (end *relayEnd) complete() (bool, error) {
	tx, domain, err := end.header()
	if err != nil {
		return false, err
	}
	if domain != nil {
		return domain.endsWith(end.last, end.format.checksums), nil
	}
	return end.size >= tx.Length, nil
}

// NextChanges returns the changes of the first n transactions that are not executed, except those that are known to
// leave nothing behind if they are interrupted.
func NextChanges(files []RelayFile, executed gtid.Set, n int) (changes []Change, err error) {
	for i, file := range files {
		err = file.scan(0, func(r *binlogReader, e event) error {
			if !isGTID(e.kind) {
				return nil
			}
			tx, _, err := r.txHeader(e)
			if err != nil || executed.Has(tx.UUID, tx.Tag, tx.Number) {
				return err
			}
			found, err := changeAt(files[i:], e.off)
			changes = append(changes, found...)
			n--
			if err == nil && n == 0 {
				return errEnough
			}
			return err
		})
		if errors.Is(err, errEnough) {
			break
		}
		if err != nil {
			return changes, err
		}
	}
	return changes, nil
}

// changeAt reads the transaction at an offset of the first file, up to its first change.
func changeAt(files []RelayFile, offset int64) (found []Change, err error) {
	var change Change
	read := func(r *binlogReader, e event) error {
		switch {
		case isGTID(e.kind) && change.GTID != "":
			return errEnough
		case isGTID(e.kind):
			tx, domain, err := r.txHeader(e)
			if err != nil {
				return err
			}
			// MariaDB's applier replaces the table when it repeats CREATE TABLE ... SELECT.
			if domain != nil && domain.flags&(flagTransactional|flagStandalone|flagDDL) != 0 {
				return errEnough
			}
			change = Change{GTID: tx.String(), Nontransactional: domain != nil}
		case e.kind == replication.TABLE_MAP_EVENT:
			table, err := r.mappedTable(e)
			change.Tables = append(change.Tables, table)
			return err
		case precedesStatement(e.kind):
		case len(change.Tables) > 0, change.Nontransactional:
			change.Short = len(change.Tables) > 0 && r.endsStatement(e)
			found = []Change{change}
			return errEnough
		}
		return nil
	}
	for _, file := range files {
		err = file.scan(offset, read)
		if errors.Is(err, errEnough) {
			break
		}
		if err != nil {
			return nil, err
		}
		offset = 0
	}
	return found, nil
}

// endsStatement reports whether a rows event is small, and the last of its statement.
func (r *binlogReader) endsStatement(e event) bool {
	const flagsAt = headerSize + 6 // after the table's ID
	raw, err := r.peek(e)
	return err == nil && len(raw) > flagsAt && raw[flagsAt]&replication.RowsEventStmtEndFlag != 0
}

// mappedTable returns the schema and the name in a Table_map event, whatever the types of its columns.
func (r *binlogReader) mappedTable(e event) (table [2]string, err error) {
	raw, err := r.at(e.off, int(e.size))
	if err != nil {
		return table, err
	}
	at := headerSize + 6 + 2 // after the table's ID and the flags
	for i := range table {
		if at >= len(raw) || at+int(raw[at]) >= len(raw) {
			return table, ErrUnreadable
		}
		table[i] = string(raw[at+1:][:raw[at]])
		at += len(table[i]) + 2
	}
	return table, nil
}

// LeftOpen reports whether a binary log of a stopped server is still marked as in use, as it is after a crash.
func LeftOpen(name string) (bool, error) {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return false, err
	}
	defer f.Close()
	r := newReader(f, size)
	if err := r.checkMagic(); err != nil {
		return false, err
	}
	_, err = r.step(magicSize)
	return r.inUse, err
}
