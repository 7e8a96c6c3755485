// Package logstore keeps binary logs that an agent receives: files that follow on each other
// without a gap, whole transactions only, whatever the agent died of.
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

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

// prefix is what the files are named with: they have numbers, as a server's have.
const prefix = "binlog."

// Store is the files. The last is written to; the others may be compressed.
type Store struct {
	dir      string
	size     int64 // of a file, before the next is begun
	packs    bool  // the others are compressed
	log      *slog.Logger
	last     *binlog.LogFile // nil: there is none yet
	number   int             // of it
	format   []byte          // describes what the dump sends
	anew     bool            // a log of the server has begun since
	Before   gtid.Set        // what an empty store begins behind
	syncedAt time.Time
	at       time.Time // of the last transaction that is durable
}

// Open finds the end of the archive, cuts off what was being written when its
// agent died, and finishes what that had begun.
func Open(dir string, size int64, pack bool, log *slog.Logger) (*Store, error) {
	return open(&Store{dir: dir, size: size, packs: pack, log: log}, Extent{})
}

// OpenSynced opens an uncompressed store that is known to have been synced up to durable.
// It returns mysqlctl.ErrUnreadable if the store ends before that. Only the last file is
// read: see [Verify].
func OpenSynced(dir string, size int64, durable Extent, log *slog.Logger) (*Store, error) {
	return open(&Store{dir: dir, size: size, log: log}, durable)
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
	l, cut, err := binlog.OpenSyncedLog(name, durable.Size)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("the last file, %s, is compressed: the one behind it is gone; put that back, or `zstd -d --rm` this one", name)
	case err != nil:
		return nil, fmt.Errorf("open %s: %w", name, err)
	case cut > 0:
		s.log.Info("unfinished end of the log cut off", "file", name, "bytes", cut)
	}
	s.last, s.at = l, l.At()
	if err := xtra.SyncDir(s.dir); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	for _, n := range numbers {
		if !s.packs {
			break
		}
		if err := s.pack(n); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// Name is the path of the file with a number.
func Name(dir string, number int) string {
	return filepath.Join(dir, fmt.Sprintf("%s%06d", prefix, number))
}

func (s *Store) name(number int) string { return Name(s.dir, number) }

// Files are the numbers that there are, each once, in their order.
func Files(dir string) ([]int, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var out []int
	for _, e := range entries {
		text, ok := strings.CutPrefix(strings.TrimSuffix(e.Name(), binlog.PackedSuffix), prefix)
		if n, err := strconv.Atoi(text); ok && err == nil {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// Set is what the store holds, or begins behind.
func (s *Store) Set() (gtid.Set, error) {
	if s.last == nil {
		return s.Before, nil
	}
	return s.last.Set()
}

// Describe takes what the server says of the events that follow, at the begin of each
// of its logs and of each dump. They need a file of their own: each log numbers its
// transactions anew, and by that an applier knows which may be applied at once.
func (s *Store) Describe(format []byte) { s.format, s.anew = bytes.Clone(format), true }

// Begin takes the first event of a transaction, in a new file where it is time for one.
func (s *Store) Begin(b *binlog.Begun, event []byte) error {
	if s.format == nil {
		return fmt.Errorf("%s begins before the server has described its events", b)
	}
	if s.last == nil || s.last.Whole() && (s.anew || s.last.Size() >= s.size) {
		if err := s.next(); err != nil {
			return err
		}
	}
	return s.last.Begin(b, event)
}

// More takes a further event of it.
func (s *Store) More(event []byte) error {
	if s.last == nil {
		return errors.New("an event of no transaction")
	}
	return s.last.Append(event)
}

// next begins a file, and compresses the one before when that is no longer the last.
func (s *Store) next() error {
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
	l, err := binlog.CreateLog(s.name(s.number+1), s.format, before)
	if err != nil {
		return err
	}
	if err := xtra.SyncDir(s.dir); err != nil {
		return errors.Join(err, l.Close()) // the next opening goes on with it
	}
	was := s.last
	s.last, s.number, s.anew = l, s.number+1, false
	if was == nil {
		return nil
	}
	if err := was.Close(); err != nil || !s.packs {
		return err
	}
	return s.pack(old)
}

// pack compresses a file that is not the last, if it is not yet.
func (s *Store) pack(number int) error {
	name := s.name(number)
	if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := binlog.PackLog(name)
	if err == nil {
		err = xtra.SyncDir(s.dir)
	}
	if err == nil {
		err = os.Remove(name)
	}
	return err
}

// syncTakes is how much longer a sync takes: `make bench-writes` links a slower disk in.
var syncTakes string

// Sync makes what was taken durable.
func (s *Store) Sync() error {
	s.syncedAt = time.Now()
	if s.last == nil {
		return nil
	}
	if err := s.last.Sync(); err != nil {
		return err
	}
	if d, err := time.ParseDuration(syncTakes); err == nil {
		time.Sleep(d)
	}
	if at := s.last.At(); !at.IsZero() {
		s.at = at
	}
	return nil
}

// End is where the last whole transaction ends.
func (s *Store) End() Extent {
	if s.last == nil {
		return Extent{}
	}
	return Extent{s.number, s.last.Size()}
}

// Whole tells whether no transaction is half written.
func (s *Store) Whole() bool { return s.last == nil || s.last.Whole() }

// SyncedAt is when that was done last.
func (s *Store) SyncedAt() time.Time { return s.syncedAt }

// At is when the last transaction was committed that is durable.
func (s *Store) At() time.Time { return s.at }

// Close syncs and closes the last file.
func (s *Store) Close() error {
	if s.last == nil {
		return nil
	}
	return s.last.Close()
}
