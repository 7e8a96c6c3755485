// This file finds a replica's own statements that change no rows in MariaDB's binary log, and copies a log without them.

package binlog

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// ErrNotRemovable means that a transaction may have changed rows, or may have made the applier leave one out.
var ErrNotRemovable = errors.New("cannot be removed from the binary log")

// NoOpTail describes the binary logs from the first errant transaction on.
type NoOpTail struct {
	File int // the index of the file that holds this transaction
	// States has the GTIDs that precede this file and each later one, and then those of all files, without the errant ones.
	States []gtid.Set
}

// Kept returns the GTIDs that remain without the errant transactions.
func (t NoOpTail) Kept() gtid.Set { return t.States[len(t.States)-1] }

// ReadNoOpTail examines the errant transactions in the files, given oldest first. If a GTID is errant, so must be all
// later ones of its server. The error is ErrNotRemovable if one of them may have changed a row, or if the other
// transactions leave out a number there: in strict mode, MariaDB refuses a part of a group commit and commits the rest.
func ReadNoOpTail(ctx context.Context, files []string, errant func(gtid.DomainGTID) bool) (NoOpTail, error) {
	for i, name := range slices.Backward(files) {
		before, err := ReadPrevious(name)
		if err != nil {
			return NoOpTail{}, err
		}
		if !slices.ContainsFunc(before.State(), errant) {
			states, err := statesWithout(ctx, files[i:], before, errant)
			return NoOpTail{i, states}, err
		}
	}
	return NoOpTail{}, fmt.Errorf("a transaction that was purged %w", ErrNotRemovable)
}

// ReadPrevious returns the GTIDs that precede a log.
func ReadPrevious(name string) (gtid.Set, error) {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return gtid.Set{}, err
	}
	defer f.Close()
	r := newReader(f, size)
	for off := int64(magicSize); err == nil && !r.begun; {
		off, err = r.step(off)
	}
	return r.previous, err
}

func statesWithout(ctx context.Context, files []string, before gtid.Set, errant func(gtid.DomainGTID) bool) ([]gtid.Set, error) {
	var kept gtidCollector
	states := []gtid.Set{before}
	last, interrupted := make(map[uint32]uint64), make(map[uint32]bool) // by domain
	for _, g := range before.Latest() {
		last[g.Domain] = g.Number
	}
	for _, name := range files {
		f, size, err := openFile(name, os.O_RDONLY)
		if err != nil {
			return nil, err
		}
		r := newReader(f, size)
		r.each = func(t transaction) error {
			if t.domain == nil {
				return fmt.Errorf("%w: %s is not a GTID of MariaDB", ErrUnreadable, t)
			}
			switch g := t.domain.id; {
			case errant(g) && !r.isUpkeep(t):
				return fmt.Errorf("%s may have changed rows, so it %w", t, ErrNotRemovable)
			case errant(g):
				interrupted[g.Domain] = true
			case interrupted[g.Domain] && g.Number != last[g.Domain]+1:
				return fmt.Errorf("the statement before %s may have displaced a transaction, so it %w", t, ErrNotRemovable)
			default:
				last[g.Domain], interrupted[g.Domain] = g.Number, false
				kept.addThrough(g)
			}
			return ctx.Err()
		}
		if err := errors.Join(r.walk(), f.Close()); err != nil {
			return nil, err
		}
		set, err := kept.set()
		if err != nil {
			return nil, err
		}
		states = append(states, before.Union(set))
	}
	return states, nil
}

// CopyWithout copies a log that [ReadNoOpTail] has accepted, and leaves out its errant transactions. The copy is marked
// as closed, and its Gtid_list holds the set before.
func CopyWithout(ctx context.Context, to io.Writer, name string, before gtid.Set, errant func(gtid.DomainGTID) bool) error {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	r, out := newReader(f, size), bufio.NewWriterSize(to, windowSize)
	off, err := r.step(magicSize)
	if err != nil {
		return err
	}
	head, err := r.at(0, int(off))
	if err != nil {
		return err
	}
	head = bytes.Clone(head)
	head[magicSize+flagsOffset] &^= inUse
	head = append(head, previousGTIDs(head[magicSize:], before, off)...)
	_, _ = out.Write(head) // Flush returns the error
	omit := false
	r.each = func(t transaction) error {
		omit = errant(t.domain.id)
		return ctx.Err()
	}
	for written := int64(len(head)); off < size; {
		omit = false
		end, err := r.step(off)
		if err == nil && !omit {
			written, err = r.moveEvents(out, off, end, written)
		}
		if err != nil {
			return err
		}
		off = end
	}
	return out.Flush()
}

// moveEvents writes the events from off to end, except a Gtid_list, for the offset to. It returns the offset after them.
func (r *binlogReader) moveEvents(out io.Writer, off, end, to int64) (int64, error) {
	if _, err := r.verify(off, end); err != nil { // new checksums must not hide damage
		return 0, err
	}
	var moved []byte
	for off < end {
		e, err := r.header(off)
		if err != nil {
			return 0, err
		}
		if off = e.end(); e.kind == replication.MARIADB_GTID_LIST_EVENT {
			continue
		}
		raw, err := r.at(e.off, int(e.size))
		if err != nil {
			return 0, err
		}
		moved, to = append(moved[:0], raw...), to+e.size
		if binary.LittleEndian.Uint32(moved[endOffset:]) != 0 { // newer servers omit it within a transaction
			binary.LittleEndian.PutUint32(moved[endOffset:], uint32(to))
		}
		if body := len(moved) - checksumSize; r.checksums {
			binary.LittleEndian.PutUint32(moved[body:], crc32.ChecksumIEEE(moved[:body]))
		}
		if _, err := out.Write(moved); err != nil {
			return 0, err
		}
	}
	return to, nil
}

// isUpkeep reports whether a transaction is known to be one statement that changes no row. Emptying a MEMORY table
// does not count, because the other servers still have its rows.
func (r *binlogReader) isUpkeep(t transaction) bool {
	e, lone, _ := r.loneStatement(t)
	if !lone {
		return false
	}
	query, err := r.query(e)
	return err == nil && changesNoRow(query) && !strings.HasSuffix(query, emptiedSuffix)
}

// NextIsRepeatable reports whether the first transaction that is not executed is known to leave no change behind
// if its commit fails.
func (relay Relay) NextIsRepeatable() bool {
	f, size, err := openFile(relay.File, os.O_RDONLY)
	if err != nil {
		return false
	}
	defer f.Close()
	r := newReader(f, size)
	if _, err := r.step(magicSize); err != nil { // the format description
		return false
	}
	e, err := r.header(relay.Offset)
	if err != nil {
		return false
	}
	t, err := r.domainTransaction(e) // its end may be in the next file
	canRollBack := t.domain != nil && t.domain.flags&(flagTransactional|flagDDL|flagXA) == flagTransactional
	return canRollBack || (err == nil && r.isUpkeep(t))
}
