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

var recordLevel = flag.String("record.level", "", "write what Apply does with the entries of some seeds to this file; done once for each level")

// applied is one entry of a stored log and what the state was after it.
type applied struct {
	Index uint64          `json:"index"` // 1 begins another cluster
	Entry json.RawMessage `json:"entry"`
	State string          `json:"state"` // the beginning of the sum of its snapshot
}

func sumOf(t *testing.T, m *raftfsm.Machine) string {
	t.Helper()
	b, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(b))[:12]
}

// TestStoredLogs applies logs that earlier releases have written: each entry has to
// give the state, byte for byte, that it gave there. Agents of both releases apply the
// same entries in a cluster that is being upgraded, and old stores are opened.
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
					t.Fatalf("line %d: another state than the release had after %s:\n%s", n+1, a.Entry, b)
				}
			}
			if lines.Err() != nil || n < 1000 {
				t.Fatalf("%d entries: %v", n, lines.Err())
			}
		})
	}
}

// TestRecordLevel writes such a log.
func TestRecordLevel(t *testing.T) {
	if *recordLevel == "" {
		t.Skip("records only if it is told where")
	}
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	seen := map[string]bool{}
	for seed := uint64(1); seed <= 400; seed++ {
		s, _ := Generate(seed, "")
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
		if fresh { // it has what none before it had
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
