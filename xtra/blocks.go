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
func (s *Sender) Block(p []byte) error {
	err := s.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: blockName, Size: int64(len(p)), Mode: 0o600})
	if err == nil {
		_, err = s.tar.Write(p)
	}
	return err
}

// ReceiveBlocks reads a stream written with Block, and writes the program's output to out. It returns the output's
// checksum and the stream's final message. The callbacks are as for Receive. After ErrTruncated, discard the output.
func ReceiveBlocks(ctx context.Context, in io.Reader, out io.Writer, note func(kind string, text []byte) error, progress func(n int64)) (Sum, []byte, error) {
	var got Digest
	end, err := receive(in, note, func(_ *tar.Header, r io.Reader) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		n, err := io.Copy(io.MultiWriter(&got, out), r)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = ErrTruncated
		}
		if err == nil && progress != nil {
			progress(n)
		}
		return err
	})
	return got.Sum(), end, err
}
