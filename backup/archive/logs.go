package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/internal/schedule"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
)

// Logs are the files of an archive, wherever they are.
type Logs interface {
	// Names are in the order of the files.
	Names(ctx context.Context) ([]string, error)
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	Remove(ctx context.Context, name string) error
	// End is what the archive holds when it ends with this file. An empty set: not known.
	End(ctx context.Context, name string) (gtid.Set, time.Time, error)
	Complete(ctx context.Context) (Complete, error)
	Unlogged(ctx context.Context) ([]Span, error)
}

// Dir is an archive's directory.
type Dir string

// Names gives each file once: for a moment there are two of one that is being compressed.
func (d Dir) Names(context.Context) ([]string, error) {
	numbers, err := logstore.Files(string(d))
	if err != nil {
		return nil, err
	}
	out := make([]string, 0, len(numbers))
	for _, n := range numbers {
		name := filepath.Base(logstore.Name(string(d), n))
		if _, err := os.Stat(logstore.Name(string(d), n)); errors.Is(err, fs.ErrNotExist) {
			name += mysqlctl.PackedSuffix
		}
		out = append(out, name)
	}
	return out, nil
}

// Open opens a file.
func (d Dir) Open(_ context.Context, name string) (io.ReadCloser, error) {
	f, err := os.Open(filepath.Join(string(d), name))
	if errors.Is(err, fs.ErrNotExist) && !strings.HasSuffix(name, mysqlctl.PackedSuffix) {
		return os.Open(filepath.Join(string(d), name+mysqlctl.PackedSuffix)) // since it was listed
	}
	return f, err
}

// Remove removes a file.
func (d Dir) Remove(_ context.Context, name string) error {
	return os.Remove(filepath.Join(string(d), name))
}

// End reads a file that is not compressed to its end. The last one never is.
func (d Dir) End(ctx context.Context, name string) (gtid.Set, time.Time, error) {
	if strings.HasSuffix(name, mysqlctl.PackedSuffix) {
		h, err := Head(ctx, d, name)
		return h.Before, h.First, err
	}
	return mysqlctl.ReadLogEnd(filepath.Join(string(d), name))
}

// LatestFirst sorts archives by the time of their end. Those that cannot be read come last.
func LatestFirst(ctx context.Context, all []Logs) {
	ends := map[Logs]time.Time{}
	for _, l := range all {
		if names, err := l.Names(ctx); err == nil && len(names) > 0 {
			_, ends[l], _ = l.End(ctx, names[len(names)-1])
		}
	}
	slices.SortStableFunc(all, func(a, b Logs) int { return ends[b].Compare(ends[a]) })
}

// Head reads how a file begins.
func Head(ctx context.Context, l Logs, name string) (mysqlctl.LogHead, error) {
	in, err := l.Open(ctx, name)
	if err != nil {
		return mysqlctl.LogHead{}, err
	}
	defer in.Close()
	packed := strings.HasSuffix(name, mysqlctl.PackedSuffix)
	if f, ok := in.(*os.File); ok {
		packed = strings.HasSuffix(f.Name(), mysqlctl.PackedSuffix)
	}
	h, err := mysqlctl.ReadLogHead(in, packed)
	if err != nil {
		return h, fmt.Errorf("%s: %w", name, err)
	}
	return h, nil
}

// Compare compares names of files by their numbers, which may have more digits than the
// first ones.
func Compare(a, b string) int {
	a, b = strings.TrimSuffix(a, mysqlctl.PackedSuffix), strings.TrimSuffix(b, mysqlctl.PackedSuffix)
	return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
}

// idFile tells one archive from another one with files of the same names.
const idFile = "archive-id"

var idMu sync.Mutex // two that make one at once must not get two

// ID gives the archive's id, and makes one where there is none.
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
	return id, os.WriteFile(name, []byte(id+"\n"), 0o640) //nolint:gosec // no secret; as the logs
}

// stays is how many files are never removed: the last is written to, and the one before
// may be being compressed.
const stays = 2

// Prune removes the files at the begin that no backup needs, the oldest first, so that
// what is left has no gap. It gives their names.
func Prune(ctx context.Context, l Logs, backups []schedule.Copy) ([]string, error) {
	names, err := l.Names(ctx)
	if err != nil {
		return nil, err
	}
	spare, err := schedule.SpareLogs(len(names), func(i int) (gtid.Set, error) {
		h, err := Head(ctx, l, names[i])
		return h.Before, err
	}, backups)
	if err != nil {
		return nil, err
	}
	spare = max(min(spare, len(names)-stays), 0)
	for i, name := range names[:spare] {
		if err := l.Remove(ctx, name); err != nil {
			return names[:i], err
		}
	}
	return names[:spare], nil
}
