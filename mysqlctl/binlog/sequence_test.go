package binlog

import (
	"bytes"
	"errors"
	"testing"
)

// Wherever a real log is cut, a Sequence finds the same transactions as the reader of files.
// It also notices a changed bit anywhere after the event that says whether there are checksums.
func TestSequenceOnDamagedLogs(t *testing.T) {
	read := func(log []byte) (*Sequence, error) {
		s := NewSequence(bytes.NewReader(log))
		return s, s.Each(func(Event, int64) error { return nil }, func(int64) {})
	}
	for _, name := range []string{secondDomainLog, "../testdata/crashed.binlog"} {
		log := mustRead(t, name)
		format, err := ReadFormat(name)
		if err != nil {
			t.Fatal(err)
		}
		for n := len(log); n > magicSize+len(format); n -= len(log)/300 | 1 {
			file := newReader(bytes.NewReader(log), int64(n))
			if err := file.walk(); err != nil {
				t.Fatal(err)
			}
			want, _ := file.gtids.set()
			s, err := read(log[:n])
			if seen, _ := s.Seen(); !s.Head.Before.Union(seen).Equal(want) || (err != nil) != (file.torn > 0) || err != nil && !errors.Is(err, ErrIncomplete) {
				t.Fatalf("%d bytes of %s: got %s, want %s; %v", n, name, seen, want, err)
			}
			changed := bytes.Clone(log)
			changed[n-1] ^= 1 << (n % 8)
			if _, err := read(changed); err == nil {
				t.Fatalf("a flipped bit at %d of %s is not noticed", n-1, name)
			}
		}
	}
}
