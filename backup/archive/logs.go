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
	"strings"
	"sync"

	"ha/internal/statefile"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/logstore"
)

// Logs gives access to the files of a local or remote archive.
type Logs interface {
	// Names lists the files, oldest first.
	Names(ctx context.Context) ([]string, error)
	// Open returns a decrypted log, which is compressed if the name ends in .zst.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// Size returns the size of a log in bytes, uncompressed if that is known.
	Size(ctx context.Context, name string) (int64, error)
	Remove(ctx context.Context, name string) error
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
var idFile = statefile.ArchiveID.Name

var idMu sync.Mutex // concurrent first calls must return the same id

// ID returns the archive's id, creating it if necessary.
func (d Dir) ID() (string, error) {
	idMu.Lock()
	defer idMu.Unlock()
	file := statefile.ArchiveID.In(string(d))
	id, found, err := file.Read()
	if found && !errors.Is(err, statefile.ErrDamaged) {
		return id, err
	}
	id = strings.ToLower(rand.Text())
	return id, file.Write([]byte(id + "\n"))
}
