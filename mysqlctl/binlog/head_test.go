package binlog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The head of a log is read the same way whether it is compressed or not.
func TestReadHead(t *testing.T) {
	text, err := os.ReadFile(crashed)
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "binlog.000001")
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Compress(name); err != nil {
		t.Fatal(err)
	}
	packed, err := os.ReadFile(name + CompressedSuffix)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := ReadHead(bytes.NewReader(text), false)
	if err != nil || plain.First.Year() < 2020 || plain.First.After(time.Now()) {
		t.Errorf("%+v, %v", plain, err)
	}
	h, err := ReadHead(bytes.NewReader(packed), true)
	if err != nil || !h.Before.Equal(plain.Before) || !h.First.Equal(plain.First) {
		t.Errorf("compressed: %+v, not %+v; %v", h, plain, err)
	}
	set, last, err := ReadEnd(name)
	if err != nil || last.Before(plain.First) || set.IsEmpty() || plain.Before.Contains(set) {
		t.Errorf("the last transaction is of %s, the first of %s; %v", last, plain.First, err)
	}
	for what, text := range map[string][]byte{"nothing": nil, "a torn head": text[:100], "text": []byte("no log")} {
		if _, err := ReadHead(bytes.NewReader(text), false); !errors.Is(err, ErrUnreadable) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
