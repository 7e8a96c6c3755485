// Package logstore stores the binary logs that an agent receives. Even after a crash, the files have no gaps and hold
// only complete transactions. Start at store.go. agent/acks/agentlog receives, acknowledges and serves these logs. The
// archive is in backup/archive.
package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/internal/fsutil"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// prefix is the part of a stored file's name that precedes its number, as in binlog.000001.
const prefix = "binlog."

// Store is a directory of binary log files. Only the last file is written; the others may be compressed.
type Store struct {
	dir       string
	size      int64 // file size at which to rotate
	compress  bool  // compress files after rotation
	log       *slog.Logger
	last      *binlog.Writer // nil in an empty store
	number    int            // of the last file
	format    []byte         // the current Format_description event
	newFormat bool           // the source has started a new binary log since the last file here was created
	Before    gtid.Set       // the GTID set at which the store starts; used only while the store has no files
	after     Extent         // where the logs end that ContinueAfter named
	syncedAt  time.Time
	watch     *watch    // nil unless the store is from OpenSynced
	at        time.Time // commit time of the last durable transaction
}

// Open opens a store. After a crash it truncates a partly written transaction and finishes any
// pending compression.
func Open(dir string, size int64, pack bool, log *slog.Logger) (*Store, error) {
	return open(&Store{dir: dir, size: size, compress: pack, log: log}, Extent{})
}

// OpenSynced opens an uncompressed store that is known to have been synced up to the position durable.
// It returns binlog.ErrUnreadable if the store ends before that position. It checks only the last
// file; [Verify] checks all files.
func OpenSynced(dir string, size int64, durable Extent, log *slog.Logger) (*Store, error) {
	return open(&Store{dir: dir, size: size, log: log, watch: &watch{}}, durable)
}

func open(s *Store, durable Extent) (*Store, error) {
	numbers, err := Files(s.dir)
	if err == nil {
		err = reaches(numbers, durable)
	}
	if err != nil {
		return nil, err
	}
	if len(numbers) == 0 {
		return s, nil
	}
	s.number, numbers = numbers[len(numbers)-1], numbers[:len(numbers)-1]
	name := s.name(s.number)
	if s.number != durable.Number {
		durable.Size = 0
	}
	l, cut, err := binlog.OpenSynced(name, durable.Size)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("the binary log file after %s is missing (the newest file is never compressed, but this one is): "+
			"restore the missing file, or run `zstd -d --rm` on the compressed file", name)
	case err != nil:
		return nil, fmt.Errorf("open %s: %w", name, err)
	case cut > 0:
		s.log.Info("truncated an incomplete transaction at the end of the log", "file", name, "bytes", cut)
	}
	s.last, s.at = l, l.LastCommit()
	if err := fsutil.SyncDir(s.dir); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	for _, n := range numbers {
		s.watchFile(n, false)
		if !s.compress {
			continue
		}
		if err := s.compressFile(n); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// Name returns the path of the file with the given number.
func Name(dir string, number int) string {
	return filepath.Join(dir, fmt.Sprintf("%s%06d", prefix, number))
}

func (s *Store) name(number int) string { return Name(s.dir, number) }

// Files returns the numbers of the files in dir, sorted and without duplicates.
func Files(dir string) ([]int, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var out []int
	for _, e := range entries {
		text, ok := strings.CutPrefix(strings.TrimSuffix(e.Name(), binlog.CompressedSuffix), prefix)
		if n, err := strconv.Atoi(text); ok && err == nil {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// Set returns the GTIDs of the transactions in the store and of those that preceded its first file.
func (s *Store) Set() (gtid.Set, error) {
	if s.last == nil {
		return s.Before, nil
	}
	return s.last.Set()
}

// ContinueAfter makes the next file follow logs that are stored elsewhere and are newer than the store's own.
// They end at the position end, with the GTID set and the commit time given.
func (s *Store) ContinueAfter(end Extent, set gtid.Set, at time.Time) error {
	err := s.Close()
	s.last = nil
	s.number = end.Number
	s.after = end
	s.Before = set
	s.at = at
	return err
}

// SetFormat records a Format_description event, which the source sends on each new connection and for
// each new binary log. The next transaction then starts a new file, because the logical timestamps that a
// parallel applier relies on restart in each log.
func (s *Store) SetFormat(format []byte) { s.format, s.newFormat = bytes.Clone(format), true }

// Begin writes the first event of a transaction. If necessary, it starts a new file first.
func (s *Store) Begin(b *binlog.TxHeader, event []byte) error {
	if s.format == nil {
		return fmt.Errorf("the source sent transaction %s before it sent a Format_description event", b)
	}
	if s.last == nil || s.last.AtBoundary() && (s.newFormat || s.last.Size() >= s.size) {
		if err := s.rotate(); err != nil {
			return err
		}
	}
	return s.last.Begin(b, event)
}

// Append writes the next event of the current transaction.
func (s *Store) Append(event []byte) error {
	if s.last == nil {
		return errors.New("the source sent a binary log event that is not part of a transaction")
	}
	return s.last.Append(event)
}

// rotate starts a new file and then compresses the previous one.
func (s *Store) rotate() error {
	before, old := s.Before, s.number
	if s.last != nil {
		var err error
		if before, err = s.last.Set(); err != nil {
			return err
		}
		if err := s.Sync(); err != nil {
			return err
		}
	}
	l, err := binlog.Create(s.name(s.number+1), s.format, before)
	if err != nil {
		return err
	}
	if err := fsutil.SyncDir(s.dir); err != nil {
		return errors.Join(err, l.Close()) // the next Open continues with the new file
	}
	was := s.last
	s.last = l
	s.number = s.number + 1
	s.newFormat = false
	if was == nil {
		return nil
	}
	s.watchFile(old, was.Touched())
	if err := was.Close(); err != nil || !s.compress {
		return err
	}
	return s.compressFile(old)
}

// compressFile compresses a file other than the last, unless it is compressed already.
func (s *Store) compressFile(number int) error {
	name := s.name(number)
	if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := binlog.Compress(name)
	if err == nil {
		err = fsutil.SyncDir(s.dir)
	}
	if err == nil {
		err = os.Remove(name)
	}
	return err
}

// Sync makes all writes durable.
func (s *Store) Sync() error {
	s.syncedAt = time.Now()
	if s.last == nil {
		return nil
	}
	if err := s.last.Sync(); err != nil {
		return err
	}
	if at := s.last.LastCommit(); !at.IsZero() {
		s.at = at
	}
	return nil
}

// End returns the position after the last complete transaction.
func (s *Store) End() Extent {
	if s.last == nil {
		return s.after
	}
	return Extent{s.number, s.last.Size()}
}

// AtBoundary reports whether no transaction is partly written.
func (s *Store) AtBoundary() bool { return s.last == nil || s.last.AtBoundary() }

// SyncedAt returns the time of the last call to Sync.
func (s *Store) SyncedAt() time.Time { return s.syncedAt }

// LastCommit returns the commit time of the last durable transaction.
func (s *Store) LastCommit() time.Time { return s.at }

// Close syncs and closes the last file.
func (s *Store) Close() error {
	if s.last == nil {
		return nil
	}
	return s.last.Close()
}
