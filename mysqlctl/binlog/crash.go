// This file finds the changes in a MariaDB replica's logs that a crash may have undone.

package binlog

import (
	"errors"
	"os"
	"slices"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// writeBack is how long a change to a file that is never synced may be in memory only. Linux's default is 35 s.
const writeBack = 5 * time.Minute

var errNotCrashed = errors.New("mysqld has closed the log")

// walkLog calls each for the complete transactions of a file.
func walkLog(name string, each func(*binlogReader, transaction) error) (*binlogReader, error) {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r := newReader(f, size)
	r.each = func(t transaction) error { return each(r, t) }
	return r, r.walk()
}

// SurviveCrash reports whether the given transactions have their full effect although a crash has interrupted
// their commits. The files are given oldest first.
func SurviveCrash(files []string, set gtid.Set, inMemory func(schema, table string) bool) (bool, error) {
	safe := true
	for _, name := range slices.Backward(files) {
		r, err := walkLog(name, func(r *binlogReader, t transaction) (err error) {
			if safe && t.domain != nil && set.Has(t.domain.id.Parts()) {
				safe, err = r.survivesCrash(t, inMemory)
			}
			return err
		})
		if err != nil {
			return false, err
		}
		if r.begun && r.previous.Intersect(set).IsEmpty() {
			break
		}
	}
	return safe, nil
}

// ChangedBeforeCrash reports whether a stopped server has crashed, and has changed rows of a matching table so shortly
// before its last transaction that they may not have reached the disk. The files are given oldest first.
func ChangedBeforeCrash(files []string, matches func(schema, table string) bool) (bool, error) {
	var changed, last time.Time
	for i, name := range slices.Backward(files) {
		active := i == len(files)-1
		var first, latest time.Time
		r, err := walkLog(name, func(r *binlogReader, t transaction) error {
			if active && !r.inUse {
				return errNotCrashed
			}
			if first.IsZero() {
				first = t.at
			}
			if t.at.After(latest) {
				latest = t.at
			}
			found, err := r.changesTable(t, matches)
			if found {
				changed = latest // t.at may be the start of a long statement
			}
			return err
		})
		switch {
		case errors.Is(err, errNotCrashed), err == nil && active && r.begun && !r.inUse:
			return false, nil
		case err != nil:
			return false, err
		case !active && !r.rotated: // an earlier process wrote this file
			return false, nil
		}
		if latest.After(last) {
			last = latest
		}
		if !changed.IsZero() || !first.IsZero() && last.Sub(first) > writeBack {
			break
		}
	}
	return !changed.IsZero() && last.Sub(changed) <= writeBack, nil
}

// changesTable reports whether a transaction has rows for a matching table.
func (r *binlogReader) changesTable(t transaction, matches func(schema, table string) bool) (bool, error) {
	for off := t.off; off < t.end; {
		e, err := r.header(off)
		if err != nil {
			return false, err
		}
		if off = e.end(); e.kind != replication.TABLE_MAP_EVENT {
			continue
		}
		parsed, err := r.parse(e)
		if m, ok := parsed.(*replication.TableMapEvent); !ok || matches(string(m.Schema), string(m.Table)) {
			return true, err
		}
	}
	return false, nil
}
