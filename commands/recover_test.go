package commands

import (
	"bytes"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/internal/coded"
)

// localAgent serves a fake agent on the local socket and returns the host's configuration.
func localAgent(t *testing.T, h http.Handler) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "ha") // socket paths are limited in length
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	for name, text := range map[string]string{"node-id": "0123\n", "ha.toml": "data_dir = \"" + dir + "\"\nruntime_dir = \"" + dir + "\"\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("unix", filepath.Join(dir, "ha-0123.sock"))
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: h}
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { srv.Close() })
	return filepath.Join(dir, "ha.toml")
}

// The agent's reply determines the output and exit code. The lost hosts are passed on unchanged.
func TestRecover(t *testing.T) {
	lost := []api.LostHost{{ID: "a1", Name: "n1", Address: "192.0.2.1:8801", MySQL: "192.0.2.1:3306"}, {ID: "a2", Name: "n2", Address: "192.0.2.2:8801"}}
	plan := api.Recovery{Node: "n3", Survivors: []string{"n3"}, Lost: lost, Closes: true, Plan: []string{"n3 goes on alone"}, Loss: []string{"what no other node has"}}
	refused := plan
	refused.Exit, refused.Code, refused.Text, refused.Next = coded.ExitRefused, "HA-QUORUM", "n1 coordinates", "see `ha status`"
	lossy := plan
	lossy.Closes = false
	for _, c := range []struct {
		name   string
		plan   api.Recovery
		health api.Health
		flags  []string
		code   int
		says   []string
		begun  bool
	}{
		{"dry run", plan, "", []string{"--dry-run"}, 0, []string{"n2    192.0.2.2:8801  -", " 1. n3 goes on alone", "MAY BE LOST: what no other node has", "Nothing was changed."}, false},
		{"refused", refused, "", []string{"--lost", "n1", "--lost", "n2", "--yes"}, coded.ExitRefused, []string{"n1 coordinates [HA-QUORUM]", "see `ha status`"}, false},
		{"refused, for programs", refused, "", []string{"--dry-run", "-o", "json"}, coded.ExitRefused, []string{`"code": "HA-QUORUM"`}, false},
		{"done", plan, api.HealthDegraded, []string{"--lost", "n1", "--lost", "n2", "--yes"}, 0, []string{"MAY BE LOST", "recovered: n3 is the primary of epoch 6"}, true},
		{"without a primary", lossy, api.HealthNoPrimary, []string{"--lost", "n1", "--lost", "n2", "--yes"}, coded.ExitNoPrimary, []string{"there is no primary", "ha failover --allow-data-loss"}, true},
		{"no primary in time", plan, api.HealthNoPrimary, []string{"--lost", "n1", "--lost", "n2", "--yes", "--timeout", "300ms"}, coded.ExitTimeout, []string{"no primary after 300ms"}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			isolateEnv(t)
			var begun atomic.Bool
			mux := http.NewServeMux()
			mux.HandleFunc("POST "+api.PathRecover, func(w http.ResponseWriter, r *http.Request) {
				var ask api.AskRecover
				if err := json.NewDecoder(r.Body).Decode(&ask); err != nil {
					t.Error(err)
				}
				answer := c.plan
				if !ask.DryRun {
					if !slices.Equal(ask.Lost, []string{"n1", "n2"}) {
						t.Errorf("lost: %v", ask.Lost)
					}
					begun.Store(true)
					answer.Begun = true
				}
				_ = json.NewEncoder(w).Encode(answer)
			})
			looks := 0
			mux.HandleFunc("GET "+api.PathStatus, func(w http.ResponseWriter, _ *http.Request) {
				st := api.Status{Health: api.HealthNoQuorum} // until the agent has restarted
				if looks++; looks > 2 {
					st = api.Status{Health: c.health, Coordinator: "n3", Primary: "n3", Epoch: 6}
				}
				_ = json.NewEncoder(w).Encode(st)
			})
			var out, talk bytes.Buffer
			code := run(t.Context(), append([]string{"ha", "recover", "--config", localAgent(t, mux)}, c.flags...), &out, &talk)
			text := out.String() + talk.String()
			if code != c.code || begun.Load() != c.begun {
				t.Errorf("exit code %d, want %d; begun: %v", code, c.code, begun.Load())
			}
			for _, want := range c.says {
				if !strings.Contains(text, want) {
					t.Errorf("it does not say %q:\n%s", want, text)
				}
			}
		})
	}
}

// A cluster that follows another server has no primary to name.
func TestRecoveredText(t *testing.T) {
	st := api.Status{Follows: &api.Follows{Address: "192.0.2.9:3306", Receiver: "n3"}}
	if text := recoveredText(&st); text != "recovered: n3 replicates from the external source 192.0.2.9:3306" {
		t.Error(text)
	}
}

// The operator must type each lost host's name. Any other input, or EOF, starts nothing.
func TestConfirmLost(t *testing.T) {
	r := api.Recovery{Lost: []api.LostHost{{ID: "a1", Name: "n1"}, {ID: "a2", Name: "n2"}}}
	for typed, want := range map[string][]string{"n1\nn2\n": {"a1", "a2"}, " n1 \nn2": {"a1", "a2"}, "n1\nyes\n": nil, "n1\n": nil, "": nil, "n2\nn1\n": nil} {
		var talk bytes.Buffer
		app := newApp(&talk, &talk)
		app.Reader = strings.NewReader(typed)
		c := cli.NewContext(app, nil, nil)
		c.Context = t.Context()
		lost, err := confirmLost(c, r)
		if !slices.Equal(lost, want) || (err == nil) != (want != nil) {
			t.Errorf("%q: %v, %v", typed, lost, err)
		}
		if !strings.Contains(talk.String(), "Type n1 if that host is off: ") {
			t.Errorf("it asks: %s", talk.String())
		}
	}
}
