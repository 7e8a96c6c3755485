package binlog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/klauspost/compress/zstd"

	"ha/mysqlctl/gtid"
)

// Head holds what the first events of a binary log record: the earlier GTIDs and the first commit time.
type Head struct {
	Before gtid.Set  // the GTIDs in earlier logs
	First  time.Time // commit time of the first transaction, or zero if there is none
}

const (
	firstRead = 64 << 10
	maxRead   = 64 << 20 // a GTID set can be long
)

// ReadHead reads the start of a binary log, up to its first transaction. packed means that the log is compressed.
func ReadHead(in io.Reader, packed bool) (Head, error) {
	if packed {
		z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return Head{}, err
		}
		defer z.Close()
		in = z
	}
	var text []byte
	for want := firstRead; ; want *= 4 {
		more, err := io.ReadAll(io.LimitReader(in, int64(want-len(text))))
		if err != nil {
			return Head{}, decompressError(err)
		}
		text = append(text, more...)
		h, begun, err := parseHead(text)
		all := len(text) < want || want >= maxRead
		switch {
		case err != nil:
			return h, err
		case begun && (all || !h.First.IsZero()):
			return h, nil
		case all:
			return h, fmt.Errorf("%w: no Previous_gtids event", ErrUnreadable)
		}
	}
}

// parseHead parses the first bytes of a binary log. begun reports whether they include the Previous_gtids event.
func parseHead(text []byte) (h Head, begun bool, err error) {
	r := newReader(bytes.NewReader(text), int64(len(text)))
	if !bytes.HasPrefix(text, replication.BinLogFileHeader) {
		return h, false, fmt.Errorf("%w: the file begins with % x and may be encrypted", ErrUnreadable, text[:min(4, len(text))])
	}
	for off := int64(len(replication.BinLogFileHeader)); off < r.size; {
		e, err := r.header(off)
		if errors.Is(err, errTorn) {
			break
		}
		if err != nil {
			return h, r.begun, err
		}
		if e.kind == replication.MARIADB_GTID_EVENT {
			start, err := r.domainStart(e)
			if errors.Is(err, errTorn) {
				break
			}
			return Head{r.previous, start.at}, r.begun, err
		}
		if e.kind != replication.GTID_EVENT && e.kind != replication.GTID_TAGGED_LOG_EVENT {
			if off, err = r.step(off); errors.Is(err, errTorn) {
				break
			} else if err != nil {
				return h, r.begun, err
			}
			continue
		}
		parsed, err := r.parse(e)
		if err != nil {
			return h, r.begun, err
		}
		g, err := gtidOf(parsed)
		return Head{r.previous, commitTime(g)}, r.begun, err
	}
	return Head{Before: r.previous}, r.begun, nil
}

// ReadEnd returns the GTID set at the end of a log and the last commit time, which is zero if the
// log has no transaction. The log may be written concurrently.
func ReadEnd(name string) (set gtid.Set, at time.Time, err error) {
	return new(Times).ReadEnd(name)
}

// ReadEnd is like the function [ReadEnd], and adds the log's transactions to t.
func (t *Times) ReadEnd(name string) (set gtid.Set, at time.Time, err error) {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return set, at, err
	}
	defer f.Close()
	r := &binlogReader{file: f, size: size, parser: replication.NewBinlogParser()}
	r.each = func(tx transaction) error {
		at = tx.at
		t.Add(TxHeader{UUID: uuidText(tx.sid), Tag: tx.tag, Number: tx.number, At: tx.at})
		return nil
	}
	if err := r.walk(); err != nil {
		return set, at, err
	}
	set, err = r.gtids.set()
	return set, at, err
}

// SetAt returns the GTID set of a binary log at an offset, which must lie between two transactions.
func SetAt(name string, offset int64) (gtid.Set, error) {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return gtid.Set{}, err
	}
	defer f.Close()
	if offset < magicSize || offset > size {
		return gtid.Set{}, fmt.Errorf("%s has %d bytes, so there is no event at offset %d", name, size, offset)
	}
	head, err := ReadHead(io.NewSectionReader(f, 0, size), false)
	if err != nil {
		return gtid.Set{}, fmt.Errorf("%s: %w", name, err)
	}
	r := newReader(f, offset)
	if err := r.walk(); err != nil {
		return gtid.Set{}, fmt.Errorf("%s: %w", name, err)
	}
	if r.torn > 0 {
		return gtid.Set{}, fmt.Errorf("%s: offset %d is inside the event or transaction that begins at %d", name, offset, r.torn)
	}
	set, err := r.gtids.set()
	return set.Union(head.Before), err // the offset may precede Previous_gtids
}

// encryptedMagic is the first four bytes of a binary log that was written with binlog_encryption=ON.
var encryptedMagic = []byte{0xfd, 'b', 'i', 'n'}

// IsEncrypted reports whether a binary log file is encrypted.
func IsEncrypted(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	magic := make([]byte, len(encryptedMagic))
	if _, err := io.ReadFull(f, magic); err != nil || bytes.Equal(magic, encryptedMagic) {
		return err == nil
	}
	formatSize, _, err := EventAt(f, magicSize) // MariaDB announces encryption in the second event
	if err != nil {
		return false
	}
	header := make([]byte, headerSize)
	_, err = f.ReadAt(header, magicSize+formatSize)
	return err == nil && startsEncryption(header)
}

// maxFormatSize is an upper bound on the size of a valid Format_description event.
const maxFormatSize = 256 << 10

// ReadFormat returns the Format_description event of a log.
func ReadFormat(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, _, err := EventAt(f, magicSize)
	if err != nil || size > maxFormatSize {
		return nil, cmp.Or(err, errors.New("the first event is not a format description"))
	}
	e := make([]byte, size)
	_, err = f.ReadAt(e, magicSize)
	return e, err
}

// EventAt reads the size of the event at offset off, and its end position in the source's log.
func EventAt(f io.ReaderAt, off int64) (size int64, pos uint32, err error) {
	head := make([]byte, headerSize)
	if _, err := f.ReadAt(head, off); err != nil {
		return 0, 0, err
	}
	size = int64(binary.LittleEndian.Uint32(head[sizeOffset:]))
	if size < headerSize {
		return 0, 0, errors.New("invalid event length")
	}
	return size, binary.LittleEndian.Uint32(head[endOffset:]), nil
}
