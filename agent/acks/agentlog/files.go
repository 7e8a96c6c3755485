package agentlog

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
)

const quarantineSubdir = "put-aside"

// readUUID returns the log's UUID, and creates one for a new log. A node that has lost its disk thus gets a
// new UUID, and the cluster does not assume that it still has the transactions that it acknowledged.
func readUUID(dir string) (string, error) {
	const uuidLength = 36
	id, _, err := statefile.LogUUID.In(dir).Read()
	if len(id) == uuidLength {
		return id, nil
	}
	if err != nil && !errors.Is(err, statefile.ErrDamaged) {
		return "", err
	}
	return newUUID(dir)
}

func newUUID(dir string) (string, error) {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails: crypto/rand aborts the program instead
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	id := fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	return id, statefile.LogUUID.In(dir).Write([]byte(id + "\n"))
}

// reopen closes the log's files and opens them again. If synced transactions are missing or unreadable, it starts a
// new, empty log. The caller holds l.files.
func (l *Log) reopen() error {
	var err error
	if l.store.Sync() == nil { // a store that is opened again cannot tell that an older file is gone
		err = l.store.Check()
	}
	l.closeStore()
	if !damaged(err) {
		err = l.open()
	}
	if damaged(err) {
		return l.replaceDamaged(err)
	}
	return err
}

// closeStore closes the log's files and replaces l.store with an empty store that has the same GTID set.
func (l *Log) closeStore() {
	_ = l.store.Close() // after an error the log ends at its last sync
	l.mu.Lock()
	defer l.mu.Unlock()
	l.foldRecent()
	l.store = &logstore.Store{Before: l.seen.has}
}

// open opens the files. The caller holds l.files.
func (l *Log) open() error {
	size := int64(fileSize)
	if l.cfg.LocalUUID != nil {
		size = agentFileSize
	}
	if err := os.MkdirAll(l.cfg.Dir, 0o750); err != nil {
		return err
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
	return l.publish()
}

// sync syncs all complete transactions to disk and records the new synced position. It replaces a log whose files
// were removed or damaged, so that no acknowledgement and no position relies on them. The caller holds l.files.
func (l *Log) sync() error {
	if err := l.store.Sync(); err != nil {
		return l.failed(err)
	}
	if err := l.store.Check(); damaged(err) {
		return l.failed(l.replaceDamaged(err))
	} else if err != nil {
		return l.failed(err)
	}
	l.marks.Advance(l.store.End())
	return nil
}

// publish updates the GTID sets and the size that reports show. The caller holds l.files and has synced the log.
func (l *Log) publish() error {
	set, err := l.store.Set()
	if err != nil {
		return err
	}
	purged, size, err := l.purgedAndSize()
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen.setDurable(set)
	l.seen.purged = purged
	l.seen.size = size
	return nil
}

func (s *status) setDurable(set gtid.Set) {
	if !s.frozen {
		s.has = set
		s.recent = nil
	}
}

// purgedAndSize returns the GTID set that precedes the oldest log file (like gtid_purged), and the files' total size.
func (l *Log) purgedAndSize() (purged gtid.Set, size int64, err error) {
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

// before returns the Previous_gtids set of the log file with the given number.
func (l *Log) before(number int) (gtid.Set, error) {
	f, err := os.Open(logstore.Name(l.cfg.Dir, number))
	if err != nil {
		return gtid.Set{}, err
	}
	defer f.Close()
	h, err := binlog.ReadHead(f, false)
	return h.Before, err
}

// purge removes the oldest log files once every host has their transactions.
func (l *Log) purge() {
	held := l.cfg.Held()
	l.files.Lock()
	defer l.files.Unlock()
	numbers, err := logstore.Files(l.cfg.Dir)
	for i := 0; err == nil && i+1 < len(numbers); i++ {
		var until gtid.Set
		if until, err = l.before(numbers[i+1]); err != nil || !until.Ahead(held).IsEmpty() {
			break
		}
		err = l.store.Remove(numbers[i])
	}
	if err != nil {
		l.cfg.Log.Warn("cannot purge the witness log", "err", err)
		return
	}
	if purged, size, err := l.purgedAndSize(); err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.seen.purged = purged
		l.seen.size = size
	}
}

// fromOtherEpoch reports whether a transaction is left over from an earlier epoch, which means that it is not in the
// floor and was not written by the current primary.
func fromOtherEpoch(b *binlog.TxHeader, floor gtid.Set, primary string) bool {
	return b.UUID != primary && !floor.Has(b.UUID, b.Tag, b.Number)
}

// findStale finds where the log's leftover transactions from an earlier epoch begin.
func (l *Log) findStale(floor gtid.Set, primary string) (at logstore.Extent, found bool, err error) {
	has, _ := l.Position()
	if rest := has.Minus(floor); rest.Minus(rest.Only(primary)).IsEmpty() {
		return at, false, nil
	}
	numbers, err := logstore.Files(l.cfg.Dir)
	for i := len(numbers) - 1; err == nil && i >= 0; i-- {
		first, all := int64(-1), true
		_, err = binlog.ReadTransactions(logstore.Name(l.cfg.Dir, numbers[i]), func(b binlog.TxHeader, off, _ int64) error {
			switch {
			case !fromOtherEpoch(&b, floor, primary):
				first, all = -1, false
			case first < 0:
				first = off
			}
			return nil
		})
		if first >= 0 {
			at, found = logstore.Extent{Number: numbers[i], Size: first}, true
		}
		if !all {
			break
		}
	}
	return at, found, err
}

// TruncateStale removes the transactions left over from an earlier epoch from the end of the log. It first calls
// confirm, which must fail if the order to truncate is itself out of date.
func (l *Log) TruncateStale(floor gtid.Set, primary string, confirm func() error) error {
	l.files.Lock()
	defer l.files.Unlock()
	if err := l.sync(); err != nil {
		return err
	}
	at, found, err := l.findStale(floor, primary)
	if err != nil || !found {
		return err
	}
	if err := confirm(); err != nil {
		return err
	}
	l.closeDumps()
	l.closeStore()
	return errors.Join(l.truncate(at), l.failed(l.reopen()))
}

// truncate truncates the log and keeps a copy of the removed part.
func (l *Log) truncate(at logstore.Extent) error {
	l.rewrites++
	_, uuid := l.Position()
	if err := l.marks.Reset(uuid, at); err != nil {
		return err
	}
	quarantine, err := l.quarantineDir()
	if err != nil {
		return err
	}
	numbers, err := logstore.Files(l.cfg.Dir)
	if err != nil {
		return err
	}
	name := logstore.Name(l.cfg.Dir, at.Number)
	if err := fsutil.Copy(name, filepath.Join(quarantine, filepath.Base(name)), os.O_EXCL, 0o640); err != nil {
		return err
	}
	for i := len(numbers) - 1; i >= 0 && numbers[i] > at.Number; i-- {
		later := logstore.Name(l.cfg.Dir, numbers[i])
		if err := os.Rename(later, filepath.Join(quarantine, filepath.Base(later))); err != nil {
			return err
		}
	}
	l.cfg.Log.Warn("moved transactions of a past epoch out of the log", "in", quarantine)
	return errors.Join(fsutil.SyncDir(quarantine), os.Truncate(name, at.Size), fsutil.SyncDir(l.cfg.Dir))
}

// quarantineDir creates a quarantine directory for removed parts of the log.
func (l *Log) quarantineDir() (string, error) {
	in := filepath.Join(l.cfg.Dir, quarantineSubdir)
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

// Reset replaces the log with an empty log that has a new UUID. It deletes the old files if all their transactions
// are in the given GTID set, and otherwise moves them to a quarantine directory.
func (l *Log) Reset(has gtid.Set) error {
	if err := l.stop(stallAfter); err != nil {
		return err
	}
	return l.files.within(resetTimeout, func() error { return l.failed(l.reset(has)) })
}

func (l *Log) reset(has gtid.Set) error {
	l.closeDumps()
	l.rewrites++
	end, err := l.store.Set()
	if err != nil {
		return err
	}
	l.closeStore()
	if err := os.MkdirAll(l.cfg.Dir, 0o750); err != nil {
		return err
	}
	uuid, err := newUUID(l.cfg.Dir) // change the UUID first, so that a half-emptied log is never trusted
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.seen.uuid = uuid
	l.seen.frozen = false
	l.mu.Unlock()
	l.oversized = nil
	if err := l.marks.Reset(uuid, logstore.Extent{}); err != nil {
		return err
	}
	numbers, err := logstore.Files(l.cfg.Dir)
	if err != nil {
		return err
	}
	quarantine := ""
	if len(numbers) > 0 && (end.IsEmpty() || !has.Contains(end)) {
		if quarantine, err = l.quarantineDir(); err != nil {
			return err
		}
	}
	for _, n := range numbers {
		name := logstore.Name(l.cfg.Dir, n)
		if quarantine == "" {
			err = os.Remove(name)
		} else {
			err = os.Rename(name, filepath.Join(quarantine, filepath.Base(name)))
		}
		if err != nil {
			return err
		}
	}
	return l.open()
}
