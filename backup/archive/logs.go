package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/internal/fsutil"
	"ha/internal/schedule"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
)

// Logs gives access to the files of a local or remote archive.
type Logs interface {
	// Names lists the files, oldest first.
	Names(ctx context.Context) ([]string, error)
	// Open returns a decrypted log, which is compressed if the name ends in .zst.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	Remove(ctx context.Context, name string) error
	// End returns the GTID set and the commit time that a file ends with. The set is empty if it is unknown.
	End(ctx context.Context, name string) (gtid.Set, time.Time, error)
	Complete(ctx context.Context) (Complete, error)
	Unlogged(ctx context.Context) ([]Span, error)
}

// Dir gives access to the unencrypted files in an archive's directory. [Open] also finds the encrypted logs.
type Dir string

// Names lists the log files, oldest first. A file that exists in both compressed and uncompressed form is listed once.
func (d Dir) Names(context.Context) ([]string, error) {
	numbers, err := logstore.Files(string(d))
	if err != nil {
		return nil, err
	}
	out := make([]string, 0, len(numbers))
	for _, n := range numbers {
		name := filepath.Base(logstore.Name(string(d), n))
		if _, err := os.Stat(logstore.Name(string(d), n)); errors.Is(err, fs.ErrNotExist) {
			name += binlog.CompressedSuffix
		}
		out = append(out, name)
	}
	return out, nil
}

// Open opens a file.
func (d Dir) Open(_ context.Context, name string) (io.ReadCloser, error) {
	f, err := os.Open(filepath.Join(string(d), name))
	if errors.Is(err, fs.ErrNotExist) && !strings.HasSuffix(name, binlog.CompressedSuffix) {
		return os.Open(filepath.Join(string(d), name+binlog.CompressedSuffix)) // the file was compressed after it was listed
	}
	return f, err
}

// Size returns the uncompressed size of a file.
func (d Dir) Size(_ context.Context, name string) (int64, error) {
	size, err := binlog.UncompressedSize(filepath.Join(string(d), name))
	if errors.Is(err, fs.ErrNotExist) && !strings.HasSuffix(name, binlog.CompressedSuffix) {
		return binlog.UncompressedSize(filepath.Join(string(d), name+binlog.CompressedSuffix))
	}
	return size, err
}

// Remove removes a file.
func (d Dir) Remove(_ context.Context, name string) error {
	return os.Remove(filepath.Join(string(d), name))
}

// End returns the GTID set and time at the end of an uncompressed log file, or at the start of a compressed one.
func (d Dir) End(ctx context.Context, name string) (gtid.Set, time.Time, error) {
	if strings.HasSuffix(name, binlog.CompressedSuffix) {
		h, err := Head(ctx, d, name)
		return h.Before, h.First, err
	}
	return binlog.ReadEnd(filepath.Join(string(d), name))
}

// LatestFirst sorts archives so that the one with the most recent transaction comes first. Unreadable archives come last.
// Damaged logs at the end of an archive are passed over, so that a restore reports them instead of choosing an older archive.
func LatestFirst(ctx context.Context, all []Logs) {
	ends := map[Logs]time.Time{}
	for _, l := range all {
		names, _ := l.Names(ctx)
		for _, name := range slices.Backward(names[max(0, len(names)-maxPieces):]) {
			if _, at, err := l.End(ctx, name); err == nil && !at.IsZero() {
				ends[l] = at
				break
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Logs) int { return ends[b].Compare(ends[a]) })
}

// Head returns the GTID set that precedes a log file and the time of the file's first transaction.
// It needs no private key.
func Head(ctx context.Context, l Logs, name string) (binlog.Head, error) {
	if s, ok := l.(*Stored); ok {
		return s.head(ctx, name)
	}
	in, err := l.Open(ctx, name)
	if err != nil {
		return binlog.Head{}, err
	}
	defer in.Close()
	compressed := strings.HasSuffix(name, binlog.CompressedSuffix)
	if f, ok := in.(*os.File); ok {
		compressed = strings.HasSuffix(f.Name(), binlog.CompressedSuffix)
	}
	h, err := binlog.ReadHead(in, compressed)
	if err != nil {
		return h, fmt.Errorf("%s: %w", name, err)
	}
	return h, nil
}

// Compare orders file names by their sequence numbers, which may differ in length.
func Compare(a, b string) int {
	a, b = strings.TrimSuffix(a, binlog.CompressedSuffix), strings.TrimSuffix(b, binlog.CompressedSuffix)
	return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
}

// idFile stores the archive's random id, which tells apart archives whose log files have the same names.
const idFile = "archive-id"

var idMu sync.Mutex // concurrent first calls must return the same id

// ID returns the archive's id, creating it if necessary.
func (d Dir) ID() (string, error) {
	idMu.Lock()
	defer idMu.Unlock()
	name := filepath.Join(string(d), idFile)
	text, err := os.ReadFile(name)
	if id := strings.TrimSpace(string(text)); err == nil && id != "" {
		return id, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	id := strings.ToLower(rand.Text())
	return id, fsutil.ReplaceDurably(name, []byte(id+"\n"), 0o640)
}

// minFiles is how many of the newest log files are never pruned. The last file is still being
// written, and the file before it may be in the middle of compression.
const minFiles = 2

// KeepNone lets [Prune] remove every file that no backup needs.
const KeepNone = math.MaxInt

// Prune removes the oldest log files that no backup needs, and returns their names. It removes them in order, so
// that an interruption leaves no gap. It stops before the file with the number keep, unless keep is [KeepNone].
func Prune(ctx context.Context, l Logs, backups []schedule.Backup, keep int) ([]string, error) {
	names, err := l.Names(ctx)
	if err != nil {
		return nil, err
	}
	spare, err := schedule.ExpiredLogs(len(names), func(i int) (gtid.Set, error) {
		h, err := Head(ctx, l, names[i])
		return h.Before, err
	}, backups)
	if err != nil {
		return nil, err
	}
	if spare > 0 { // all pieces of a file stay or go together, because they may be merged meanwhile
		keep = min(keep, Number(names[spare]), Number(names[len(names)-1])-minFiles+1)
		spare = slices.IndexFunc(names, func(name string) bool { return Number(name) >= keep })
	}
	for i, name := range names[:spare] {
		if err := l.Remove(ctx, name); err != nil {
			return names[:i], err
		}
	}
	return names[:spare], nil
}
