// This file sends and receives a backup tool's output in blocks, and detects a truncated stream.

package xtra

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
)

// blockName is the name of each tar entry in a stream that carries a program's output instead of files.
// Tar needs an entry's size in advance, so the output is sent in blocks.
const blockName = "block"

// Digest counts and hashes the bytes written to it. The zero value is ready to use.
type Digest struct {
	sum   hash.Hash
	bytes int64
}

// Sum is the length and SHA-256 of some data.
type Sum struct {
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
}

func (d *Digest) Write(p []byte) (int, error) {
	if d.sum == nil {
		d.sum = sha256.New()
	}
	d.bytes += int64(len(p))
	return d.sum.Write(p)
}

// Sum returns the length and hash of the bytes written so far.
func (d *Digest) Sum() Sum {
	_, _ = d.Write(nil)
	return Sum{d.bytes, hex.EncodeToString(d.sum.Sum(nil))}
}

// Block sends the next part of a backup program's output as one entry of the stream.
func (s *Sender) Block(p []byte) error { return s.entry(blockName, p) }

// ReceiveBlocks reads a stream written with Block, and writes the backup program's output to out. It returns the
// final message, and passes other messages to note. After ErrTruncated, discard the output.
func ReceiveBlocks(ctx context.Context, in io.Reader, out io.Writer, note func(kind string, text []byte) error) ([]byte, error) {
	buf := make([]byte, chunk)
	return receive(in, note, func(_ *tar.Header, r io.Reader) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		_, err := io.CopyBuffer(out, r, buf)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = ErrTruncated
		}
		return err
	})
}
