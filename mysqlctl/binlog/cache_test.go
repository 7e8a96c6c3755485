package binlog

import (
	"encoding/binary"
	"flag"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"
)

var largeMB = flag.Int("large", 64, "MB that the large transaction has where a log is read; 4000 at most")

// largeLog writes a log whose last transaction has one event of the given size.
func largeLog(t *testing.T, name string, size int) {
	t.Helper()
	log := crashedLog(t)[:crashedBefore]
	header := func(kind replication.EventType, body int) []byte {
		e := make([]byte, headerSize, headerSize+body+checksumSize)
		e[4] = byte(kind)
		binary.LittleEndian.PutUint32(e[sizeOffset:], uint32(headerSize+body+checksumSize))
		return e
	}
	const gtidBody = 1 + 16 + 8 + 1 + 8 + 8 + 7 + 9 + 4
	e := header(replication.GTID_EVENT, gtidBody)
	e = append(e, 0)
	e = append(e, "0123456789abcdef"...)
	e = binary.LittleEndian.AppendUint64(e, 7) // the number
	e = append(e, 2)                           // logical timestamps follow
	e = append(e, make([]byte, 8+8+7)...)
	e = append(e, 0xfe) // the length has eight bytes
	e = binary.LittleEndian.AppendUint64(e, uint64(headerSize+gtidBody+checksumSize+headerSize+size+checksumSize))
	e = binary.LittleEndian.AppendUint32(e, 90700)
	log = append(log, binary.LittleEndian.AppendUint32(e, crc32.ChecksumIEEE(e))...)

	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	large := header(replication.TRANSACTION_PAYLOAD_EVENT, size)
	sum := crc32.NewIEEE()
	out := io.MultiWriter(f, sum)
	_, err = f.Write(log)
	if err == nil {
		_, err = out.Write(large)
	}
	some := make([]byte, 1<<20)
	for left := size; left > 0 && err == nil; left -= len(some) {
		_, err = out.Write(some[:min(left, len(some))])
	}
	if err == nil {
		err = binary.Write(f, binary.LittleEndian, sum.Sum32())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A repeated request for a stopped server's position does not read the log again.
func TestUnchangedLogIsReadOnce(t *testing.T) {
	name := filepath.Join(t.TempDir(), "binlog.000001")
	largeLog(t, name, *largeMB*1e6)
	var o readCache
	var took [2]time.Duration
	for i := range took {
		began := time.Now()
		set, begun, err := o.read(name)
		took[i] = time.Since(began)
		if err != nil || !begun || !set.Has("30313233-3435-3637-3839-616263646566", "", 7) {
			t.Fatal(set, begun, err)
		}
	}
	t.Logf("%d MB: %s, and asked again %s", *largeMB, took[0], took[1])
	if took[1] > took[0]/2 {
		t.Errorf("first read took %s, second %s", took[0], took[1])
	}

	st, err := os.Stat(name)
	if err == nil {
		err = os.Truncate(name, st.Size()-1)
	}
	if err != nil {
		t.Fatal(err)
	}
	if set, begun, err := o.read(name); err != nil || !begun || set.Has("30313233-3435-3637-3839-616263646566", "", 7) {
		t.Errorf("a partial transaction counts as complete: %s, %v", set, err)
	}
}
