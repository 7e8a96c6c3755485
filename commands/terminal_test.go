package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
)

// controlSequences holds sequences that a hook's output, an SQL error or a host name may contain: a window
// title, a screen clear, an 8-bit control sequence introducer and a right-to-left override.
const controlSequences = "a\x1b]0;owned\x07b\x1b[2Jc\u009b31md\u202ee\rf\x7f"

// Control sequences in external text never reach the terminal.
func TestControlSequencesAreEscaped(t *testing.T) {
	isolateEnv(t)
	st := api.Status{Health: api.HealthOK, Primary: controlSequences, Doing: controlSequences, Cluster: controlSequences, Source: controlSequences,
		AckSet: []string{controlSequences}, Nodes: []api.NodeStatus{{Name: controlSequences, Doing: controlSequences, Version: controlSequences}},
		Issues: []api.Issue{{Code: "HA-X", Text: controlSequences, Next: controlSequences}}}
	answer := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == api.PathStatus {
			_ = json.NewEncoder(w).Encode(st)
			return
		}
		api.WriteError(w, coded.Refused("HA-X", "%s", controlSequences).WithHint("%s", controlSequences))
	}
	addr := serve(t, "", answer)
	for _, args := range []string{"status", "status -o wide", "events", "switchover --to x", "config show"} {
		var out, talk bytes.Buffer
		run(t.Context(), append([]string{"ha"}, append(strings.Fields(args), "--addr", addr)...), &out, &talk)
		for _, text := range []string{out.String(), talk.String()} {
			if i := strings.IndexFunc(text, dangerous); i >= 0 {
				t.Errorf("ha %s prints %q", args, text[i:min(len(text), i+10)])
			}
		}
		if !strings.Contains(out.String()+talk.String(), `a\x1b]0;owned\x07b`) {
			t.Errorf("ha %s hides it: %q %q", args, out.String(), talk.String())
		}
	}
	if text := renderStatus(cleaned(st), true, true); strings.Contains(text, "\x1b]") || !strings.Contains(text, "\x1b[0m") {
		t.Errorf("in colours: %q", text)
	}

	var out, talk bytes.Buffer
	run(t.Context(), []string{"ha", "status", "-o", "json", "--addr", addr}, &out, &talk)
	var got api.Status
	if err := json.Unmarshal(out.Bytes(), &got); err != nil || got.Doing != controlSequences || got.Nodes[0].Name != controlSequences {
		t.Errorf("JSON is not exact: %q, %v", got.Doing, err)
	}
	if bytes.ContainsFunc(out.Bytes(), dangerous) {
		t.Errorf("JSON on a terminal is not harmless: %q", out.String())
	}
}

// A write to a screen may end in the middle of a character.
func TestScreenHandlesSplitCharacters(t *testing.T) {
	const text = "Zürich → 東京\tok\r\n\x1b[1m\xff\u0085."
	const want = "Zürich → 東京\tok\n" + `\x1b[1m\xff\u0085.`
	for size := 1; size < len(text); size++ {
		var out bytes.Buffer
		s := &screen{to: &out}
		for rest := text; rest != ""; {
			n := min(size, len(rest))
			if written, err := s.Write([]byte(rest[:n])); written != n || err != nil {
				t.Fatal(written, err)
			}
			rest = rest[n:]
		}
		if got := strings.ReplaceAll(out.String(), `\x0d`, ""); got != want {
			t.Errorf("in pieces of %d: %q", size, got)
		}
	}
}

// With --watch and JSON output, errors go to stderr and stdout holds only JSON.
func TestWatchedJSONIsJSONOnly(t *testing.T) {
	isolateEnv(t)
	asked := 0
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	addr := serve(t, "", func(w http.ResponseWriter, _ *http.Request) {
		if asked++; asked == 1 {
			_ = json.NewEncoder(w).Encode(api.Status{Health: api.HealthOK})
			return
		}
		api.WriteError(w, coded.Failed("no answer today"))
	})
	var out bytes.Buffer
	talk := until{text: "no answer today", cancel: cancel}
	run(ctx, []string{"ha", "status", "-w", "-o", "json", "--addr", addr}, &out, &talk)
	documents := 0
	for dec := json.NewDecoder(&out); ; documents++ {
		var st api.Status
		if err := dec.Decode(&st); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatalf("after %d documents: %v", documents, err)
		}
	}
	if documents != 1 || !strings.Contains(talk.String(), "no answer today") {
		t.Errorf("%d documents; stderr: %q", documents, talk.String())
	}
}
