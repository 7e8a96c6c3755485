package binlog

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/internal/fsutil"
	"ha/mysqlctl/gtid"
)

// Writer writes the transactions received from a source, byte for byte, to a binary log file. It is not
// safe for concurrent use.
type Writer struct {
	file      *watchedFile
	out       *bufio.Writer
	gtids     gtidCollector
	at        time.Time // commit time of the last complete transaction
	end       int64     // offset after the last complete transaction
	synced    int64     // bytes that are durable
	begun     *TxHeader // the transaction that is being written
	current   extent    // how much of that transaction is written
	checksums bool      // events end with a CRC32
}

// Create creates a binary log with two events: the given Format_description, and a Previous_gtids that holds the
// set before. The file appears only when both are written, and is durable once its directory is synced.
func Create(name string, format []byte, before gtid.Set) (*Writer, error) {
	head := append(bytes.Clone(replication.BinLogFileHeader), format...)
	head = append(head, previousGTIDs(format, before, int64(len(head)))...)
	part := name + ".part"
	err := WriteFile(part, os.O_TRUNC, func(out io.Writer) error {
		_, err := out.Write(head)
		return err
	})
	if err == nil {
		err = os.Rename(part, name)
	}
	if err != nil {
		return nil, err
	}
	l, _, err := Open(name)
	return l, err
}

// previousGTIDs builds a Previous_gtids event that is to be written at offset off.
func previousGTIDs(format []byte, before gtid.Set, off int64) []byte {
	b, body, timestamp := BuilderFor(format), before.Binary(), binary.LittleEndian.Uint32(format)
	if HasDomainGTIDs(format) {
		body = listBody(before)
		return b.event(timestamp, replication.MARIADB_GTID_LIST_EVENT, uint32(off)+b.size(body), 0, body)
	}
	return b.event(timestamp, replication.PREVIOUS_GTIDS_EVENT, uint32(off)+b.size(body), replication.LOG_EVENT_IGNORABLE_F, body)
}

// hasChecksums reports whether a Format_description event declares that events have checksums. The byte
// before that event's own checksum names the algorithm.
func hasChecksums(format []byte) bool {
	return replication.BinlogChecksum(format[len(format)-checksumSize-1]) == replication.BINLOG_CHECKSUM_ALG_CRC32
}

// Open opens a log for appending and truncates it after the last complete transaction. cut is the number of
// bytes removed. If the log's opening events are invalid, it returns ErrUnreadable and changes nothing.
func Open(name string) (l *Writer, cut int64, err error) { return OpenSynced(name, 0) }

// OpenSynced is like Open, but the parameter synced is the number of bytes known to have reached the disk. Damage
// within those bytes cannot come from an interrupted write, so it returns ErrUnreadable instead of truncating.
func OpenSynced(name string, synced int64) (l *Writer, cut int64, err error) {
	f, size, err := openFile(name, os.O_RDWR)
	if err != nil {
		return nil, 0, err
	}
	r := newLogReader(f, size)
	if err := r.verifyAll(context.Background(), synced); err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	l = &Writer{
		file:      &watchedFile{File: f},
		out:       bufio.NewWriterSize(nil, windowSize),
		gtids:     r.gtids,
		at:        r.committed,
		end:       r.intactEnd(),
		checksums: r.checksums,
	}
	if err := l.truncate(); err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return l, size - l.end, nil
}

// Verify checks that the first size bytes of a log (all, if size is negative) are complete transactions with
// valid checksums. It returns the GTID sets before and after those transactions.
func Verify(ctx context.Context, name string, size int64) (before, after gtid.Set, err error) {
	f, fileSize, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return before, after, err
	}
	defer f.Close()
	if size < 0 {
		size = fileSize
	}
	r := newLogReader(f, min(size, fileSize))
	if err := r.verifyAll(ctx, size); err != nil {
		return before, after, err
	}
	after, err = r.gtids.set()
	return r.previous, after, err
}

// ReadTransactions calls the function each for every complete transaction in a log, in order, and returns the
// GTID set at the end of the log. It reads only the GTID events, so a large transaction causes no delay.
func ReadTransactions(name string, each func(b TxHeader, off, end int64) error) (gtid.Set, error) {
	f, size, err := openFile(name, os.O_RDONLY)
	if err != nil {
		return gtid.Set{}, err
	}
	defer f.Close()
	r := newLogReader(f, size)
	err = r.transactions(func(t transaction) error {
		return each(TxHeader{UUID: uuidText(t.sid), Tag: t.tag, Number: t.number, At: t.at, Length: t.end - t.off}, t.off, t.end)
	})
	if err != nil {
		return gtid.Set{}, fmt.Errorf("%s: %w", name, err)
	}
	return r.gtids.set()
}

// logReader reads a file that a Writer wrote, in which only transactions follow the Previous_gtids event.
type logReader struct {
	*binlogReader
	end       int64     // offset after the last complete transaction
	committed time.Time // commit time of the last complete transaction
}

func newLogReader(file io.ReaderAt, size int64) *logReader {
	r := &logReader{binlogReader: newReader(file, size)}
	r.skim = true
	return r
}

// intactEnd returns the offset at which the intact part of the file ends.
func (r *logReader) intactEnd() int64 { return max(r.end, r.head) }

func (r *logReader) transactions(each func(transaction) error) error {
	r.each = func(t transaction) error {
		if t.off != max(r.intactEnd(), r.marker) { // a damaged GTID event was mistaken for an event of another type
			return fmt.Errorf("%w: no transaction begins at %d", ErrUnreadable, r.intactEnd())
		}
		if err := each(t); err != nil {
			return err
		}
		r.end = t.end
		r.committed = t.at
		return nil
	}
	return r.walk()
}

// verifyAll verifies the log up to the first damaged event, and fails if that event is in the part that was
// synced to disk. Later damage is not an error, because unsynced bytes may be garbage after a power loss.
func (r *logReader) verifyAll(ctx context.Context, synced int64) error {
	err := r.transactions(func(t transaction) error {
		_, err := r.verify(t.off, t.end)
		return cmp.Or(err, ctx.Err())
	})
	if err != nil && !errors.Is(err, ErrUnreadable) {
		return err
	}
	if !r.begun {
		return fmt.Errorf("%w: no Previous_gtids event", ErrUnreadable)
	}
	if _, err := r.verify(int64(len(replication.BinLogFileHeader)), r.head); err != nil {
		return fmt.Errorf("%w: file head: %w", ErrUnreadable, err)
	}
	if r.intactEnd() < synced {
		return fmt.Errorf("%w: %d bytes were synced to disk, but only the first %d are intact", ErrUnreadable, synced, r.intactEnd())
	}
	return nil
}

// DecodeSet decodes a GTID set in the binary format of COM_BINLOG_DUMP_GTID and Previous_gtids events.
func DecodeSet(text []byte) (gtid.Set, error) {
	var c gtidCollector
	if err := c.addPrevious(text); err != nil {
		return gtid.Set{}, err
	}
	return c.set()
}

// truncate discards everything after the last complete transaction, and syncs the file.
func (l *Writer) truncate() error {
	l.begun = nil
	l.current = extent{}
	l.out.Reset(l.file)
	err := l.file.Truncate(l.end)
	l.file.remember()
	if err == nil {
		_, err = l.file.Seek(l.end, io.SeekStart)
	}
	if err == nil {
		err = fsutil.Sync(l.file.File)
	}
	l.synced = l.end
	return err
}

// Begin writes the first event of a transaction, which must not be in the log already.
func (l *Writer) Begin(b *TxHeader, event []byte) error {
	if l.begun != nil {
		return fmt.Errorf("%s begins inside transaction %s", b, l.begun)
	}
	current, err := beginExtent(b, event, l.checksums)
	if err != nil {
		return err
	}
	l.begun = b
	l.current = current
	return l.Append(event)
}

// Append writes the next event of the current transaction.
func (l *Writer) Append(event []byte) error {
	complete, err := l.current.add(event)
	if err != nil {
		return fmt.Errorf("an event of %d bytes is outside any transaction, or exceeds its transaction's length (current transaction: %v)", len(event), l.begun)
	}
	if _, err := l.out.Write(event); err != nil || !complete {
		return err
	}
	b := l.begun
	l.gtids.addEnded(b, &l.current)
	l.end = l.end + l.current.size
	l.at = b.At
	l.begun = nil
	return nil
}

// AtBoundary reports whether the log ends between transactions, rather than in the middle of one.
func (l *Writer) AtBoundary() bool { return l.begun == nil }

// Size returns the offset after the last complete transaction.
func (l *Writer) Size() int64 { return l.end }

// LastCommit returns the commit time of the last complete transaction, or the zero time.
func (l *Writer) LastCommit() time.Time { return l.at }

// Set returns the GTIDs in this log and all earlier logs.
func (l *Writer) Set() (gtid.Set, error) { return l.gtids.set() }

// Sync makes all writes durable. After an error, the writes since the last Sync are in an unknown
// state and the log must be closed.
func (l *Writer) Sync() error {
	if l.synced == l.end && l.begun == nil {
		return nil
	}
	err := l.out.Flush()
	if err == nil {
		err = fsutil.Sync(l.file.File)
	}
	if err == nil {
		l.synced = l.end
	}
	return err
}

// Close syncs and closes the log, and discards a partly written transaction. If the sync fails, the
// log is truncated to its durable part.
func (l *Writer) Close() error {
	err := l.Sync()
	if err != nil {
		l.end = l.synced
	}
	if err != nil || l.begun != nil {
		err = errors.Join(err, l.truncate())
	}
	return errors.Join(err, l.file.Close())
}
