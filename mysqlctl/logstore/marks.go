package logstore

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"ha/mysqlctl/binlog"
)

// markFile is the name of a mark in each of its directories.
const markFile = "log.mark"

// Extent is a position in a store. The zero value lies before the first file.
type Extent struct {
	Number int   // of the file
	Size   int64 // bytes of it
}

func (e Extent) before(o Extent) bool {
	return e.Number < o.Number || e.Number == o.Number && e.Size < o.Size
}

// Marks record, outside a store's directory, how much of it has been synced. Without them a
// store that was damaged, truncated or restored from a copy looks like one whose last write
// was interrupted.
//
// A mark is written after the data are synced, so it never claims too much. It is synced
// itself only by Sync, so after a power loss it may claim too little.
//
// Sync may be called at any time. The other methods need the lock that guards the store.
type Marks struct {
	dirs  []string
	node  uint32 // marks that another node left in a runtime directory are ignored
	log   string // the identity of the store
	at    Extent
	other bool // a mark belongs to another store
	dirty atomic.Bool

	mu    sync.Mutex
	files map[string]*os.File
}

// OpenMarks reads the marks that node has left in dirs. log is the identity that the store
// has now.
func OpenMarks(dirs []string, node, log string) *Marks {
	m := &Marks{dirs: dirs, node: crc32.ChecksumIEEE([]byte(node)), log: log, files: map[string]*os.File{}}
	for _, dir := range dirs {
		text, _ := os.ReadFile(filepath.Join(dir, markFile)) // a missing mark claims nothing
		var node uint32
		var of string
		var at Extent
		if _, err := fmt.Sscanf(string(text), "%x %s %d %d", &node, &of, &at.Number, &at.Size); err != nil || string(text) != m.format(of, at) {
			continue
		}
		if of != log {
			m.other = m.other || at != Extent{}
		} else if m.at.before(at) {
			m.at = at
		}
	}
	return m
}

// format has a fixed length, so that one write replaces a mark.
func (m *Marks) format(log string, at Extent) string {
	text := fmt.Sprintf("%08x %s %10d %19d", m.node, log, at.Number, at.Size)
	return fmt.Sprintf("%s %08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

// Durable returns how much the store must hold. It returns binlog.ErrUnreadable if the marked
// store has been removed or replaced.
func (m *Marks) Durable() (Extent, error) {
	if m.other {
		return Extent{}, fmt.Errorf("%w: its directory was emptied or replaced", binlog.ErrUnreadable)
	}
	return m.at, nil
}

// Advance records that the store is synced up to at.
func (m *Marks) Advance(at Extent) {
	if m.at.before(at) {
		m.at = at
		_ = m.write() // the older mark stays true
	}
}

// Reset durably moves the marks back, before the store is truncated or after its identity changes.
func (m *Marks) Reset(log string, at Extent) error {
	unused := m.at == Extent{} && !m.other
	m.log, m.at, m.other = log, at, false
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

// Sync makes the marks durable, if they have changed.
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
			errs = append(errs, f.Sync())
		}
	}
	return errors.Join(errs...)
}

// Close syncs and closes the marks.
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
