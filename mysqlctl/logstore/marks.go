// This file keeps the files that record how far the stored log is synced.

package logstore

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/binlog"
)

// markFile is the name of the file that records how much of the stored binary log has been synced to disk.
var markFile = statefile.LogMark.Name

// Extent is a position in a store's log files. The zero value lies before the first file.
type Extent struct {
	Number int   // the sequence number of the file
	Size   int64 // the offset in the file
}

// Before reports whether e lies before o.
func (e Extent) Before(o Extent) bool {
	return e.Number < o.Number || e.Number == o.Number && e.Size < o.Size
}

// Marks are small files, kept outside a store's directory, that record how much of the store has been
// synced. Without them, a store that was damaged, truncated or restored from a backup would look as if
// only its last write had been interrupted.
//
// A mark is written after the data are synced, so it never claims too much. It is synced
// itself only by Sync, so after a power loss it may claim too little.
//
// Sync may be called at any time. The other methods need the lock that guards the store.
type Marks struct {
	dirs  []string
	node  uint32 // a checksum of this node's name, used to ignore mark files that another node wrote
	log   string // the identity of the store
	at    Extent
	other bool // a mark file was found that describes a different store
	dirty atomic.Bool

	mu    sync.Mutex
	files map[string]*os.File
}

// OpenMarks reads the files in dirs in which node has recorded how far its store was synced. log is the
// store's current identity.
func OpenMarks(dirs []string, node, log string) *Marks {
	m := &Marks{dirs: dirs, node: crc32.ChecksumIEEE([]byte(node)), log: log, files: map[string]*os.File{}}
	for _, dir := range dirs {
		text, _ := os.ReadFile(filepath.Join(dir, markFile)) // a missing file means that nothing is known to be synced
		var node uint32
		var of string
		var at Extent
		if _, err := fmt.Sscanf(string(text), "%x %s %d %d", &node, &of, &at.Number, &at.Size); err != nil || string(text) != m.format(of, at) {
			continue
		}
		if of != log {
			m.other = m.other || at != Extent{}
		} else if m.at.Before(at) {
			m.at = at
		}
	}
	return m
}

// format returns the contents of a mark file. The length is fixed, so that a single write replaces the old contents.
func (m *Marks) format(log string, at Extent) string {
	text := fmt.Sprintf("%08x %s %10d %19d", m.node, log, at.Number, at.Size)
	return fmt.Sprintf("%s %08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

// Durable returns the position up to which the store is known to have been synced. It returns
// binlog.ErrUnreadable if the store has been removed or replaced since that position was recorded.
func (m *Marks) Durable() (Extent, error) {
	if m.other {
		return Extent{}, fmt.Errorf("%w: the directory of the stored binary logs was emptied or replaced", binlog.ErrUnreadable)
	}
	return m.at, nil
}

// Unused reports whether nothing is known to have been synced.
func (m *Marks) Unused() bool { return m.at == Extent{} && !m.other }

// Advance records that the stored binary log has been synced to disk up to the given position.
func (m *Marks) Advance(at Extent) {
	if m.at.Before(at) {
		m.at = at
		_ = m.write() // a failure is harmless, because the position recorded earlier is still synced
	}
}

// Reset durably records an earlier synced position. Call it before the store is truncated, or after the
// store's identity changes.
func (m *Marks) Reset(log string, at Extent) error {
	unused := m.Unused()
	m.log = log
	m.at = at
	m.other = false
	if unused {
		return nil
	}
	return errors.Join(m.write(), m.Sync())
}

func (m *Marks) write() error {
	text := []byte(m.format(m.log, m.at))
	m.mu.Lock()
	defer m.mu.Unlock()
	var errs []error
	for _, dir := range m.dirs {
		f := m.files[dir]
		if f == nil {
			var err error
			if f, err = os.OpenFile(filepath.Join(dir, markFile), os.O_WRONLY|os.O_CREATE, 0o600); err != nil {
				errs = append(errs, err)
				continue
			}
			m.files[dir] = f
		}
		_, err := f.WriteAt(text, 0)
		errs = append(errs, err)
	}
	m.dirty.Store(true)
	return errors.Join(errs...)
}

// Sync syncs the mark files, if they were written since the last call.
func (m *Marks) Sync() error {
	if !m.dirty.Swap(false) {
		return nil
	}
	var errs []error
	for _, dir := range m.dirs {
		m.mu.Lock()
		f := m.files[dir]
		m.mu.Unlock()
		if f != nil {
			errs = append(errs, fsutil.Sync(f))
		}
	}
	return errors.Join(errs...)
}

// Close syncs and closes the mark files.
func (m *Marks) Close() error {
	errs := []error{m.Sync()}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range m.files {
		errs = append(errs, f.Close())
	}
	clear(m.files)
	return errors.Join(errs...)
}
