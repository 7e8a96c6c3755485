package witness

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
	"ha/xtra"
)

const (
	uuidFile = "server-uuid"
	asideDir = "put-aside"
)

// readUUID gives the log's name. A log without one is new, and gets it before anything else: who
// has lost its disk is not taken for the one that acknowledged.
func readUUID(dir string) (string, error) {
	text, err := os.ReadFile(filepath.Join(dir, uuidFile))
	if id := strings.TrimSpace(string(text)); err == nil && id != "" {
		return id, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	return newUUID(dir)
}

func newUUID(dir string) (string, error) {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails: crypto/rand aborts the program instead
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	id := fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	return id, xtra.ReplaceDurably(filepath.Join(dir, uuidFile), []byte(id+"\n"), 0o644)
}

// reopen closes the files and opens them again. A log that has lost durable transactions is
// replaced. The caller holds l.files.
func (l *Log) reopen() error {
	l.closeStore()
	err := l.open()
	if damaged(err) {
		return l.replaceDamaged(err)
	}
	return err
}

// closeStore leaves the files as far as they are durable, and a store without files in their place.
func (l *Log) closeStore() {
	_ = l.store.Close() // after an error it ends where it was durable
	l.mu.Lock()
	defer l.mu.Unlock()
	l.foldRecent()
	l.store = &logstore.Store{Before: l.seen.has}
}

// open opens the files. The caller holds l.files.
func (l *Log) open() error {
	size := int64(fileSize)
	if l.cfg.Beside != nil {
		size = besideSize
	}
	durable, err := l.marks.Durable()
	if err != nil {
		return err
	}
	store, err := logstore.OpenSynced(l.cfg.Dir, size, durable, l.cfg.Log)
	if err != nil {
		return err
	}
	l.store = store
	l.marks.Advance(store.End())
	return l.note()
}

// sync makes all whole transactions durable, and marks that. The caller holds l.files.
func (l *Log) sync() error {
	if err := l.store.Sync(); err != nil {
		return l.failed(err)
	}
	l.marks.Advance(l.store.End())
	return nil
}

// note has reports know what is durable. The caller holds l.files, and has synced.
func (l *Log) note() error {
	set, err := l.store.Set()
	if err != nil {
		return err
	}
	purged, size, err := l.begin()
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen.setDurable(set)
	l.seen.purged, l.seen.size = purged, size
	return nil
}

func (s *status) setDurable(set gtid.Set) {
	if !s.frozen {
		s.has, s.recent = set, nil
	}
}

// begin says behind what the log begins, and how large it is.
func (l *Log) begin() (purged gtid.Set, size int64, err error) {
	numbers, err := logstore.Files(l.cfg.Dir)
	if err != nil {
		return purged, 0, err
	}
	for _, n := range numbers {
		if st, err := os.Stat(logstore.Name(l.cfg.Dir, n)); err == nil {
			size += st.Size()
		}
	}
	if len(numbers) == 0 {
		return l.store.Before, 0, nil
	}
	purged, err = l.before(numbers[0])
	return purged, size, err
}

// before is what the files before one hold.
func (l *Log) before(number int) (gtid.Set, error) {
	f, err := os.Open(logstore.Name(l.cfg.Dir, number))
	if err != nil {
		return gtid.Set{}, err
	}
	defer f.Close()
	h, err := mysqlctl.ReadLogHead(f, false)
	return h.Before, err
}

// purge removes the files at the begin that hold what all hosts have.
func (l *Log) purge() {
	held := l.cfg.Held()
	l.files.Lock()
	defer l.files.Unlock()
	numbers, err := logstore.Files(l.cfg.Dir)
	for i := 0; err == nil && i+1 < len(numbers); i++ {
		var until gtid.Set
		if until, err = l.before(numbers[i+1]); err != nil || !held.Contains(until) {
			break
		}
		err = os.Remove(logstore.Name(l.cfg.Dir, numbers[i]))
	}
	if err == nil {
		purged, size, err := l.begin()
		l.mu.Lock()
		defer l.mu.Unlock()
		if err == nil {
			l.seen.purged, l.seen.size = purged, size
		}
		return
	}
	l.cfg.Log.Warn("the log of the witness is not purged", "err", err)
}

// place is where in the files something begins.
type place struct {
	number int
	off    int64
}

// strange says that a transaction belongs to no reign that the order speaks of: neither the floor
// has it, nor did the primary write it.
func strange(b *mysqlctl.Begun, floor gtid.Set, primary string) bool {
	return b.UUID != primary && !floor.Has(b.UUID, b.Tag, b.Number)
}

// surplus finds the end of the log that is of an earlier reign.
func (l *Log) surplus(floor gtid.Set, primary string) (at place, found bool, err error) {
	has, _ := l.Position()
	if rest := has.Minus(floor); rest.Minus(rest.Only(primary)).IsEmpty() {
		return at, false, nil
	}
	numbers, err := logstore.Files(l.cfg.Dir)
	for i := len(numbers) - 1; err == nil && i >= 0; i-- {
		first, all := int64(-1), true
		_, err = mysqlctl.ReadLog(logstore.Name(l.cfg.Dir, numbers[i]), func(b mysqlctl.Begun, off, _ int64) error {
			switch {
			case !strange(&b, floor, primary):
				first, all = -1, false
			case first < 0:
				first = off
			}
			return nil
		})
		if first >= 0 {
			at, found = place{numbers[i], first}, true
		}
		if !all {
			break
		}
	}
	return at, found, err
}

// PutAside takes the end of the log away that the present reign does not have. sure is asked
// before: an order of a reign that is over must not do so.
func (l *Log) PutAside(floor gtid.Set, primary string, sure func() error) error {
	l.files.Lock()
	defer l.files.Unlock()
	if err := l.sync(); err != nil {
		return err
	}
	at, found, err := l.surplus(floor, primary)
	if err != nil || !found {
		return err
	}
	if err := sure(); err != nil {
		return err
	}
	l.closeDumps()
	l.closeStore()
	return errors.Join(l.cut(at), l.failed(l.reopen()))
}

// cut keeps a copy of what it takes away.
func (l *Log) cut(at place) error {
	l.rewrites++
	_, uuid := l.Position()
	if err := l.marks.Reset(uuid, logstore.Extent{Number: at.number, Size: at.off}); err != nil {
		return err
	}
	aside, err := l.aside()
	if err != nil {
		return err
	}
	numbers, err := logstore.Files(l.cfg.Dir)
	if err != nil {
		return err
	}
	name := logstore.Name(l.cfg.Dir, at.number)
	if err := xtra.Copy(name, filepath.Join(aside, filepath.Base(name)), os.O_EXCL, 0o640); err != nil {
		return err
	}
	for i := len(numbers) - 1; i >= 0 && numbers[i] > at.number; i-- {
		later := logstore.Name(l.cfg.Dir, numbers[i])
		if err := os.Rename(later, filepath.Join(aside, filepath.Base(later))); err != nil {
			return err
		}
	}
	l.cfg.Log.Warn("the end of the log is of a reign that is over, and is put aside", "in", aside)
	return errors.Join(xtra.SyncDir(aside), os.Truncate(name, at.off), xtra.SyncDir(l.cfg.Dir))
}

// aside makes a directory for what is taken away.
func (l *Log) aside() (string, error) {
	in := filepath.Join(l.cfg.Dir, asideDir)
	if err := os.MkdirAll(in, 0o750); err != nil {
		return "", err
	}
	for n := 1; ; n++ {
		dir := filepath.Join(in, fmt.Sprint(n))
		if err := os.Mkdir(dir, 0o750); !errors.Is(err, fs.ErrExist) {
			return dir, err
		}
	}
}

// BeginAnew makes it another log, which holds nothing yet. Files with what the cluster has are
// removed, the others put aside.
func (l *Log) BeginAnew(has gtid.Set) error {
	if err := l.stop(stallAfter); err != nil {
		return err
	}
	return l.files.within(renewBound, func() error { return l.failed(l.beginAnew(has)) })
}

func (l *Log) beginAnew(has gtid.Set) error {
	l.closeDumps()
	l.rewrites++
	end, err := l.store.Set()
	if err != nil {
		return err
	}
	l.closeStore()
	uuid, err := newUUID(l.cfg.Dir) // first: from here on it is not the one that acknowledged
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.seen.uuid, l.seen.frozen = uuid, false
	l.mu.Unlock()
	l.oversized = nil
	if err := l.marks.Reset(uuid, logstore.Extent{}); err != nil {
		return err
	}
	numbers, err := logstore.Files(l.cfg.Dir)
	if err != nil {
		return err
	}
	aside := ""
	if len(numbers) > 0 && (end.IsEmpty() || !has.Contains(end)) {
		if aside, err = l.aside(); err != nil {
			return err
		}
	}
	for _, n := range numbers {
		name := logstore.Name(l.cfg.Dir, n)
		if aside == "" {
			err = os.Remove(name)
		} else {
			err = os.Rename(name, filepath.Join(aside, filepath.Base(name)))
		}
		if err != nil {
			return err
		}
	}
	return l.open()
}
