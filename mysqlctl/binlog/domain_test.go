package binlog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// MariaDB 10.11 wrote the files in testdata/mariadb: two binary logs, with log_bin_compress, and the relay logs
// of a replica that received them. They hold DDL, InnoDB and MyISAM rows, XA, a savepoint, CREATE TABLE ... SELECT,
// statements with user variables, and a second domain. Transaction 3-7-2 spans three relay logs.
const (
	firstDomainLog  = "testdata/mariadb/bin.000001"
	secondDomainLog = "testdata/mariadb/bin.000002"
	domainState     = "0-1-11,3-7-2"
)

func mustRead(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func mustWrite(t *testing.T, name string, text []byte) {
	t.Helper()
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestDomainSetAtEveryTransaction(t *testing.T) {
	// The offsets are those of SHOW BINLOG EVENTS.
	for _, c := range []struct {
		file   string
		offset int64
		want   string
	}{
		{firstDomainLog, 4, ""}, {firstDomainLog, 322, ""}, {firstDomainLog, 445, "0-1-1"}, {firstDomainLog, 661, "0-1-2"},
		{firstDomainLog, 1021, "0-1-4"}, {firstDomainLog, 1258, "0-1-5"}, {firstDomainLog, 1558, "0-1-6"}, {firstDomainLog, 1727, "0-1-7"},
		{secondDomainLog, 4, "0-1-7"}, {secondDomainLog, 610, "0-1-7,3-7-1"}, {secondDomainLog, 13652, "0-1-7,3-7-2"},
		{secondDomainLog, 13974, "0-1-8,3-7-2"}, {secondDomainLog, 14206, "0-1-9,3-7-2"}, {secondDomainLog, 14570, domainState},
	} {
		if got, err := SetAt(c.file, c.offset); err != nil || got.String() != c.want {
			t.Errorf("%s at %d: %q, %v; want %q", c.file, c.offset, got, err, c.want)
		}
	}
	for _, inside := range []int64{0, 611, 652, 13404, 13621, 13806, 14102, 14571} {
		if got, err := SetAt(secondDomainLog, inside); err == nil {
			t.Errorf("offset %d is not between transactions, but gave %q", inside, got)
		}
	}
}

func TestDomainLogCutAtAnyByte(t *testing.T) {
	log := mustRead(t, firstDomainLog)
	ends := []int{445, 661, 812, 1021, 1258, 1558, 1686}
	for size := 285; size <= len(log); size++ {
		complete, exact := slices.BinarySearch(ends, size)
		if exact {
			complete++
		}
		want := gtid.DomainGTID{ServerID: 1, Number: uint64(complete)}.Through()
		if got, _, err := readEvents(bytes.NewReader(log), int64(size)); err != nil || !got.Equal(want) {
			t.Fatalf("cut at %d: %q, %v; want %q", size, got, err, want)
		}
	}
}

func TestDomainHeadAndEnd(t *testing.T) {
	head, err := ReadHead(bytes.NewReader(mustRead(t, secondDomainLog)), false)
	if err != nil || head.Before.String() != "0-1-7" || head.First.IsZero() {
		t.Errorf("head: %+v, %v", head, err)
	}
	if set, at, err := ReadEnd(secondDomainLog); err != nil || set.String() != domainState || at.Before(head.First) {
		t.Errorf("end: %q at %v, %v", set, at, err)
	}
}

func TestDomainLogEncrypted(t *testing.T) {
	format, err := ReadFormat(firstDomainLog)
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "bin.000001")
	start := BuilderFor(format).event(0, replication.MARIADB_START_ENCRYPTION_EVENT, 0, 0, make([]byte, 17))
	mustWrite(t, name, slices.Concat(replication.BinLogFileHeader, format, start, []byte("ciphertext")))
	_, lastErr := LastSet([]string{name})
	_, relayErr := Received([]string{name})
	if !errors.Is(lastErr, ErrUnreadable) || !errors.Is(relayErr, ErrUnreadable) || !IsEncrypted(name) || IsEncrypted(firstDomainLog) {
		t.Errorf("LastSet: %v; Received: %v; IsEncrypted: %v", lastErr, relayErr, IsEncrypted(name))
	}
}

func TestDomainStreamIsWrittenInPieces(t *testing.T) {
	format, err := ReadFormat(secondDomainLog)
	if err != nil {
		t.Fatal(err)
	}
	format[flagsOffset] &^= inUse // as a source sends it
	name := filepath.Join(t.TempDir(), "copy")
	w, err := Create(name, format, gtid.DomainGTID{ServerID: 1, Number: 7}.Through())
	if err != nil {
		t.Fatal(err)
	}
	log, decoder, ends := mustRead(t, secondDomainLog), NewDecoder(), 0
	copy(log[magicSize:], format)
	for off := int64(magicSize); off < int64(len(log)); {
		size, _, _ := EventAt(bytes.NewReader(log), off)
		for from := off; from < off+size; from += 1000 {
			to := min(from+1000, off+size)
			sent, wanted, err := decoder.Read(Piece{Raw: log[from:to], First: from == off, Last: to == off+size})
			switch {
			case err != nil || !wanted || sent.Format:
			case sent.Begins != nil:
				err = w.Begin(sent.Begins, sent.Raw)
			default:
				err = w.Append(sent.Raw)
			}
			if err != nil || sent.Ends && !w.AtBoundary() {
				t.Fatalf("at %d: %v, ends %v", from, err, sent.Ends)
			}
			if sent.Ends {
				ends++
			}
		}
		off += size
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if before, after, err := Verify(t.Context(), name, -1); err != nil || before.String() != "0-1-7" || after.String() != domainState || ends != 6 {
		t.Errorf("%d transactions from %q to %q, %v", ends, before, after, err)
	}
}

// relayLogs copies the relay logs, so that a test can damage them.
func relayLogs(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("testdata/mariadb/relay.*")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for i, name := range files {
		files[i] = filepath.Join(dir, filepath.Base(name))
		mustWrite(t, files[i], mustRead(t, name))
	}
	return files
}

func TestReadRelayFindsFirstUnapplied(t *testing.T) {
	files := relayLogs(t)
	for _, c := range []struct {
		executed, file, source string
		sourceOffset           int64
	}{
		{"", files[1], "bin.000001", 322},
		{"0-1-2", files[1], "bin.000001", 661},
		{"0-1-7,3-7-1", files[3], "bin.000002", 610},
		{"0-1-7,3-7-2", files[5], "bin.000002", 13652},
		{domainState, "", "", 0},
	} {
		executed, _ := gtid.Parse(c.executed)
		got, err := ReadRelay(files, executed)
		if err != nil || got.Received.String() != domainState || got.File != c.file || got.SourceFile != c.source || got.SourceOffset != c.sourceOffset {
			t.Fatalf("after %q: %+v, %v", c.executed, got, err)
		}
		if got.File != "" && !isDomainStart(mustRead(t, got.File)[got.Offset:]) {
			t.Errorf("after %q: no GTID event at %d", c.executed, got.Offset)
		}
	}
}

func TestReadRelayCountsOnlyCompleteTransactions(t *testing.T) {
	files := relayLogs(t)
	check := func(what string, files []string, want string) {
		t.Helper()
		if got, err := Received(files); err != nil || got.String() != want {
			t.Errorf("%s: %q, %v; want %q", what, got, err, want)
		}
	}
	check("the end is in a file that is missing", files[:5], "0-1-7,3-7-1")
	check("the source sent the transaction again", slices.Concat(files[:4], files[3:]), domainState)
	check("the start was purged", files[4:], "0-1-11")
	last := mustRead(t, files[5])
	for cut := 1; cut < 118; cut++ { // the size of the last transaction
		mustWrite(t, files[5], last[:len(last)-cut])
		check("torn", files, "0-1-10,3-7-2")
		check("torn, and restarted", append(files[:6:6], files[0]), "0-1-10,3-7-2")
		mustWrite(t, files[5], slices.Concat(last[:len(last)-cut], make([]byte, 4096)))
		check("torn, with zeros", files, "0-1-10,3-7-2")
	}
	mustWrite(t, files[5], slices.Concat(last, make([]byte, 4096)))
	mustWrite(t, files[0], nil)
	check("zeros, and an empty file", append(files[:6:6], files[0]), domainState)
	last[len(last)-130] ^= 1
	mustWrite(t, files[5], last)
	if got, err := Received(files); !errors.Is(err, ErrUnreadable) {
		t.Errorf("damaged: %q, %v", got, err)
	}
}
