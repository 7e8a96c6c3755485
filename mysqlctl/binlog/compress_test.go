package binlog

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// The zstd header omits sizes below 256 bytes, and a log that was rotated at once is that small.
func TestSizeOfACompressedLog(t *testing.T) {
	for _, size := range []int64{0, 1, 157, 255, 256, 65536, 1<<20 + 1} {
		name := filepath.Join(t.TempDir(), "binlog.000001")
		if err := os.WriteFile(name, bytes.Repeat([]byte("ha"), int(size))[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Compress(name); err != nil {
			t.Fatal(err)
		}
		if got, err := UncompressedSize(name + CompressedSuffix); got != size || err != nil {
			t.Errorf("a log of %d bytes is reported as %d (%v)", size, got, err)
		}
	}
}
