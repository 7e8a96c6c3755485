package raftnode

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// Whichever bytes of the file change, opening it works or gives ErrDamaged. A panic fails the test.
func TestDamagedStore(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	st, err := openStore(cfg)
	if err != nil {
		t.Fatal(err)
	}
	var entries []*raft.Log
	for i := range 60 {
		entries = append(entries, &raft.Log{Index: uint64(i + 1), Term: 1, Data: []byte(strings.Repeat("x", 1+i*i*2))})
	}
	if err := errors.Join(st.log.StoreLogs(entries), st.disk.SetUint64([]byte(keyTerm), 1), st.close()); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(cfg.Dir, StoreFile)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(data []byte) bool {
		t.Helper()
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		st, err := openStore(cfg)
		if err == nil {
			err = st.close()
		}
		if err != nil && !errors.Is(err, ErrDamaged) {
			t.Fatalf("got %v, want ErrDamaged", err)
		}
		return err != nil
	}
	if refused(whole) {
		t.Fatal("the intact store is refused")
	}
	size := os.Getpagesize()
	if !refused(whole[:3*size]) || !refused(whole[:100]) || !refused(make([]byte, len(whole))) {
		t.Error("a truncated or zeroed store is accepted")
	}
	r, found := rand.New(rand.NewPCG(1, 2)), 0
	for range 300 {
		data := slices.Clone(whole)
		for range 4 { // page headers and element tables are at the start of a page
			data[r.IntN(len(data)/size)*size+r.IntN(96)] ^= 1 << r.IntN(8)
		}
		if refused(data) {
			found++
		}
	}
	if found == 0 {
		t.Error("no damage was found")
	}
}
