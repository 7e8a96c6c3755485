// This file reads MySQL's compressed transactions.

package binlog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/klauspost/compress/zstd"
)

// payloadBuffers are reused from one compressed transaction to the next.
type payloadBuffers struct {
	packed, events bufio.Reader
	zstd           *zstd.Decoder // has no goroutines, and so need not be closed
}

// eachCompressed calls each with the first bytes of every event in a compressed transaction: at least the header, and
// at most threadEnd. It decompresses the transaction as a stream, because it may not fit in memory.
func (r *binlogReader) eachCompressed(e event, each func(start []byte)) (err error) {
	end := e.end()
	if r.checksums {
		end -= checksumSize
	}
	body := io.NewSectionReader(r.file, e.off+headerSize, end-e.off-headerSize)
	packed := &r.payload.packed
	packed.Reset(body)
	compression := uint64(replication.NONE)
	for {
		field, err := packedInt(packed)
		if err != nil {
			return err
		}
		if field == replication.OTW_PAYLOAD_HEADER_END_MARK {
			break
		}
		if _, err := packedInt(packed); err != nil { // skip the length of the field
			return err
		}
		value, err := packedInt(packed)
		if err != nil {
			return err
		}
		if field == replication.OTW_PAYLOAD_COMPRESSION_TYPE_FIELD {
			compression = value
		}
	}
	switch compression {
	case replication.NONE:
		return eachEventStart(packed, each)
	case replication.ZSTD:
		p := &r.payload
		if p.zstd == nil {
			p.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true))
			if err != nil {
				return err
			}
		}
		if err := p.zstd.Reset(packed); err != nil {
			return err
		}
		p.events.Reset(p.zstd)
		return eachEventStart(&p.events, each)
	}
	return fmt.Errorf("unknown compression type %d", compression)
}

func eachEventStart(events *bufio.Reader, each func(start []byte)) error {
	for {
		start, err := events.Peek(threadEnd)
		switch {
		case err != nil && !errors.Is(err, io.EOF):
			return err
		case len(start) == 0:
			return nil
		case len(start) < headerSize:
			return io.ErrUnexpectedEOF
		}
		size := int(binary.LittleEndian.Uint32(start[sizeOffset:]))
		if size < headerSize {
			return fmt.Errorf("invalid compressed event of %d bytes", size)
		}
		each(start[:min(size, len(start))])
		if _, err := events.Discard(size); err != nil {
			return err
		}
	}
}

// packedInt reads MySQL's length-encoded integer.
func packedInt(r io.ByteReader) (uint64, error) {
	first, err := r.ReadByte()
	if err != nil || first < 251 {
		return uint64(first), err
	}
	n := map[byte]int{252: 2, 253: 3, 254: 8}[first]
	if n == 0 {
		return 0, fmt.Errorf("invalid first byte %d of a length-encoded integer", first)
	}
	var value uint64
	for i := range n {
		b, err := r.ReadByte()
		if err != nil {
			return 0, err
		}
		value |= uint64(b) << (8 * i)
	}
	return value, nil
}
