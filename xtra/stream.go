package xtra

import (
	"archive/tar"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/zstd"

	"ha/internal/platform"
)

// A backup is sent as a zstd-compressed tar stream. Entries under .ha/ are JSON messages (notes) that report
// progress and the result. The other entries are files, sorted by path. A stream must finish with the "end" note.
const (
	notes   = ".ha/"
	endNote = "end"
	maxNote = 64 << 20 // large enough for the checksums of about 500,000 files
	chunk   = 256 << 10
)

// Errors for use with errors.Is.
var (
	// ErrTruncated means that a backup stream ended before its final message.
	ErrTruncated = errors.New("the backup stream ended too early")
	// ErrDiffers means that a file does not match its recorded size or checksum.
	ErrDiffers = errors.New("differs")
)

// File describes one file of a backup.
type File struct {
	Path   string `json:"path"` // relative, with slashes
	Size   int64  `json:"size"` // bytes
	SHA256 string `json:"sha256"`
}

// Tree lists the files and directories, including empty ones, below a directory.
type Tree struct {
	Dirs  []string `json:"dirs"`
	Files []File   `json:"files"`
}

// Total is the size of all files, in bytes.
func (t Tree) Total() int64 {
	var n int64
	for _, f := range t.Files {
		n += f.Size
	}
	return n
}

// Sender writes a backup stream. Only one goroutine may use it at a time.
type Sender struct {
	tar  *tar.Writer
	comp *zstd.Encoder
	out  interface{ Flush() error }
}

// NewSender starts a backup stream on out, which is flushed after each call of Note.
func NewSender(out interface {
	io.Writer
	Flush() error
}) (*Sender, error) {
	comp, err := zstd.NewWriter(out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	return &Sender{tar: tar.NewWriter(comp), comp: comp, out: out}, nil
}

// Note sends v as a JSON message of the given kind, and flushes the stream.
func (s *Sender) Note(kind string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return errors.Join(s.entry(notes+kind, text), s.tar.Flush(), s.comp.Flush(), s.out.Flush())
}

// entry writes one tar entry with the given name and content to the stream.
func (s *Sender) entry(name string, content []byte) error {
	err := s.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: int64(len(content)), Mode: 0o600})
	if err == nil {
		_, err = s.tar.Write(content)
	}
	return err
}

// Files sends the contents of dir, which must not change meanwhile, and returns their list.
func (s *Sender) Files(ctx context.Context, dir string) (Tree, error) {
	return walk(dir, func(path string, info fs.FileInfo) (string, error) {
		if info.IsDir() {
			return "", s.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: path + "/", Mode: 0o750})
		}
		f, err := os.Open(filepath.Join(dir, filepath.FromSlash(path)))
		if err != nil {
			return "", err
		}
		defer f.Close()
		if err := s.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: path, Size: info.Size(), Mode: 0o640}); err != nil {
			return "", err
		}
		return copySum(ctx, s.tar, f, nil)
	})
}

// End sends v as the final message and closes the stream. The receiver rejects a stream without that message.
func (s *Sender) End(v any) error {
	if err := s.Note(endNote, v); err != nil {
		return err
	}
	_ = errors.Join(s.tar.Close(), s.comp.Close(), s.out.Flush()) // the receiver needs no more, and may have hung up
	return nil
}

// Abort releases the sender's compressor without completing the stream. After End it does nothing.
func (s *Sender) Abort() { _ = s.comp.Close() }

// walk lists the tree below dir, in path order. It passes every entry to a callback, which returns the checksum if the
// entry is a file.
func walk(dir string, each func(path string, info fs.FileInfo) (sum string, err error)) (Tree, error) {
	t := Tree{Dirs: []string{}, Files: []File{}}
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == dir {
			return err
		}
		rel, err := filepath.Rel(dir, name)
		if err != nil {
			return err
		}
		rel = filepath.ToSlash(rel)
		info, err := d.Info()
		if err != nil {
			return err
		}
		if !d.IsDir() && !info.Mode().IsRegular() {
			return fmt.Errorf("%s is neither a file nor a directory", rel)
		}
		sum, err := each(rel, info)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", rel, err)
		case d.IsDir():
			t.Dirs = append(t.Dirs, rel)
		default:
			t.Files = append(t.Files, File{rel, info.Size(), sum})
		}
		return nil
	})
	return t, err
}

// copySum copies src to dst and returns its SHA-256.
func copySum(ctx context.Context, dst io.Writer, src io.Reader, progress func(n int64)) (string, error) {
	sum := sha256.New()
	buf := make([]byte, chunk)
	for {
		if err := ctx.Err(); err != nil {
			return "", err
		}
		n, err := src.Read(buf)
		sum.Write(buf[:n])
		if _, err := dst.Write(buf[:n]); err != nil {
			return "", err
		}
		if progress != nil {
			progress(int64(n))
		}
		if errors.Is(err, io.EOF) {
			return hex.EncodeToString(sum.Sum(nil)), nil
		}
		if err != nil {
			return "", err
		}
	}
}

// Receive unpacks a backup stream into the empty directory dir. It returns the list of files and the stream's
// final message, or ErrTruncated. note is called with every other message, and can abort by returning an
// error. progress is called with the size of each write. The files are not synced; call Sync for that.
func Receive(ctx context.Context, in io.Reader, dir string, note func(kind string, text []byte) error, progress func(n int64)) (Tree, []byte, error) {
	mkdir := func(path string) error { return os.Mkdir(filepath.Join(dir, filepath.FromSlash(path)), 0o750) }
	return receiveTree(in, note, mkdir, func(path string, _ int64, r io.Reader) (string, error) {
		return writeFile(ctx, filepath.Join(dir, filepath.FromSlash(path)), r, progress)
	})
}

// ReceiveTo is like Receive, but passes each file to put, which must read it to the end.
func ReceiveTo(in io.Reader, note func(kind string, text []byte) error, put func(path string, size int64, r io.Reader) error) (Tree, []byte, error) {
	return receiveTree(in, note, func(string) error { return nil }, func(path string, size int64, r io.Reader) (string, error) {
		sum := sha256.New()
		if err := put(path, size, io.TeeReader(r, sum)); err != nil {
			return "", fmt.Errorf("%s: %w", path, err)
		}
		return hex.EncodeToString(sum.Sum(nil)), nil
	})
}

// receiveTree reads a stream of files. It calls mkdir for each directory, and store for each file. store
// returns the file's checksum.
func receiveTree(in io.Reader, note func(kind string, text []byte) error, mkdir func(path string) error,
	store func(path string, size int64, r io.Reader) (string, error)) (Tree, []byte, error) {
	t := Tree{Dirs: []string{}, Files: []File{}}
	end, err := receive(in, note, func(h *tar.Header, r io.Reader) error {
		path := strings.TrimSuffix(h.Name, "/")
		if !filepath.IsLocal(filepath.FromSlash(path)) {
			return fmt.Errorf("the stream has a file %q, which is outside the target directory", path)
		}
		if h.Typeflag == tar.TypeDir {
			if err := mkdir(path); err != nil {
				return err
			}
			t.Dirs = append(t.Dirs, path)
			return nil
		}
		sum, err := store(path, h.Size, r)
		if err == nil {
			t.Files = append(t.Files, File{path, h.Size, sum})
		}
		return err
	})
	return t, end, err
}

// receive reads a backup stream and returns its final message. It calls entry for each file and directory.
func receive(in io.Reader, note func(kind string, text []byte) error, entry func(h *tar.Header, r io.Reader) error) ([]byte, error) {
	// With low memory, the decoder moves its whole window for every megabyte.
	comp, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
	if err != nil {
		return nil, err
	}
	defer comp.Close()
	for r := tar.NewReader(comp); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, ErrTruncated
		}
		if err != nil {
			return nil, fmt.Errorf("read stream: %w", err)
		}
		kind, ok := strings.CutPrefix(h.Name, notes)
		if !ok {
			if err := entry(h, r); err != nil {
				return nil, err
			}
			continue
		}
		text, err := io.ReadAll(io.LimitReader(r, maxNote))
		if err != nil {
			return nil, fmt.Errorf("read stream: %w", err)
		}
		if kind == endNote {
			return text, nil
		}
		if err := note(kind, text); err != nil {
			return nil, err
		}
	}
}

// writeFile creates a file, which must not exist, and returns its checksum.
func writeFile(ctx context.Context, name string, r io.Reader, progress func(n int64)) (string, error) {
	out, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return "", err
	}
	sum, err := copySum(ctx, &Paced{File: out}, r, progress)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = ErrTruncated
	}
	return sum, cmp.Or(err, out.Close())
}

// CopyChecked copies r to a new file, or only reads it if name is "". It returns ErrDiffers unless the contents are those of want.
func CopyChecked(ctx context.Context, name string, r io.Reader, want File, progress func(n int64)) (err error) {
	got := File{Path: want.Path}
	count := func(n int64) {
		got.Size += n
		progress(n)
	}
	if name == "" {
		got.SHA256, err = copySum(ctx, io.Discard, r, count)
	} else {
		got.SHA256, err = writeFile(ctx, name, r, count)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", want.Path, err)
	}
	return SameTree(Tree{Files: []File{got}}, Tree{Files: []File{want}})
}

// Sync makes everything below dir durable.
func Sync(dir string) error { return platform.SyncAll(dir) }
