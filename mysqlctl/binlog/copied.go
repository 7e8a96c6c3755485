// This file decodes a binary log that arrives as a stream.

package binlog

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/go-mysql-org/go-mysql/replication"
)

// ReadCopy reads a binary log from a stream, and passes on its events as a [Decoder] does those of a source.
// It fails if the stream ends inside a transaction.
func ReadCopy(r io.Reader, each func(Event) error) error {
	in, buf := bufio.NewReader(r), make([]byte, pieceSize)
	if _, err := io.ReadFull(in, buf[:magicSize]); err != nil {
		return err
	}
	if !bytes.Equal(buf[:magicSize], replication.BinLogFileHeader) {
		return fmt.Errorf("%w: the stream is not a binary log", ErrUnreadable)
	}
	for events := NewDecoder(); ; {
		header, err := in.Peek(headerSize)
		switch {
		case errors.Is(err, io.EOF) && len(header) == 0 && !events.current.open:
			return nil
		case err != nil:
			return fmt.Errorf("the binary log is incomplete: %w", err)
		}
		size := int64(binary.LittleEndian.Uint32(header[sizeOffset:]))
		if size < headerSize {
			return fmt.Errorf("%w: an event of %d bytes is too short", ErrUnreadable, size)
		}
		for left := size; left > 0; {
			p := Piece{Raw: buf[:min(left, pieceSize)], First: left == size, Last: left <= pieceSize}
			left -= int64(len(p.Raw))
			if _, err := io.ReadFull(in, p.Raw); err != nil {
				return fmt.Errorf("the binary log is incomplete: %w", err)
			}
			event, wanted, err := events.Read(p)
			if err == nil && wanted {
				err = each(event)
			}
			if err != nil {
				return err
			}
		}
	}
}
