package memtable

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFormsFindsMemoryTables(t *testing.T) {
	const heap, innoDB, partitioned = 6, 12, 20
	dataDir := filepath.Join(t.TempDir(), "data[1]")
	for name, engines := range map[string][2]byte{
		"app/cache@002dold.frm": {heap},
		"app/orders.frm":        {innoDB},
		"app/parts.frm":         {partitioned, heap},
		"app/#sql-1.frm":        {heap},
		"mysql/own.frm":         {heap},
	} {
		header := make([]byte, 64)
		copy(header, "\xfe\x01")
		header[3], header[61] = engines[0], engines[1]
		path := filepath.Join(dataDir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, header, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	tables, err := Forms(dataDir)
	want := []string{"`app`.`cache-old`", "`app`.`parts`"}
	if got := QuotedNames(tables); err != nil || !slices.Equal(got, want) {
		t.Errorf("found %v, want %v: %v", got, want, err)
	}
}
