package binlog

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"os"
	"strings"
	"testing"

	"ha/mysqlctl/gtid"
)

// Previous_gtids survives encoding and decoding. Every dump tests that a server accepts the encoding.
func TestPreviousGTIDsRoundTrip(t *testing.T) {
	const a, b = "3e11fa47-71ca-11e1-9e33-c80aa9429562", "4e11fa47-71ca-11e1-9e33-c80aa9429562"
	for _, text := range []string{"", a + ":1", a + ":1-5:7-9," + b + ":3", a + ":tag:4-5", a + ":1-3:tag:4-5:zag:1," + b + ":_x:9"} {
		set := gtid.MustParse(text)
		var c gtidCollector
		if err := c.addPrevious(set.Binary()); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got, err := c.set(); err != nil || !got.Equal(set) {
			t.Errorf("%s was read as %s; %v", text, got, err)
		}
	}
}

// previous encodes a Previous_gtids event's body.
func previous(tagged bool, sources ...[]any) []byte {
	head := uint64(len(sources))
	if tagged {
		head = 1 | head<<8 | 1<<56
	}
	b := binary.LittleEndian.AppendUint64(nil, head)
	for _, s := range sources {
		sid, _ := hex.DecodeString(strings.Repeat(s[0].(string), 16))
		b = append(b, sid...)
		tag := s[1].(string)
		if tagged {
			b = append(append(b, byte(len(tag)<<1)), tag...)
		}
		runs := s[2:]
		b = binary.LittleEndian.AppendUint64(b, uint64(len(runs)/2))
		for _, n := range runs {
			b = binary.LittleEndian.AppendUint64(b, uint64(n.(int)))
		}
	}
	return b
}

func TestDecodePreviousGTIDs(t *testing.T) {
	a, b := "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa", "bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb"
	for want, body := range map[string][]byte{
		"":                                  previous(false),
		a + ":1-9":                          previous(false, []any{"aa", "", 1, 10}),
		a + ":1-9:12," + b + ":3":           previous(false, []any{"aa", "", 1, 10, 12, 13}, []any{"bb", "", 3, 4}),
		a + ":1-9," + b + ":3:tag:5":        previous(true, []any{"aa", "", 1, 10}, []any{"bb", "", 3, 4}, []any{"bb", "tag", 5, 6}),
		a + ":1-9," + b + ":only_tags:7-19": previous(true, []any{"aa", "", 1, 10}, []any{"bb", "only_tags", 7, 20}),
	} {
		var c gtidCollector
		if err := c.addPrevious(body); err != nil {
			t.Errorf("%s: %v", want, err)
			continue
		}
		got, err := c.set()
		if err != nil || !got.Equal(gtid.MustParse(want)) {
			t.Errorf("%s, %v, want %s", got, err, want)
		}
		for n := range body { // any truncation gives an error, not a panic
			if err := new(gtidCollector).addPrevious(body[:n]); !errors.Is(err, ErrUnreadable) && n < len(body) {
				t.Errorf("%s cut at %d: %v", want, n, err)
			}
		}
	}
}

// The last log of a server that was killed: Previous_gtids with tags, one source with
// tags only; DDL, XA, and two commits at its end that waited for an acknowledgement.
const crashed = "../testdata/crashed.binlog"

func TestReadBinlogOfACrashedServer(t *testing.T) {
	set, begun, err := readBinlog(crashed)
	if err != nil || !begun {
		t.Fatal(begun, err)
	}
	if want := gtid.MustParse("4fafe504-e6cd-11f1-a1e0-02fc00000001:1-42:some_tag:1-2,aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:only_tags:7"); !set.Equal(want) {
		t.Errorf("%s, want %s", set, want)
	}
	whole, err := os.ReadFile(crashed)
	if err != nil {
		t.Fatal(err)
	}
	// Truncated anywhere, the log has fewer transactions and gives no error.
	var last gtid.Set
	for n := range whole {
		got, _, err := readEvents(bytes.NewReader(whole[:n]), int64(n))
		if err != nil || !got.Contains(last) || !set.Contains(got) {
			t.Fatalf("cut at %d: %s, %v", n, got, err)
		}
		last = got
	}
}

func FuzzReadBinlog(f *testing.F) {
	whole, err := os.ReadFile(crashed)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Fuzz(func(t *testing.T, text []byte) {
		// They must not panic, nor hang.
		_, _, _ = readEvents(bytes.NewReader(text), int64(len(text)))
		_, _ = findTail(t.Context(), bytes.NewReader(text), int64(len(text)), gtid.MustParse("aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1"), func(string, string) bool { return true })
	})
}

func TestKeepsOpen(t *testing.T) {
	for query, want := range map[string]bool{"BEGIN": true, "XA START X'78',X'',1": true, "COMMIT": false, "DROP TABLE x": false, "SAVEPOINT a": true} {
		if keepsOpen(query) != want {
			t.Errorf("%s: %v", query, !want)
		}
	}
}
