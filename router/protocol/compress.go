// This file implements the compressed protocol, which carries the stream of packets in blocks with their own headers.

package protocol

import (
	"bytes"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"
)

// Compression are the capabilities that select a compression algorithm.
const Compression = mysql.CLIENT_COMPRESS | mysql.CLIENT_ZSTD_COMPRESSION_ALGORITHM

const (
	// blockHeaderSize covers a block's length, its sequence number, and its length before compression (0 if there was none).
	blockHeaderSize = 7
	// minCompressed is the size below which compression costs more than it saves.
	minCompressed = 256
)

// StartCompression begins to compress a client's connection if its capabilities ask for that. Further calls do nothing.
func (c *Conn) StartCompression() {
	if _, started := c.conn.(*compressedConn); started || c.Capabilities&Compression == 0 {
		return
	}
	codecs := &zstdCodecs
	if c.Capabilities&mysql.CLIENT_COMPRESS != 0 { // like the server, if a client offers both
		codecs = &zlibCodecs
	}
	c.conn, c.unread = &compressedConn{Conn: &prefixedConn{c.conn, slices.Clone(c.unread)}, codecs: codecs}, nil
}

// compressedConn is the server's end of a compressed connection. Codecs are large, so it holds none while it waits.
type compressedConn struct {
	net.Conn
	codecs   *sync.Pool
	sequence byte   // of the next block
	unread   []byte // of the last block
}

func (c *compressedConn) Read(p []byte) (n int, err error) {
	for len(c.unread) == 0 {
		c.unread, err = c.readBlock()
		if err != nil {
			return 0, err
		}
	}
	n = copy(p, c.unread)
	c.unread = c.unread[n:]
	if len(c.unread) == 0 {
		c.unread = nil // releases the block
	}
	return n, nil
}

func (c *compressedConn) readBlock() ([]byte, error) {
	d := decoder{rest: make([]byte, blockHeaderSize)}
	if _, err := io.ReadFull(c.Conn, d.rest); err != nil {
		return nil, err
	}
	length, sequence, original := d.fixed(3), d.fixed(1), d.fixed(3)
	c.sequence = byte(sequence) + 1
	block, err := io.ReadAll(io.LimitReader(c.Conn, int64(length))) // memory grows with the data that arrive
	switch {
	case err != nil:
		return nil, err
	case len(block) < int(length):
		return nil, io.ErrUnexpectedEOF
	case original == 0:
		return block, nil
	}
	codec := c.codecs.Get().(codec)
	defer c.codecs.Put(codec)
	data, err := codec.expand(block, int(original))
	if err != nil || len(data) != int(original) {
		return nil, Errorf(mysql.ER_NET_UNCOMPRESS_ERROR, "could not uncompress a packet")
	}
	return data, nil
}

var blocks = sync.Pool{New: func() any { return new([blockHeaderSize + bufferSize]byte) }}

// Write sends one block. p must not exceed bufferSize.
func (c *compressedConn) Write(p []byte) (int, error) {
	buffer := blocks.Get().(*[blockHeaderSize + bufferSize]byte)
	defer blocks.Put(buffer)
	block, original := buffer[:blockHeaderSize], len(p)
	if len(p) >= minCompressed {
		codec := c.codecs.Get().(codec)
		block = codec.compress(block, p)
		c.codecs.Put(codec)
	}
	if len(p) < minCompressed || len(block)-blockHeaderSize >= len(p) {
		block, original = append(block[:blockHeaderSize], p...), 0
	}
	le.PutUint32(block, uint32(len(block)-blockHeaderSize))
	le.PutUint32(block[3:], uint32(c.sequence)|uint32(original)<<8)
	c.sequence++
	if _, err := c.Conn.Write(block); err != nil {
		return 0, err
	}
	return len(p), nil
}

// codec is a compression algorithm at its fastest level.
type codec interface {
	// compress appends to dst.
	compress(dst, data []byte) []byte
	// expand stops soon after size bytes.
	expand(block []byte, size int) ([]byte, error)
}

var zlibCodecs = sync.Pool{New: func() any {
	w, _ := zlib.NewWriterLevel(nil, zlib.BestSpeed)
	return &zlibCodec{w: w}
}}

type zlibCodec struct {
	w *zlib.Writer
	r io.Reader
}

func (z *zlibCodec) compress(dst, data []byte) []byte {
	out := bytes.NewBuffer(dst)
	z.w.Reset(out)
	_, _ = z.w.Write(data) // writing to memory cannot fail
	_ = z.w.Close()
	return out.Bytes()
}

func (z *zlibCodec) expand(block []byte, size int) (_ []byte, err error) {
	if r, used := z.r.(zlib.Resetter); used {
		err = r.Reset(bytes.NewReader(block), nil)
	} else {
		z.r, err = zlib.NewReader(bytes.NewReader(block))
	}
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(z.r, int64(size)+1))
}

var zstdCodecs = sync.Pool{New: func() any {
	w, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(bufferSize))
	r, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
	return &zstdCodec{w, r}
}}

type zstdCodec struct {
	w *zstd.Encoder
	r *zstd.Decoder
}

func (z *zstdCodec) compress(dst, data []byte) []byte { return z.w.EncodeAll(data, dst) }

func (z *zstdCodec) expand(block []byte, size int) ([]byte, error) {
	return z.r.DecodeAll(block, make([]byte, 0, size))
}
