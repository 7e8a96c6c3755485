package binlog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/klauspost/compress/zstd"

	"ha/internal/fsutil"
)

// CompressedSuffix is the file name suffix of a compressed log.
const CompressedSuffix = ".zst"

// Compress writes a compressed copy of a closed log next to the original, which it keeps. The copy is
// durable once the directory is synced.
func Compress(name string) error {
	in, fileSize, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer in.Close()
	part := name + CompressedSuffix + ".part"
	err = WriteFile(part, os.O_TRUNC, func(out io.Writer) error {
		z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
		if err != nil {
			return err
		}
		z.ResetContentSize(out, fileSize) // lets readers get the size from the frame header
		_, err = io.Copy(z, in)
		return errors.Join(err, z.Close())
	})
	if err == nil {
		err = os.Rename(part, name+CompressedSuffix)
	}
	if err != nil {
		return fmt.Errorf("compress: %w", err)
	}
	return nil
}

// DecompressFile decompresses a log into a new file.
func DecompressFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	return WriteFile(to, os.O_EXCL, func(out io.Writer) error {
		_, err := decompress(out, in)
		return err
	})
}

// decompress copies in to out and returns the uncompressed size.
func decompress(out io.Writer, in io.Reader) (int64, error) {
	z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return 0, err
	}
	defer z.Close()
	n, err := io.Copy(out, z)
	if err != nil {
		return n, decompressError(err)
	}
	return n, nil
}

// decompressError wraps err in ErrUnreadable, unless it is an I/O error.
func decompressError(err error) error {
	if _, ok := errors.AsType[*os.PathError](err); ok {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnreadable, err)
}

// WriteFile creates and syncs a file with the output of write. It removes the file on failure.
func WriteFile(name string, flag int, write func(io.Writer) error) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|flag, 0o640)
	if err != nil {
		return err
	}
	if err = write(f); err == nil {
		err = fsutil.Sync(f)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}

// UncompressedSize returns the uncompressed size of a log in bytes.
func UncompressedSize(name string) (int64, error) {
	st, err := os.Stat(name)
	if err != nil {
		return 0, err
	}
	if !strings.HasSuffix(name, CompressedSuffix) {
		return st.Size(), nil
	}
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	start := make([]byte, min(zstd.HeaderMaxSize, st.Size()))
	if _, err := io.ReadFull(f, start); err != nil {
		return 0, err
	}
	var h zstd.Header
	if err := h.Decode(start); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	if h.HasFCS {
		return int64(h.FrameContentSize), nil
	}
	// zstd does not record sizes below 256 bytes in its header, so decompress the file to measure it.
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	return decompress(io.Discard, f)
}
