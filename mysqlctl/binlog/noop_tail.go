// This file finds the statements that change no rows at the end of MariaDB's binary log.

package binlog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"ha/mysqlctl/gtid"
)

// ErrNotRemovable means that a transaction may have changed rows, or is not at the end of the binary log.
var ErrNotRemovable = errors.New("cannot be removed from the binary log")

// NoOpTail locates the first of the statements that end a binary log.
type NoOpTail struct {
	File   int // an index into the list of files
	Offset int64
	Before gtid.Set // the GTIDs that precede it
}

// ReadNoOpTail finds the first errant transaction in the files, given oldest first. It returns ErrNotRemovable unless
// all transactions from there on are errant and change no row. If a GTID is errant, so must be all later ones of its server.
func ReadNoOpTail(ctx context.Context, files []string, errant func(gtid.DomainGTID) bool) (NoOpTail, error) {
	for i, name := range slices.Backward(files) {
		tail, err := readNoOpTail(ctx, name, errant)
		if tail.File = i; err != nil || tail.Offset > 0 {
			return tail, err
		}
	}
	return NoOpTail{}, fmt.Errorf("a transaction that was purged %w", ErrNotRemovable)
}

// readNoOpTail returns no offset if the tail begins in an earlier file.
func readNoOpTail(ctx context.Context, name string, errant func(gtid.DomainGTID) bool) (tail NoOpTail, err error) {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return tail, err
	}
	defer f.Close()
	r := newReader(f, size)
	first, begun := true, false
	r.each = func(t transaction) (err error) {
		if first {
			first, begun = false, slices.ContainsFunc(r.previous.State(), errant)
		}
		switch own := t.domain != nil && errant(t.domain.id); {
		case !own && begun:
			return fmt.Errorf("a transaction before %s %w", t, ErrNotRemovable)
		case !own:
			return ctx.Err()
		case !r.isUpkeep(t):
			return fmt.Errorf("%s may have changed rows, so it %w", t, ErrNotRemovable)
		case !begun:
			begun, tail.Offset = true, t.off
			tail.Before, err = r.gtids.set()
		}
		return err
	}
	err = r.walk()
	return tail, err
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
	return t.domain != nil && t.domain.flags&(flagTransactional|flagDDL|flagXA) == flagTransactional || err == nil && r.isUpkeep(t)
}
