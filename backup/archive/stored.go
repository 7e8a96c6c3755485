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

	"github.com/klauspost/compress/zstd"

	"ha/backup/objects"
	"ha/internal/crypt"
	"ha/internal/fsutil"
	"ha/mysqlctl/binlog"
)

// Stored is an archive that consists of pieces, and of the whole files from a time without encryption or from an
// older release. Only Open, Fetch and CheckKey need a private key.
type Stored struct {
	where  string
	files  Logs
	pieces objects.Store
	keys   crypt.IdentityFile

	mu     sync.Mutex
	listed []piece // as of the last call to Names, including merged pieces
	hidden []string
}

// NewStored returns the archive that consists of files and pieces. where is its location.
func NewStored(where string, files Logs, pieces objects.Store, keys crypt.IdentityFile) *Stored {
	return &Stored{where: where, files: files, pieces: pieces, keys: keys}
}

// Open returns the archive in a directory: a [*Stored] if the directory has pieces, and otherwise a [Dir].
func Open(dir string, keys crypt.IdentityFile) Logs {
	if dir == "" || !fsutil.MayExist(filepath.Join(dir, PiecesDir)) {
		return Dir(dir)
	}
	return Dir(dir).stored(keys)
}

func (d Dir) stored(keys crypt.IdentityFile) *Stored {
	return NewStored(string(d), d, objects.Sub(objects.Dir(d), PiecesDir), keys)
}

// InStore returns the archive with the given ID in a directory that holds backups and logs in the layout of a bucket.
func InStore(dir, id string, keys crypt.IdentityFile) *Stored {
	pieces := objects.Sub(objects.Dir(dir), PiecesDir+"/"+id)
	return NewStored(pieces.String(), noFiles{Dir(pieces.String())}, pieces, keys)
}

// noFiles stands for the whole files of an archive that has only pieces.
type noFiles struct{ Dir }

// RemoveRecords removes the archive's directory.
func (n noFiles) RemoveRecords(context.Context) error { return os.RemoveAll(string(n.Dir)) }

func (noFiles) Names(context.Context) ([]string, error) { return nil, nil }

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

// Verify compares the checksum of a piece. A whole file has none.
func (s *Stored) Verify(ctx context.Context, name string) error {
	if !IsPiece(name) {
		return nil
	}
	r, err := openPiece(ctx, s.pieces, name)
	if err != nil {
		return err
	}
	defer r.Close()
	return r.explain(nil)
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

// missingBetween describes what the names show to be missing between two consecutive logs. It returns "" if that is nothing.
func missingBetween(before, after string) string {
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

// reaches reports whether the log called name ends no earlier than the piece called newest.
func reaches(name, newest string) bool {
	want, _ := parsePiece(newest)
	if p, ok := parsePiece(name); ok {
		return !p.end().Before(want.end())
	}
	return Number(name) >= want.number
}
