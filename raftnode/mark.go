// This file records the Raft position outside the store, in order to refuse a store that was restored from an old copy.

package raftnode

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// ErrOldStore means that the Raft store is behind the position recorded in a [MarkFile], so it was restored
// from a copy. A node that ran on it would forget its votes and the entries that it had acknowledged.
var ErrOldStore = errors.New("the Raft store is an old copy")

// MarkFile is a file outside the Raft store that records the store's term and last entry, so that a restored copy of the store is detected.
type MarkFile struct {
	Path string
	// Ready, if not nil, reports whether the file may be written now.
	Ready func() bool
}

const (
	markSize    = 128 // fixed size of a position file, which is written with a single system call
	markEvery   = time.Second
	markRecheck = 10 * time.Second       // how often unchanged position files are checked, because a file may vanish with its directory
	putWait     = 200 * time.Millisecond // timeout for writing the position files: mysqld's disk may hang, which must not block Raft
	readWait    = 2 * time.Second
)

// mark is the position of a node's store: its term and last entry. Both only grow, except briefly
// while a new leader overwrites conflicting entries.
type mark struct {
	id          string
	term        uint64
	index, last uint64 // index and term of the last entry
}

// ahead reports whether m is ahead of the store's position.
func (m mark) ahead(store mark) bool {
	return m.term > store.term || cmp.Or(cmp.Compare(m.last, store.last), cmp.Compare(m.index, store.index)) > 0
}

func (m mark) String() string {
	return fmt.Sprintf("term %d, entry %d of term %d", m.term, m.index, m.last)
}

const markFormat = "ha raft mark 1 %s %d %d %d"

// encode formats the position as a padded line of text with a checksum.
func (m mark) encode() []byte {
	s := fmt.Sprintf(markFormat, m.id, m.term, m.index, m.last)
	s = fmt.Sprintf("%s %08x", s, crc32.ChecksumIEEE([]byte(s)))
	return fmt.Appendf(nil, "%-*s\n", markSize-1, s)
}

// decodeMark parses the content of a position file. ok is false if the content is incomplete or corrupt.
func decodeMark(b []byte) (m mark, ok bool) {
	s := strings.TrimRight(string(b), " \n")
	fields, checksum, ok := strings.CutLast(s, " ")
	if len(b) != markSize || !ok || checksum != fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(fields))) {
		return m, false
	}
	_, err := fmt.Sscanf(fields, markFormat, &m.id, &m.term, &m.index, &m.last)
	return m, err == nil
}

// checkMarks returns [ErrOldStore] if a file in Config.Marks records a position ahead of the store. It
// ignores corrupt files, and files of other nodes, which can arrive with a cloned data directory.
func (s *store) checkMarks(cfg Config) error {
	have, err := s.mark(cfg.ID)
	if err != nil {
		return err
	}
	for _, f := range cfg.Marks {
		b, err := readMark(f.Path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			cfg.Logger.Warn("cannot read the file that records the Raft store's position", "path", f.Path, "err", err)
		}
		if m, ok := decodeMark(b); ok && m.id == cfg.ID && m.ahead(have) {
			return fmt.Errorf("%w: the store ends at %v, and %s records that this node had stored %v", ErrOldStore, have, f.Path, m)
		}
	}
	return nil
}

// readMark reads a position file with a timeout, because the file may be on mysqld's disk, which can hang while Raft's disk works.
func readMark(path string) ([]byte, error) {
	type result struct {
		b   []byte
		err error
	}
	done := make(chan result, 1)
	go func() {
		b, err := os.ReadFile(path)
		done <- result{b, err}
	}()
	select {
	case r := <-done:
		return r.b, r.err
	case <-time.After(readWait):
		return nil, os.ErrDeadlineExceeded
	}
}

// mark returns the store's current term, and the index and term of its last entry.
func (s *store) mark(id string) (mark, error) {
	m := mark{id: id}
	var err error
	m.term, err = s.disk.GetUint64([]byte(keyTerm))
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return m, err
	}
	m.index, err = s.disk.LastIndex()
	if err != nil {
		return m, err
	}
	if m.index > 0 {
		m.last, err = s.termOf(m.index)
	}
	snaps, listErr := s.snaps.List()
	if len(snaps) > 0 && snaps[0].Index > m.index {
		m.index, m.last = snaps[0].Index, snaps[0].Term
	}
	return m, errors.Join(err, listErr)
}

func (s *store) termOf(index uint64) (uint64, error) {
	var entry raft.Log
	err := s.disk.GetLog(index, &entry)
	return entry.Term, err
}

// marks keeps the files that record the Raft store's position (see [MarkFile]) up to date.
type marks struct {
	store *store
	id    string
	files []*markFile

	mu   sync.Mutex // prevents recording the position of an entry that is being deleted
	last mark
	at   time.Time // when all files were last confirmed to contain the position in last
}

type markFile struct {
	MarkFile
	mu sync.Mutex
}

func newMarks(s *store, cfg Config) *marks {
	m := &marks{store: s, id: cfg.ID}
	for _, f := range cfg.Marks {
		m.files = append(m.files, &markFile{MarkFile: f})
	}
	return m
}

// runMarks writes the Raft store's position to the files in Config.Marks once a second.
func (n *Node) runMarks() {
	for n.sleep(markEvery) {
		n.marks.update(n.raft.CurrentTerm(), n.raft.LastIndex())
	}
}

func (m *marks) update(term, index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.files) == 0 {
		return
	}
	if term != m.last.term || index != m.last.index {
		now, err := m.store.mark(m.id)
		if err != nil {
			return
		}
		m.last, m.at = now, time.Time{}
	}
	if m.last.term > 0 && time.Since(m.at) >= markRecheck && m.put(m.last) {
		m.at = time.Now()
	}
}

// beforeTruncate rewinds the position files to last, the entry at which the log will end, and blocks updates until
// done is called. Otherwise a crash just after the log is truncated would make the store look like an old copy.
func (m *marks) beforeTruncate(last uint64) (done func()) {
	m.mu.Lock()
	now, err := m.store.mark(m.id)
	if err == nil && last < now.index {
		now.index, now.last = last, 0
		now.last, err = m.store.termOf(last)
		if err != nil {
			now.index = 0 // the entry is in a snapshot, or the log is empty
		}
		m.put(now)
		m.last = mark{}
	}
	return m.mu.Unlock
}

// put writes the position to every file that does not contain it yet, and reports whether all succeeded within putWait.
func (m *marks) put(now mark) bool {
	there := make(chan bool, len(m.files))
	for _, f := range m.files {
		go func() { there <- f.put(now.encode()) }()
	}
	late, all := time.After(putWait), true
	for range m.files {
		select {
		case ok := <-there:
			all = all && ok
		case <-late:
			return false
		}
	}
	return all
}

// put overwrites the position file without fsync. The file has to survive a restart of the process and
// a restore of the Raft directory, but not a crash of the host. It is reopened each time, because
// rebuilding the MySQL server replaces the directory that contains it.
func (f *markFile) put(text []byte) bool {
	if !f.mu.TryLock() {
		return false // an earlier write is hanging
	}
	defer f.mu.Unlock()
	if f.Ready != nil && !f.Ready() {
		return false
	}
	if b, err := os.ReadFile(f.Path); err == nil && bytes.Equal(b, text) {
		return true
	}
	file, err := os.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return false // the next periodic update tries again
	}
	defer file.Close()
	if _, err := file.WriteAt(text, 0); err != nil {
		return false
	}
	return file.Truncate(markSize) == nil
}
