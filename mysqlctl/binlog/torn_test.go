package binlog

import (
	"os"
	"path/filepath"
	"testing"
)

// Wherever a log ends, less than one event is removed, and a second call removes nothing.
func TestTruncateTorn(t *testing.T) {
	whole, err := os.ReadFile("../testdata/crashed.binlog")
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "relay-bin.000001")
	ends := map[int64]bool{}
	for size := 0; size < len(whole); size += 7 {
		if err := os.WriteFile(name, whole[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		cut, err := TruncateTorn(name)
		if err != nil {
			t.Fatalf("%d bytes: %v", size, err)
		}
		left, _ := UncompressedSize(name)
		if again, err := TruncateTorn(name); err != nil || again != 0 || left+cut != int64(size) {
			t.Fatalf("%d bytes: cut %d, left %d; then cut %d, %v", size, cut, left, again, err)
		}
		ends[left] = true
	}
	if len(ends) < 10 || len(ends) > len(whole)/20 {
		t.Errorf("%d bytes have %d ends", len(whole), len(ends))
	}
}
