// This file lists, reads and deletes the logs of an archive that consists of pieces and whole files.

package archive

import (
	"cmp"
	"context"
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

	"github.com/klauspost/compress/zstd"

	"ha/backup/objects"
	"ha/internal/crypt"
	"ha/internal/fsutil"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// Files is the part of an archive that consists of whole, unencrypted log files.
type Files interface {
	Logs
	// Size returns the size of a file in bytes, uncompressed if that is known.
	Size(ctx context.Context, name string) (int64, error)
}

// Stored is an archive that consists of pieces, and of the whole files from a time without encryption or from an
// older release. Only Open, Fetch and CheckKey need a private key.
type Stored struct {
	where  string
	files  Files
	pieces objects.Store
	keys   crypt.IdentityFile

	mu     sync.Mutex
	listed []piece // as of the last call to Names, including merged pieces
	hidden []string
}

// NewStored returns the archive that consists of files and pieces. where is its location.
func NewStored(where string, files Files, pieces objects.Store, keys crypt.IdentityFile) *Stored {
	return &Stored{where: where, files: files, pieces: pieces, keys: keys}
}

// Open returns the archive in a directory: a [*Stored] if the directory has pieces, and otherwise a [Dir].
func Open(dir string, keys crypt.IdentityFile) Logs {
	if dir == "" || !fsutil.Exists(filepath.Join(dir, PiecesDir)) {
		return Dir(dir)
	}
	return Dir(dir).stored(keys)
}

func (d Dir) stored(keys crypt.IdentityFile) *Stored {
	return NewStored(string(d), d, objects.Sub(objects.Dir(d), PiecesDir), keys)
}

// String returns the archive's location.
func (s *Stored) String() string { return s.where }

// Names lists the files and pieces, oldest first. Each of them is a complete binary log.
func (s *Stored) Names(ctx context.Context) ([]string, error) {
	files, err := s.files.Names(ctx)
	if err != nil {
		return nil, err
	}
	all, err := listPieces(ctx, s.pieces)
	if err != nil {
		return nil, err
	}
	// After an upgrade or a downgrade, a log can exist in both forms. Only a compressed file is certain to be whole.
	whole, inPieces := map[int]bool{}, map[int]bool{}
	for _, name := range files {
		whole[Number(name)] = strings.HasSuffix(name, binlog.CompressedSuffix)
	}
	var names, hidden []string
	for _, p := range current(all) {
		if !whole[p.number] {
			names, inPieces[p.number] = append(names, p.name()), true
		}
	}
	for _, name := range files {
		if inPieces[Number(name)] {
			hidden = append(hidden, name)
		} else {
			names = append(names, name)
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(Number(a), Number(b)) })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed, s.hidden = all, hidden
	return names, nil
}

// Open returns a decrypted log. It is compressed only if the name ends in .zst.
func (s *Stored) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if _, ok := parsePiece(name); !ok {
		return s.files.Open(ctx, name)
	}
	r, err := s.openCompressed(ctx, name)
	if err != nil {
		return nil, err
	}
	z, err := zstd.NewReader(r.log, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	r.log, r.done = z, z.Close
	return r, nil
}

func (s *Stored) openCompressed(ctx context.Context, name string) (logReader, error) {
	r, err := openPiece(ctx, s.pieces, name)
	if err != nil {
		return logReader{}, err
	}
	log, err := r.decrypted(s.keys)
	if err != nil {
		_ = r.Close()
		return logReader{}, err
	}
	return logReader{log, r, func() {}}, nil
}

// Fetch copies a log into dir, decrypted, and returns the path of the copy. The path ends in .zst if the copy is compressed.
func (s *Stored) Fetch(ctx context.Context, name, dir string) (path string, err error) {
	var in io.ReadCloser
	path = filepath.Join(dir, name)
	if _, ok := parsePiece(name); ok {
		path += binlog.CompressedSuffix
		in, err = s.openCompressed(ctx, name)
	} else {
		in, err = s.files.Open(ctx, name)
	}
	if err != nil {
		return "", err
	}
	defer in.Close()
	if f, ok := in.(*os.File); ok { // the file may have been compressed after it was listed
		path = filepath.Join(dir, filepath.Base(f.Name()))
	}
	return path, binlog.WriteFile(path, os.O_TRUNC, func(out io.Writer) error {
		_, err := io.Copy(out, in)
		return err
	})
}

// CheckKey returns an HA-BACKUP-KEY error if the private keys cannot decrypt a log. It ignores other errors.
func (s *Stored) CheckKey(ctx context.Context, name string) error {
	var h header
	if _, ok := parsePiece(name); ok {
		h, _ = readHeader(ctx, s.pieces, name)
	}
	return s.keys.Opens(h.Recipients, s.pieces.String()+"/"+name)
}

// Size returns the uncompressed size of a log without downloading it.
func (s *Stored) Size(ctx context.Context, name string) (int64, error) {
	if p, ok := parsePiece(name); ok {
		return p.size(), nil
	}
	return s.files.Size(ctx, name)
}

// Remove deletes a log that Names has listed. It first deletes the copies that the log hides, which would otherwise appear.
func (s *Stored) Remove(ctx context.Context, name string) error {
	s.mu.Lock()
	listed, hidden := s.listed, s.hidden
	s.mu.Unlock()
	own, isPiece := parsePiece(name)
	number := Number(name)
	for _, file := range hidden {
		if Number(file) != number {
			continue
		}
		if err := s.files.Remove(ctx, file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	for _, p := range listed {
		if p.number != number || isPiece && (p == own || !own.covers(p)) {
			continue
		}
		if err := s.pieces.Delete(ctx, p.name()); err != nil {
			return err
		}
	}
	if isPiece {
		return s.pieces.Delete(ctx, name)
	}
	return s.files.Remove(ctx, name)
}

func (s *Stored) head(ctx context.Context, name string) (binlog.Head, error) {
	if _, ok := parsePiece(name); !ok {
		return Head(ctx, s.files, name)
	}
	h, err := readHeader(ctx, s.pieces, name)
	return binlog.Head{Before: h.Before, First: h.First}, err
}

// End returns the GTID set and the commit time that a log ends with. The set is empty if it is unknown.
func (s *Stored) End(ctx context.Context, name string) (gtid.Set, time.Time, error) {
	if _, ok := parsePiece(name); !ok {
		return s.files.End(ctx, name)
	}
	h, err := readHeader(ctx, s.pieces, name)
	return h.After, h.Last, err
}

// Complete returns the latest record of the time up to which the archive has every transaction.
func (s *Stored) Complete(ctx context.Context) (Complete, error) {
	c, err := s.files.Complete(ctx)
	if st, _ := readState(ctx, s.pieces); st.Complete.Until.After(c.Until) {
		return st.Complete, nil
	}
	return c, err
}

// Unlogged returns the periods in which data was written with sql_log_bin=0, oldest first.
func (s *Stored) Unlogged(ctx context.Context) ([]Span, error) {
	st, err := readState(ctx, s.pieces)
	if err != nil || len(st.Unlogged) > 0 {
		return st.Unlogged, err
	}
	return s.files.Unlogged(ctx)
}

// Newest returns the name of the newest piece that was stored, or "". Call it before Names to find out whether
// the archive has lost its end.
func (s *Stored) Newest(ctx context.Context) string {
	st, _ := readState(ctx, s.pieces) // Unlogged reports the error
	return st.Last
}

// Missing describes what the names show to be missing between two consecutive logs. It returns "" if that is nothing.
func Missing(before, after string) string {
	a, aIsPiece := parsePiece(before)
	b, _ := parsePiece(after)
	switch n := Number(after); {
	case n > Number(before)+1:
		return fmt.Sprintf("binlog.%06d", Number(before)+1)
	case n == Number(before) && aIsPiece && b.from > a.to:
		return piece{n, a.to, b.from}.name()
	case n > Number(before) && b.from > 0:
		return piece{n, 0, b.from}.name()
	}
	return ""
}

// Reaches reports whether the log called name ends no earlier than the piece called newest.
func Reaches(name, newest string) bool {
	want, _ := parsePiece(newest)
	if p, ok := parsePiece(name); ok {
		return !p.end().Before(want.end())
	}
	return Number(name) >= want.number
}

// Runs splits the names of an archive's logs wherever one is missing.
func Runs(names []string) (runs [][]string) {
	start := 0
	for i := range names {
		if i+1 == len(names) || Missing(names[i], names[i+1]) != "" {
			runs, start = append(runs, names[start:i+1]), i+1
		}
	}
	return runs
}
