package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
)

// eventsDocument has n events, a minute apart; the last was a minute ago.
func eventsDocument(t *testing.T, n int) api.Events {
	t.Helper()
	var texts []string
	for i := range n {
		at := time.Now().Add(time.Duration(i-n) * time.Minute).UnixMilli()
		texts = append(texts, `{"index": `+strconv.Itoa(10+i)+`, "at": `+strconv.FormatInt(at, 10)+`, "epoch": 3, "kind": "settle", "text": "event `+strconv.Itoa(i+1)+`", "outage_ms": 143}`)
	}
	var e api.Events
	if err := json.Unmarshal([]byte(`{"source": "n1", "events": [`+strings.Join(texts, ",")+`]}`), &e); err != nil {
		t.Fatal(err)
	}
	return e
}

func TestEventsSince(t *testing.T) {
	isolateEnv(t)
	addr := serve(t, "", func(w http.ResponseWriter, r *http.Request) {
		e := eventsDocument(t, 30)
		if n, err := strconv.Atoi(r.URL.Query().Get("n")); err == nil && n < 30 {
			e.Events = e.Events[30-n:]
		}
		api.WriteJSON(w, e)
	})
	for args, want := range map[string]int{"": 20, "-n 3": 3, "--since 5m30s": 5, "--since 1d": 30, "--since 1h -n 4": 4, "--since 10s": 0} {
		var out, talk bytes.Buffer
		argv := append([]string{"ha", "events", "--addr", addr}, strings.Fields(args)...)
		if code := run(t.Context(), argv, &out, &talk); code != 0 {
			t.Errorf("%s: exit code %d: %s", args, code, talk.String())
		}
		if n := strings.Count(out.String(), "writes waited 143 ms"); n != want || want == 0 && out.String() != "no events\n" {
			t.Errorf("%s: %d events, want %d:\n%s", args, n, want, out.String())
		}
	}
}

func TestSinceTime(t *testing.T) {
	now := time.Date(2026, 3, 4, 15, 30, 0, 0, time.FixedZone("", 3600))
	for text, want := range map[string]string{
		"2h": "2026-03-04T13:30:00+01:00", "3d": "2026-03-01T15:30:00+01:00", "14:30": "2026-03-04T14:30:00+01:00", "23:05:09": "2026-03-03T23:05:09+01:00",
		"2026-03-01": "2026-03-01T00:00:00+01:00", "2026-03-01 10:00": "2026-03-01T10:00:00+01:00", "2026-03-01T10:00:00Z": "2026-03-01T10:00:00Z",
	} {
		if got, err := sinceTime(text, now); err != nil || got.Format(time.RFC3339) != want {
			t.Errorf("%s: %s, %v, want %s", text, got.Format(time.RFC3339), err, want)
		}
	}
	for _, text := range []string{"yesterday", "-2h", "25:00", "2026-13-01", "d"} {
		if _, err := sinceTime(text, now); coded.ExitCode(err) != coded.ExitUsage {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// until cancels a context once a given text has been written.
type until struct {
	written strings.Builder
	text    string
	cancel  func()
}

func (u *until) String() string { return u.written.String() }

func (u *until) Write(p []byte) (int, error) {
	n, err := u.written.Write(p)
	if strings.Contains(u.String(), u.text) {
		u.cancel()
	}
	return n, err
}

// Each event is printed once, although the first agent goes away and then all do briefly.
func TestEventsFollow(t *testing.T) {
	for _, format := range []string{"table", "json"} {
		t.Run(format, func(t *testing.T) {
			isolateEnv(t)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			var asked atomic.Int32
			var others string
			answer := func(w http.ResponseWriter, r *http.Request, source string) {
				if r.URL.Path == api.PathStatus {
					api.WriteJSON(w, api.Status{Nodes: []api.NodeStatus{{Address: others}}})
					return
				}
				e := eventsDocument(t, min(5, 2+int(asked.Add(1))/2)) // like an older agent that ignores after=
				e.Source = source
				api.WriteJSON(w, e)
			}
			others = serve(t, "", func(w http.ResponseWriter, r *http.Request) {
				if n := asked.Load(); r.URL.Path == api.PathEvents && n >= 4 && n < 6 {
					asked.Add(1)
					panic(http.ErrAbortHandler)
				}
				answer(w, r, "n2")
			})
			named := serve(t, "", func(w http.ResponseWriter, r *http.Request) {
				if asked.Load() >= 2 {
					panic(http.ErrAbortHandler)
				}
				answer(w, r, "n1")
			})
			out, talk := &until{text: "event 5", cancel: cancel}, &bytes.Buffer{}
			code := run(ctx, []string{"ha", "events", "--follow", "-n", "1", "-o", format, "--addr", named}, out, talk)
			if code != coded.ExitInterrupted || errors.Is(ctx.Err(), context.DeadlineExceeded) {
				t.Errorf("exit code %d, %v", code, ctx.Err())
			}
			for event, times := range map[string]int{"event 1": 0, "event 2": 1, "event 3": 1, "event 4": 1, "event 5": 1} {
				if n := strings.Count(out.String(), event); n != times {
					t.Errorf("%s: %d times in\n%s", event, n, out.String())
				}
			}
			if format == "json" {
				for line := range strings.Lines(out.String()) {
					var e struct{ Index uint64 }
					if err := json.Unmarshal([]byte(line), &e); err != nil || e.Index == 0 {
						t.Errorf("%v: %s", err, line)
					}
				}
			}
			for _, text := range []string{"ha: now reading events from n2", "ha: no agent answers"} {
				if strings.Count(talk.String(), text) == 0 {
					t.Errorf("no %q in\n%s", text, talk.String())
				}
			}
		})
	}
}
