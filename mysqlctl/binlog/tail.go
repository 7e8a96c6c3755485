// This file decides whether the last transactions of a binary log can be cut off and rolled back.

package binlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/internal/sqllex"
	"ha/mysqlctl/gtid"
)

// maxGTIDEventSize is an upper bound on the size of a GTID event. A header that claims more is corrupt.
const maxGTIDEventSize = 4096

func createsDatabase(statement []byte) bool {
	l := sqllex.New(statement, sqllex.Mode{})
	return l.Accept("CREATE") && l.Accept("DATABASE", "SCHEMA")
}

// Tail describes the transactions that are to be cut off the end of a binary log file.
type Tail struct {
	Begun        bool
	Lacking      gtid.Set
	Transactions int
	Torn         bool
	Head         int64    // the offset at which the Previous_gtids event ends
	Offset, Size int64    // the start of the tail, and the size of the file
	Refused      error    // why truncating the tail is unsafe, or nil if it is safe
	Databases    []string // the databases that the transactions in the tail create
}

// ReadTail finds the transactions in a binary log that are not in the set keep. If they cannot be cut off
// safely, the reason is in Tail.Refused. An error means that the file cannot be read.
func ReadTail(ctx context.Context, name string, keep gtid.Set, inMemory func(schema, table string) bool) (Tail, error) {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return Tail{}, err
	}
	defer f.Close()
	return findTail(ctx, f, size, keep, inMemory)
}

func findTail(ctx context.Context, file io.ReaderAt, size int64, keep gtid.Set, inMemory func(schema, table string) bool) (Tail, error) {
	r := newReader(file, size)
	t := Tail{Size: size}
	var lacking gtidCollector
	r.each = func(trx transaction) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if keep.Has(uuidText(trx.sid), trx.tag, trx.number) {
			if t.Transactions > 0 && t.Refused == nil {
				t.Refused = fmt.Errorf("transaction %s:%d must be kept, but comes after the transactions to be removed", uuidText(trx.sid), trx.number)
			}
			return nil
		}
		why, err := r.rollbackObstacle(trx, inMemory)
		if err != nil {
			return err
		}
		if why != "" && t.Refused == nil {
			t.Refused = fmt.Errorf("%s:%d %s", uuidText(trx.sid), trx.number, why)
		}
		if t.Transactions == 0 {
			t.Offset = trx.off
		}
		t.Transactions++
		lacking.add(trx.sid, trx.tag, trx.number, trx.number)
		return nil
	}
	if err := r.walk(); err != nil || !r.begun {
		return Tail{}, err
	}
	if r.torn > 0 && !r.tornAtEnd() {
		return Tail{}, fmt.Errorf("%w: the bytes at offset %d are not a transaction", ErrUnreadable, r.torn)
	}
	var err error
	t.Lacking, err = lacking.set()
	if err != nil {
		return Tail{}, err
	}
	t.Begun = true
	t.Head = r.head
	t.Torn = r.torn > 0
	t.Databases = r.databases
	earlier := r.previous.Minus(keep)
	t.Lacking = t.Lacking.Union(earlier)
	switch {
	case !r.inUse:
		t.Refused = errors.New("mysqld has closed the binary log file, or recovered it at startup, so all its transactions are committed")
	case r.closed:
		t.Refused = errors.New("the binary log file ends in a rotation or a shutdown, so all its transactions are committed")
	case !earlier.IsEmpty():
		t.Refused = errors.New("some of the transactions to be removed are in earlier logs, so they are committed")
	case r.stray.size > 0:
		t.Refused = fmt.Errorf("a %s at offset %d is outside any transaction", r.stray.kind, r.stray.off)
	}
	return t, nil
}

// tornAtEnd reports whether the incomplete bytes at the end of the file look like the start of a transaction.
func (r *binlogReader) tornAtEnd() bool {
	if r.size-r.torn < headerSize {
		return true
	}
	e, err := r.header(r.torn)
	if err != nil && !errors.Is(err, errTorn) {
		return false
	}
	if e.size == 0 {
		return true // r.header has already checked that the rest of the file is zeros
	}
	switch e.kind {
	case replication.GTID_EVENT, replication.GTID_TAGGED_LOG_EVENT, replication.MARIADB_GTID_EVENT, replication.MARIADB_BINLOG_CHECKPOINT_EVENT:
		return e.size <= maxGTIDEventSize
	}
	return false
}

// rollbackObstacle returns why crash recovery would not roll back a transaction that is cut off the
// binary log. It returns "" if the transaction is safe to cut off.
func (r *binlogReader) rollbackObstacle(trx transaction, inMemory func(schema, table string) bool) (string, error) {
	last, err := r.verify(trx.off, trx.end)
	if err != nil {
		return "", err
	}
	switch last.kind {
	case replication.XID_EVENT, replication.XA_PREPARE_LOG_EVENT:
		return "", nil
	case replication.QUERY_EVENT:
		parsed, err := r.parse(last)
		if err != nil {
			return "", err
		}
		q, ok := parsed.(*replication.QueryEvent)
		switch {
		case !ok:
			return "", fmt.Errorf("%w: %T at %d", ErrUnreadable, parsed, last.off)
		case hasXID(q.StatusVars) && createsDatabase(q.Query):
			r.databases = append(r.databases, string(q.Schema))
			return "", nil
		case hasXID(q.StatusVars), strings.HasPrefix(string(q.Query), "XA COMMIT"), strings.HasPrefix(string(q.Query), "XA ROLLBACK"):
			return "", nil
		case changesNoRow(string(q.Query)):
			return "", nil
		}
		if memory, err := r.changesMemory(trx, inMemory); memory || err != nil {
			return "", err
		}
		return fmt.Sprintf("ends in %.10q without an XID, so crash recovery would not roll it back", q.Query), nil
	case replication.TRANSACTION_PAYLOAD_EVENT:
		var kind replication.EventType
		err := r.eachCompressed(last, func(start []byte) { kind = replication.EventType(start[4]) })
		if err != nil {
			return "", fmt.Errorf("%w: event at %d: %w", ErrUnreadable, last.off, err)
		}
		if kind != replication.XID_EVENT && kind != replication.XA_PREPARE_LOG_EVENT {
			return fmt.Sprintf("ends in a compressed %s", kind), nil
		}
		return "", nil
	}
	return fmt.Sprintf("ends in a %s", last.kind), nil
}

// hasXID reports whether the status variables of a Query event include an XID, which is how mysqld marks
// atomic DDL. It returns false if a variable that it does not know comes before the XID.
func hasXID(vars []byte) bool {
	const flags2, sqlMode, catalog, autoIncrement, charset, timeZone, catalogNZ, lcTime, charsetDB, tableMap, dataWritten, invoker, dbNames, micros = 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13
	const explicitTimestamp, ddlXID, defaultCollation, requireKey, tableEncryption = 16, 17, 18, 19, 20
	size := map[byte]int{flags2: 4, sqlMode: 8, autoIncrement: 4, charset: 6, lcTime: 2, charsetDB: 2, tableMap: 8, dataWritten: 4, micros: 3,
		explicitTimestamp: 1, defaultCollation: 2, requireKey: 1, tableEncryption: 1}
	skip := func(n int) bool {
		if n > len(vars) {
			return false
		}
		vars = vars[n:]
		return true
	}
	text := func(end int) bool { return len(vars) > 0 && skip(1+int(vars[0])+end) }
	for len(vars) > 0 {
		code := vars[0]
		vars = vars[1:]
		var ok bool
		switch code {
		case ddlXID:
			return len(vars) >= 8
		case catalog:
			ok = text(1)
		case timeZone, catalogNZ:
			ok = text(0)
		case invoker:
			ok = text(0) // the user name; the host name follows
			ok = ok && text(0)
		case dbNames:
			if len(vars) == 0 {
				return false
			}
			n := int(vars[0])
			ok = skip(1)
			for ; ok && n < 254 && n > 0; n-- { // a count of 254 means that there are too many databases to list
				ok = skip(bytes.IndexByte(vars, 0) + 1)
			}
		default:
			n, known := size[code]
			ok = known && skip(n)
		}
		if !ok {
			return false
		}
	}
	return false
}

// changesMemory reports whether a transaction changes only rows of MEMORY tables. Such changes are lost when
// the server stops, so they need no rollback.
func (r *binlogReader) changesMemory(trx transaction, inMemory func(schema, table string) bool) (bool, error) {
	tables := 0
	for off := trx.off; off < trx.end; {
		e, err := r.header(off)
		if err != nil {
			return false, err
		}
		off = e.end()
		switch e.kind {
		case replication.TABLE_MAP_EVENT:
			parsed, err := r.parse(e)
			if err != nil {
				return false, err
			}
			m, ok := parsed.(*replication.TableMapEvent)
			if !ok || !inMemory(string(m.Schema), string(m.Table)) {
				return false, nil
			}
			tables++
		case replication.QUERY_EVENT:
			if query, err := r.query(e); query != "BEGIN" && query != "COMMIT" {
				return false, err
			}
		}
	}
	return tables > 0, nil
}
