// This file decides whether MariaDB's crash recovery would roll back the last transactions of its logs.

package binlog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/internal/sqllex"
	"ha/mysqlctl/gtid"
)

// unfinishedGroups is how many commit groups at the end of a crashed server's log may not have finished: one
// waits for its acknowledgement, the next is logged behind it, and the one before has only just been released.
const unfinishedGroups = 3

// recoverableDDL reports whether MariaDB completes a statement after a crash, or it takes effect before it is logged.
func recoverableDDL(statement string) bool {
	l := sqllex.New([]byte(statement), sqllex.Mode{})
	if !l.Accept("CREATE", "ALTER", "DROP", "RENAME") {
		return l.Accept("TRUNCATE", "OPTIMIZE") && !l.SawConditional
	}
	object := l.Next()
	for object.Is("OR", "REPLACE", "UNIQUE", "FULLTEXT", "SPATIAL", "TEMPORARY", "ONLINE", "IGNORE") {
		object = l.Next()
	}
	return object.Is("TABLE", "TABLES", "DATABASE", "SCHEMA", "INDEX", "SEQUENCE", "VIEW") && !l.SawConditional
}

// Rollback describes what MariaDB's crash recovery must undo, so that a server has only the transactions to keep.
// The recovery rolls back the transactions at the end of the log that are only prepared, and truncates the log.
type Rollback struct {
	Lacking      gtid.Set // the transactions that are not to be kept
	Transactions int
	Torn         bool
	Parts        []Part // the bytes of those transactions, in order
	Head         int64  // the offset at which the Gtid_list event ends, in the file of the first part
	Refused      error  // why the recovery would not undo them, or nil if it would
	// SpansFiles is true if the recovery may remove whole files, in which case it is not atomic.
	SpansFiles bool
	// Unfinished holds transactions to be kept whose changes may be missing after any recovery, although their
	// GTIDs are there. They are among the last before the crash, and change accounts, MyISAM or Aria tables, or XA state.
	Unfinished gtid.Set
}

// Part is a range of bytes in a file.
type Part struct {
	File         string
	Offset, Size int64
}

// logEnd is what one file contributes to a Rollback.
type logEnd struct {
	*binlogReader
	name     string
	lacking  gtidCollector
	count    int
	offset   int64 // of the first transaction that is not to be kept
	kept     bool  // the file has a transaction to be kept
	refused  error
	groups   [][]transaction // the last commit groups
	commitID uint64          // of the last group
	doubted  []gtid.Set      // for each of the groups, the kept transactions that may be unfinished
}

// ReadRollback examines MariaDB's binary logs, given oldest first, for the transactions that are not in keep.
// An error means that a file cannot be read.
func ReadRollback(ctx context.Context, files []string, keep gtid.Set, inMemory func(schema, table string) bool) (Rollback, error) {
	var all Rollback
	var last *logEnd
	var before gtid.Set // the GTIDs that precede the files read so far
	groups, keptLater := 0, false
	for i, name := range slices.Backward(files) {
		e, err := readLogEnd(ctx, name, keep, inMemory)
		switch {
		case err != nil && last != nil && keep.Contains(before):
			return all, ctx.Err() // this file holds nothing to be removed, and may have been deleted by hand
		case err != nil:
			return Rollback{}, fmt.Errorf("%s: %w", filepath.Base(name), err)
		case !e.begun && last == nil:
			all.Refused = errors.New("the crash interrupted a rotation of the binary log")
			continue
		case last == nil:
			last = e
			all.Torn = e.torn > 0
			all.SpansFiles = e.checkpoint != filepath.Base(name)
		}
		crashed := e.rotated
		if e == last {
			crashed = e.inUse
		}
		if e.count > 0 && keptLater {
			all.Refused = errors.New("a transaction that must be kept comes after the transactions to be removed")
		}
		keptLater = keptLater || e.kept
		if err := all.prepend(e, crashed); err != nil {
			return Rollback{}, err
		}
		for _, doubted := range slices.Backward(e.doubted) {
			groups++
			if crashed && groups <= unfinishedGroups {
				all.Unfinished = all.Unfinished.Union(doubted)
			}
		}
		before = e.previous
		earlier := before.Minus(keep)
		if !earlier.IsEmpty() && (!crashed || i == 0) {
			all.Lacking = all.Lacking.Union(e.previous.Beyond(keep))
			all.Refused = errCommittedEarlier
		}
		if !crashed || earlier.IsEmpty() && groups >= unfinishedGroups {
			break
		}
	}
	if last == nil {
		return Rollback{}, fmt.Errorf("%w: no binary log", ErrUnreadable)
	}
	if !last.inUse {
		all.Refused = errors.New("mysqld has closed the binary log file, or recovered it at startup, so all its transactions are committed")
	}
	return all, nil
}

// InUse reports whether a binary log has not been closed: its server runs, or has crashed.
func InUse(name string) (bool, error) {
	errEnough := errors.New("the head of the file has been read")
	r, err := walkLog(name, func(*binlogReader, transaction) error { return errEnough })
	if err != nil && !errors.Is(err, errEnough) {
		return false, err
	}
	return r.inUse, nil
}

// UnfinishedAtCrash returns [Rollback.Unfinished] for a stopped server that keeps all its transactions. After a clean
// shutdown, it reads only the beginning of the last file.
func UnfinishedAtCrash(ctx context.Context, files []string, inMemory func(schema, table string) bool) (gtid.Set, error) {
	if len(files) == 0 {
		return gtid.Set{}, nil
	}
	last := files[len(files)-1]
	if inUse, err := InUse(last); err != nil || !inUse {
		return gtid.Set{}, err
	}
	all, _, err := ReadEnd(last)
	if err != nil {
		return gtid.Set{}, err
	}
	b, err := ReadRollback(ctx, files, all, inMemory)
	return b.Unfinished, err
}

var errCommittedEarlier = errors.New("some of the transactions to be removed are in earlier logs, so they are committed")

// prepend adds the file before those that were added so far. crashed is true if the server that wrote
// the file is the one that crashed.
func (b *Rollback) prepend(e *logEnd, crashed bool) error {
	lacking, err := e.lacking.set()
	if err != nil || e.count == 0 {
		return err
	}
	b.Lacking = b.Lacking.Union(lacking)
	b.Transactions = b.Transactions + e.count
	b.Head = e.head
	b.Parts = slices.Insert(b.Parts, 0, Part{e.name, e.offset, e.size - e.offset})
	switch {
	case !crashed:
		b.Refused = errCommittedEarlier
	case e.refused != nil:
		b.Refused = e.refused
	case e.stray.size > 0:
		b.Refused = fmt.Errorf("a %s at offset %d is outside any transaction", e.stray.kind, e.stray.off)
	}
	return nil
}

func readLogEnd(ctx context.Context, name string, keep gtid.Set, inMemory func(schema, table string) bool) (*logEnd, error) {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	e := &logEnd{binlogReader: newReader(f, size), name: name}
	e.each = func(t transaction) error {
		if t.domain == nil {
			return fmt.Errorf("%w: the transaction at %d is not in MariaDB's format", ErrUnreadable, t.off)
		}
		return errors.Join(ctx.Err(), e.add(t, keep))
	}
	if err := e.walk(); err != nil {
		return nil, err
	}
	if e.torn > 0 && !e.tornAtEnd() {
		return nil, fmt.Errorf("%w: the bytes at offset %d are not a transaction", ErrUnreadable, e.torn)
	}
	e.doubted = make([]gtid.Set, len(e.groups))
	for i, group := range e.groups {
		for _, t := range group {
			safe, err := e.survivesCrash(t, inMemory)
			if err != nil {
				return nil, err
			}
			if !safe {
				e.doubted[i] = e.doubted[i].Union(t.domain.id.Alone())
			}
		}
	}
	return e, nil
}

// add takes the next transaction of the file.
func (e *logEnd) add(t transaction, keep gtid.Set) error {
	if t.domain.commitID == 0 || t.domain.commitID != e.commitID {
		e.groups = append(e.groups[max(0, len(e.groups)+1-unfinishedGroups):], nil)
	}
	e.commitID = t.domain.commitID
	if keep.Has(t.domain.id.Parts()) {
		e.kept, e.groups[len(e.groups)-1] = true, append(e.groups[len(e.groups)-1], t)
		if e.count > 0 && e.refused == nil {
			e.refused = fmt.Errorf("transaction %s must be kept, but comes after the transactions to be removed", t)
		}
		return nil
	}
	why, err := e.recoveryObstacle(t)
	if why != "" && e.refused == nil {
		e.refused = fmt.Errorf("%s %s, so crash recovery would not roll it back", t, why)
	}
	e.count++
	if e.count == 1 {
		e.offset = t.off
	}
	e.lacking.add(t.sid, t.tag, t.number, t.number)
	return err
}

// recoveryObstacle returns why MariaDB would not roll back a transaction, or "" if it only changes rows of
// transactional tables.
func (r *binlogReader) recoveryObstacle(t transaction) (string, error) {
	last, err := r.verify(t.off, t.end)
	if err != nil {
		return "", err
	}
	if t.domain.flags&flagXA != 0 {
		return "is part of an XA transaction", nil
	}
	for off := t.off; off < t.end; {
		e, err := r.header(off)
		if err != nil {
			return "", err
		}
		if off = e.end(); !isQuery(e.kind) {
			continue
		}
		switch query, err := r.query(e); {
		case err != nil:
			return "", err
		case e == last && t.domain.flags&flagStandalone == 0:
			return fmt.Sprintf("ends in %.10q without an XID", query), nil
		case !strings.HasPrefix(query, "SAVEPOINT ") && !strings.HasPrefix(query, "ROLLBACK TO "):
			return fmt.Sprintf("holds the statement %.10q", query), nil
		}
	}
	if last.kind != replication.XID_EVENT || t.domain.flags&(flagTransactional|flagDDL) != flagTransactional {
		return "changes more than rows of transactional tables", nil
	}
	return "", nil
}

// survivesCrash reports whether a logged transaction has its full effect after a crash at any moment of its commit.
func (r *binlogReader) survivesCrash(t transaction, inMemory func(schema, table string) bool) (bool, error) {
	if t.domain.flags&flagXA != 0 {
		return false, nil
	}
	last, err := r.verify(t.off, t.end)
	switch {
	case err != nil || last.kind == replication.XID_EVENT:
		return true, err
	case t.domain.flags&flagStandalone == 0:
		return r.changesMemory(t, inMemory)
	}
	query, err := r.query(last)
	return changesNoRow(query) || recoverableDDL(query), err
}
