// This file copies the part of a damaged log that precedes the damage.

package binlog

import (
	"errors"
	"io"
	"os"
	"strings"
)

// CopyIntact copies the transactions that precede the first damage in a log to a new, uncompressed log. It fails if
// there are none. In a compressed log, only the checksum of the whole file is reliable, so it fails if that is wrong.
func CopyIntact(from, to string) error {
	if strings.HasSuffix(from, CompressedSuffix) {
		unpacked := to + ".unpacked"
		if err := DecompressFile(from, unpacked); err != nil {
			return err
		}
		from = unpacked
		defer os.Remove(unpacked)
	}
	in, size, err := openFile(from, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer in.Close()
	var end int64
	r := newReader(in, size)
	r.each = func(t transaction) error {
		_, err := r.verify(t.off, t.end)
		if err == nil {
			end = t.end
		}
		return err
	}
	if err := r.walk(); err != nil && !errors.Is(err, ErrUnreadable) {
		return err
	}
	if end == 0 {
		return ErrUnreadable
	}
	return WriteFile(to, os.O_TRUNC, func(out io.Writer) error {
		_, err := io.Copy(out, io.NewSectionReader(in, 0, end))
		return err
	})
}
