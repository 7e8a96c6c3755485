package commands

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/health/status/explain"
	"ha/internal/coded"
)

// The golden files have times in UTC. The zone is set before any test, because each goroutine that asks the time reads it.
func init() { time.Local = time.UTC }

// Golden files: ../testdata/explain/NAME.json is rendered as NAME.txt.
func TestRenderExplanation(t *testing.T) {
	files, err := filepath.Glob("../testdata/explain/*.json")
	if err != nil || len(files) == 0 {
		t.Fatal("no stories", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".json"), func(t *testing.T) {
			var s explain.Explanation
			text, err := os.ReadFile(file)
			if err == nil {
				err = json.Unmarshal(text, &s)
			}
			if err != nil {
				t.Fatal(err)
			}
			golden := strings.TrimSuffix(file, ".json") + ".txt"
			want, err := os.ReadFile(golden)
			if err != nil && !*rewrite {
				t.Fatal(err)
			}
			compare(t, golden, string(want), renderExplanation(s))
		})
	}
}

// Transactions that the new primary fetched during the failover are not shown as missing.
func TestRenderFetchedTransactions(t *testing.T) {
	got := renderChange(&explain.Change{Epoch: 2, Before: "n1", Primary: "n2", Seen: &explain.Seen{Nodes: []explain.SealedNode{
		{Name: "n2", Answered: true, Lacked: 4}, {Name: "n3", Answered: true}, {Name: "n4", Answered: true, Lacked: 5}}}})
	for _, want := range []string{"4 transactions were missing, which it fetched before it was promoted", "5 transactions are missing"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

func TestRenderForcedFailover(t *testing.T) {
	got := renderChange(&explain.Change{Epoch: 2, Before: "n1", Primary: "n2", Loss: true, Seen: &explain.Seen{Nodes: []explain.SealedNode{
		{Name: "n2", Answered: true}, {Name: "n3", Answered: true}}}})
	if strings.Contains(got, "every transaction") || strings.Contains(got, "too few nodes") || !strings.Contains(got, "acknowledged rows may be missing") {
		t.Error(got)
	}
}

// The state is read from the coordinator, whichever agent was named.
func TestExplainAsksTheCoordinator(t *testing.T) {
	isolateEnv(t)
	self := func(events string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			var s api.Self
			if err := json.Unmarshal([]byte(`{"state": {"epoch": 1, "phase": "settled", "events": [`+events+`]}}`), &s); err != nil {
				t.Error(err)
			}
			api.WriteJSON(w, s)
		}
	}
	leader := serve(t, "", self(`{"index": 4, "kind": "revoke", "text": "closing epoch 0: first primary"}, {"index": 5, "at": 1772638200000, "epoch": 1, "kind": "settle", "text": "n1 is the primary of epoch 1"}`))
	st := statusFile(t, "ok")
	for i := range st.Nodes {
		st.Nodes[i].Address = leader
	}
	old := self("")
	addr := serve(t, "", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == api.PathStatus {
			api.WriteJSON(w, st)
			return
		}
		old(w, r)
	})
	var out, talk bytes.Buffer
	if code := run(t.Context(), []string{"ha", "explain", "--addr", addr}, &out, &talk); code != coded.ExitOK || !strings.HasPrefix(out.String(), "n1 became the primary") {
		t.Errorf("exit code %d: %s%s", code, out.String(), talk.String())
	}
}
