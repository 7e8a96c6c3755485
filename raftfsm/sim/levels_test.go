package sim

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/raftfsm"
)

var recordLevel = flag.String("record.level", "", "record the entries of some seeds and the resulting states in this file; done once per level")

// applied is one entry of a stored log, with the state that resulted from it.
type applied struct {
	Index uint64          `json:"index"` // 1 starts a new cluster
	Entry json.RawMessage `json:"entry"`
	State string          `json:"state"` // a prefix of the snapshot's SHA-256
}

func sumOf(t *testing.T, m *raftfsm.Machine) string {
	t.Helper()
	b, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(b))[:12]
}

// TestStoredLogs applies logs that earlier releases wrote. Each entry must produce exactly the state that it
// produced then, because both releases apply the same entries during an upgrade, and because old stores are
// reopened.
func TestStoredLogs(t *testing.T) {
	files, err := filepath.Glob("../testdata/levels/*.jsonl.gz")
	if err != nil || len(files) == 0 {
		t.Fatalf("no stored logs: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".jsonl.gz"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			z, err := gzip.NewReader(bytes.NewReader(text))
			if err != nil {
				t.Fatal(err)
			}
			var m raftfsm.Machine
			lines := bufio.NewScanner(z)
			lines.Buffer(nil, 1<<20)
			n := 0
			for ; lines.Scan(); n++ {
				var a applied
				if err := json.Unmarshal(lines.Bytes(), &a); err != nil {
					t.Fatal(err)
				}
				if a.Index == 1 {
					m = raftfsm.Machine{}
				}
				c, err := raftfsm.Decode(a.Entry)
				if err != nil {
					t.Fatal(err)
				}
				m.Apply(a.Index, c)
				if got := sumOf(t, &m); got != a.State {
					b, _ := m.Snapshot()
					t.Fatalf("line %d: the state differs from the release's after %s:\n%s", n+1, a.Entry, b)
				}
			}
			if lines.Err() != nil || n < 1000 {
				t.Fatalf("%d entries: %v", n, lines.Err())
			}
		})
	}
}

// TestRecordLevel writes a log for TestStoredLogs.
//
//ha:run none=manual
func TestRecordLevel(t *testing.T) {
	if *recordLevel == "" {
		t.Skip("needs -record.level=FILE")
	}
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	seen := map[string]bool{}
	for seed := uint64(1); seed <= 400; seed++ {
		s, _ := Generate(seed, "", "")
		sim := NewSim(&s)
		var m raftfsm.Machine
		var lines bytes.Buffer
		fresh := false
		sim.World.entry = func(index uint64, entry []byte) {
			c, err := raftfsm.Decode(entry)
			if err != nil {
				t.Fatal(err)
			}
			r := m.Apply(index, c)
			if what := string(c.Kind) + strings.TrimRight(r.Dropped, "0123456789"); !seen[what] {
				seen[what], fresh = true, true
			}
			line, err := json.Marshal(applied{index, entry, sumOf(t, &m)})
			if err != nil {
				t.Fatal(err)
			}
			lines.Write(append(line, '\n'))
		}
		if err := sim.Play(false); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if fresh { // this seed has a result that no earlier seed had
			if _, err := z.Write(lines.Bytes()); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(*recordLevel, out.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d bytes, %d kinds of results", out.Len(), len(seen))
}
