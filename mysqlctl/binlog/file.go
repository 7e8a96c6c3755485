package binlog

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// LogFile is a binary log that is being written, of what a dump sends: the transactions
// are byte for byte the server's, the rest says what comes before them. Its methods
// are for one goroutine.
type LogFile struct {
	file   *os.File
	out    *bufio.Writer
	gtids  gtidCollector
	at     time.Time // of the last whole transaction
	end    int64     // of it
	synced int64     // that much is durable
	begun  *Begun    // the transaction that is being written
	left   int64     // so much of it is to come
}

// CreateLog makes a log that follows on before; it has its name when its head is whole,
// and is durable when its directory is synced. format is the event with which a dump
// describes those that follow it.
func CreateLog(name string, format []byte, before gtid.Set) (*LogFile, error) {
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
	l, _, err := OpenLog(name)
	return l, err
}

// previousGTIDs makes the event that says what is in the logs before, which is to
// stand at off.
func previousGTIDs(format []byte, before gtid.Set, off int64) []byte {
	body := before.Binary()
	size := headerSize + len(body)
	sum := hasChecksums(format)
	if sum {
		size += checksumSize
	}
	e := make([]byte, headerSize, size)
	copy(e, format[:headerSize]) // when, by which server
	e[4] = byte(replication.PREVIOUS_GTIDS_EVENT)
	binary.LittleEndian.PutUint32(e[sizeOffset:], uint32(size))
	binary.LittleEndian.PutUint32(e[sizeOffset+4:], uint32(off)+uint32(size))
	binary.LittleEndian.PutUint16(e[flagsOffset:], replication.LOG_EVENT_IGNORABLE_F)
	e = append(e, body...)
	if sum {
		e = binary.LittleEndian.AppendUint32(e, crc32.ChecksumIEEE(e))
	}
	return e
}

// hasChecksums tells whether the events that format describes end with one: it says so
// before its own.
func hasChecksums(format []byte) bool {
	return replication.BinlogChecksum(format[len(format)-checksumSize-1]) == replication.BINLOG_CHECKSUM_ALG_CRC32
}

// OpenLog opens a log for appending, and cuts off what follows its last whole transaction:
// what was being written when the writer died. cut is how much that was.
// ErrUnreadable means that it is not a log, or that its head is damaged; it is left as it is.
func OpenLog(name string) (l *LogFile, cut int64, err error) { return OpenSyncedLog(name, 0) }

// OpenSyncedLog is OpenLog for a log whose first synced bytes are known to have been durable.
// A defect within them is damage and not an interrupted write: the result is ErrUnreadable.
func OpenSyncedLog(name string, synced int64) (l *LogFile, cut int64, err error) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return nil, 0, err
	}
	if l, cut, err = openLog(f, synced); err == nil {
		return l, cut, nil
	}
	return nil, 0, errors.Join(err, f.Close())
}

func openLog(f *os.File, synced int64) (*LogFile, int64, error) {
	st, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	r := newLogReader(f, st.Size())
	if err := r.verifyAll(context.Background(), synced); err != nil {
		return nil, 0, err
	}
	l := &LogFile{file: f, out: bufio.NewWriterSize(f, windowSize), gtids: r.gtids, at: r.committed, end: r.whole()}
	return l, st.Size() - l.end, l.toEnd()
}

// VerifyLog checks that the first size bytes of a log, or all of it if size is negative, are
// whole transactions with right checksums. It returns what the log holds at its start and
// at that point.
func VerifyLog(ctx context.Context, name string, size int64) (before, after gtid.Set, err error) {
	f, err := os.Open(name)
	if err != nil {
		return before, after, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return before, after, err
	}
	if size < 0 {
		size = st.Size()
	}
	r := newLogReader(f, min(size, st.Size()))
	if err := r.verifyAll(ctx, size); err != nil {
		return before, after, err
	}
	after, err = r.gtids.set()
	return r.previous, after, err
}

// ReadLog calls each for the whole transactions of a log, in their order, with where they begin
// and end in the file. It returns what the log holds after them. Only the first event of each
// transaction is read, so a large one causes no delay.
func ReadLog(name string, each func(b Begun, off, end int64) error) (gtid.Set, error) {
	f, err := os.Open(name)
	if err != nil {
		return gtid.Set{}, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return gtid.Set{}, err
	}
	r := newLogReader(f, st.Size())
	err = r.transactions(func(t transaction) error {
		return each(Begun{UUID: uuidText(t.sid), Tag: t.tag, Number: t.number, At: t.at, Length: t.end - t.off}, t.off, t.end)
	})
	if err != nil {
		return gtid.Set{}, fmt.Errorf("%s: %w", name, err)
	}
	return r.gtids.set()
}

// logReader reads what a LogFile wrote: a head, and then nothing but transactions.
type logReader struct {
	binlogReader
	end       int64     // of the last whole transaction
	committed time.Time // of that transaction
}

func newLogReader(file io.ReaderAt, size int64) *logReader {
	r := &logReader{binlogReader: binlogReader{file: file, size: size, parser: replication.NewBinlogParser(), skim: true}}
	r.parser.SetVerifyChecksum(true)
	return r
}

// whole is where the intact part of the file ends.
func (r *logReader) whole() int64 { return max(r.end, r.head) }

func (r *logReader) transactions(each func(transaction) error) error {
	r.each = func(t transaction) error {
		if t.off != r.whole() { // a damaged GTID event was taken for another kind
			return fmt.Errorf("%w: no transaction begins at %d", ErrUnreadable, r.whole())
		}
		if err := each(t); err != nil {
			return err
		}
		r.end, r.committed = t.end, t.at
		return nil
	}
	return r.walk()
}

// verifyAll reads up to the first defect, which must not lie within the first synced bytes.
// What was not synced may be anything after a power loss.
func (r *logReader) verifyAll(ctx context.Context, synced int64) error {
	err := r.transactions(func(t transaction) error {
		_, err := r.verify(t.off, t.end)
		return cmp.Or(err, ctx.Err())
	})
	if err != nil && !errors.Is(err, ErrUnreadable) {
		return err
	}
	if !r.begun {
		return fmt.Errorf("%w: it has no Previous_gtids", ErrUnreadable)
	}
	if _, err := r.verify(int64(len(replication.BinLogFileHeader)), r.head); err != nil {
		return fmt.Errorf("%w: its head: %w", ErrUnreadable, err)
	}
	if r.whole() < synced {
		return fmt.Errorf("%w: %d bytes were synced, and only the first %d are intact", ErrUnreadable, synced, r.whole())
	}
	return nil
}

// DecodeSet reads a set as a replica sends it, and as Previous_gtids has it.
func DecodeSet(text []byte) (gtid.Set, error) {
	var c gtidCollector
	if err := c.addPrevious(text); err != nil {
		return gtid.Set{}, err
	}
	return c.set()
}

// toEnd makes the end of the last whole transaction that of the file.
func (l *LogFile) toEnd() error {
	l.begun, l.left = nil, 0
	l.out.Reset(l.file)
	err := l.file.Truncate(l.end)
	if err == nil {
		_, err = l.file.Seek(l.end, io.SeekStart)
	}
	if err == nil {
		err = l.file.Sync()
	}
	l.synced = l.end
	return err
}

// Begin writes the first event of a transaction. It must not be in the log.
func (l *LogFile) Begin(b *Begun, event []byte) error {
	if l.begun != nil {
		return fmt.Errorf("%s begins in %s", b, l.begun)
	}
	if b.Length < int64(len(event)) {
		return fmt.Errorf("%s does not say how long it is", b)
	}
	l.begun, l.left = b, b.Length
	return l.Append(event)
}

// Append writes a further event of it.
func (l *LogFile) Append(event []byte) error {
	if l.begun == nil || int64(len(event)) > l.left {
		return fmt.Errorf("an event of %d bytes belongs to no transaction (last: %v)", len(event), l.begun)
	}
	if _, err := l.out.Write(event); err != nil {
		return err
	}
	if l.left -= int64(len(event)); l.left > 0 {
		return nil
	}
	b := l.begun
	l.gtids.addText(b.UUID, b.Tag, b.Number, b.Number)
	l.end, l.at, l.begun = l.end+b.Length, b.At, nil
	return nil
}

// Whole tells whether no transaction is half written.
func (l *LogFile) Whole() bool { return l.begun == nil }

// Size is where the last whole transaction ends.
func (l *LogFile) Size() int64 { return l.end }

// At is when the last whole transaction was committed; zero if there is none.
func (l *LogFile) At() time.Time { return l.at }

// Set is what the log and those before it hold.
func (l *LogFile) Set() (gtid.Set, error) { return l.gtids.set() }

// Sync makes all that was written durable. After an error nothing can be said of what
// was written since the last time: the log has to be closed.
func (l *LogFile) Sync() error {
	if l.synced == l.end && l.begun == nil {
		return nil
	}
	err := l.out.Flush()
	if err == nil {
		err = l.file.Sync()
	}
	if err == nil {
		l.synced = l.end
	}
	return err
}

// Close syncs and closes it, without a transaction that is half written. After an error
// the log ends where it was durable.
func (l *LogFile) Close() error {
	err := l.Sync()
	if err != nil {
		l.end = l.synced
	}
	if err != nil || l.begun != nil {
		err = errors.Join(err, l.toEnd())
	}
	return errors.Join(err, l.file.Close())
}
