// This file notices at once when another program removes or changes a store's files.

package logstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"ha/mysqlctl/binlog"
)

// checkAtOnce is how many of the older files one call of Check looks at, unless the directory has changed.
const checkAtOnce = 16

// watch has the last known state of a store's directory and of all its files but the last.
type watch struct {
	dir   fs.FileInfo
	files []closedFile
	turn  int
}

type closedFile struct {
	number int
	info   fs.FileInfo // nil if the file must be read again
}

// watchFile records a file that is no longer written, in a store that was opened with OpenSynced.
func (s *Store) watchFile(number int, touched bool) {
	if s.watch == nil {
		return
	}
	f := closedFile{number: number}
	if !touched {
		f.info, _ = os.Stat(s.name(number)) // Check reports the error
	}
	s.watch.files = append(s.watch.files, f)
}

// Remove deletes a file other than the last.
func (s *Store) Remove(number int) error {
	if s.watch != nil {
		s.watch.files = slices.DeleteFunc(s.watch.files, func(f closedFile) bool { return f.number == number })
	}
	return os.Remove(s.name(number))
}

// Check returns binlog.ErrUnreadable if a file of a store from OpenSynced was removed or damaged. It reads only the
// files that another program has touched, so it is cheap enough to follow every Sync. [Verify] finds a disk's own faults.
func (s *Store) Check() error {
	if s.watch == nil {
		return nil
	}
	err := s.checkClosed()
	if err == nil && s.last != nil && s.last.Touched() {
		_, _, err = binlog.Verify(context.Background(), s.name(s.number), s.last.Size())
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", binlog.ErrUnreadable, err)
	}
	return err
}

func (s *Store) checkClosed() error {
	w := s.watch
	dir, err := os.Stat(s.dir)
	if err != nil {
		return err
	}
	n := len(w.files)
	if binlog.Unchanged(w.dir, dir) {
		n = min(n, checkAtOnce)
	}
	for range n {
		w.turn = (w.turn + 1) % len(w.files)
		f := &w.files[w.turn]
		now, err := os.Stat(s.name(f.number))
		if err == nil && !binlog.Unchanged(f.info, now) {
			size := now.Size()
			if f.info != nil {
				size = f.info.Size()
			}
			_, _, err = binlog.Verify(context.Background(), s.name(f.number), size)
		}
		if err != nil {
			return err
		}
		f.info = now
	}
	w.dir = dir
	return nil
}
