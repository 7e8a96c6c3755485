package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"ha/api"
	"ha/internal/coded"
)

// serveRebuild serves a fake cluster whose rebuild status comes from st.
func serveRebuild(t *testing.T, asked *atomic.Int32, st func() api.RebuildStatus) string {
	t.Helper()
	return serve(t, "", func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == api.PathPing:
			api.WriteJSON(w, api.Ping{Node: "c", Name: "n3"})
		case r.Method == http.MethodGet:
			api.WriteJSON(w, api.Rebuilds{Rebuilds: []api.RebuildStatus{st()}, LastSeen: 9})
		default:
			var in api.AskRebuild
			if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
				t.Error(err)
			}
			if in.From == "n9" {
				api.WriteError(w, coded.Busy("n9 is being copied from"))
				return
			}
			b := api.RebuildBegun{Node: "c", Name: "n3", Donor: "n2", Seen: 7, Choice: []string{"from n2: why"}, Plan: []string{"one", "two"}}
			if !in.DryRun {
				asked.Add(1)
				if b.Index = 9; in.Node != "c" || r.URL.Path == api.PathRebuild && (in.Seen != 7 || in.Throttle != 50_000_000) {
					t.Errorf("asked for %+v", in)
				}
			}
			api.WriteJSON(w, b)
		}
	})
}

func TestRebuild(t *testing.T) {
	st := api.RebuildStatus{Node: "c", Name: "n3", Donor: "n2", Request: 9, Phase: "copy", Bytes: 1 << 30, Total: 4 << 30, Rate: 100 << 20, ETA: 30720}
	with := func(f func(*api.RebuildStatus)) api.RebuildStatus { s := st; f(&s); return s }
	done := with(func(s *api.RebuildStatus) { s.Phase, s.Done, s.OK, s.TookMS = "done", true, true, 1200 })
	for _, tt := range []struct {
		args  string
		st    api.RebuildStatus
		code  int
		asked int32
		texts []string
	}{
		{"rebuild --from best --throttle 50MB", done, 0, 1, []string{"n3 was rebuilt from n2 (1.2 s)\n"}},
		{"rebuild --from best --throttle 50MB -o json", done, 0, 1, []string{`"took_ms": 1200`}},
		{"rebuild --from best --dry-run", done, 0, 0, []string{"of n3 from n2", " 2. two", "from n2: why", "Nothing was changed"}},
		{"rebuild --from best --throttle 50MB --detach", st, 0, 1, []string{"has begun", "ha rebuild status --node n3 --follow"}},
		{"rebuild --from best --throttle 50MB --wait 2s", st, 5, 1, []string{"copying from n2: 1073 MB of 4294 MB (25 %), 104 MB/s, 31s to go", "not done after 2s"}},
		{"rebuild --from best --throttle 50MB", with(func(s *api.RebuildStatus) { s.Done, s.Canceled = true, true }), 1, 1, []string{"was canceled"}},
		{"rebuild --from best --throttle 50MB", with(func(s *api.RebuildStatus) { s.Done, s.Err = true, "disk" }), 1, 1, []string{"failed: disk"}},
		{"rebuild --from best --throttle 50MB", with(func(s *api.RebuildStatus) { s.Request = 12 }), 5, 1, []string{"no longer recorded"}},
		{"rebuild --from n9", st, 9, 0, []string{"n9 is being copied from"}},
		{"rebuild", st, 2, 0, []string{"--from is missing"}},
		{"rebuild --from best --throttle fast", st, 2, 0, []string{`"fast" is not a rate`}},
		{"rebuild --from best --throttle 1kB", st, 2, 0, []string{`"1kB" is not a rate`, "at least 1 MB"}},
		{"rebuild --from best --engine tar", st, 2, 0, []string{"Engines: clone, xtrabackup, mariadb-backup"}},
		{"rebuild n3 --from best", st, 2, 0, []string{`unknown command "n3"`}},
		{"rebuild status", st, 0, 0, []string{"n3", "copying from n2: 1073 MB"}},
		{"rebuild status --node n7", st, 0, 0, []string{"no rebuild is running"}},
		{"rebuild status --follow", with(func(s *api.RebuildStatus) { s.Done, s.OK = true, true }), 0, 0, []string{"n3 was rebuilt"}},
		{"rebuild cancel", st, 0, 1, []string{"the rebuild of n3 is canceled"}},
	} {
		isolateEnv(t)
		var asked atomic.Int32
		var out bytes.Buffer
		args := append([]string{"ha"}, strings.Fields(tt.args)...)
		if strings.Contains(tt.args, "cancel") {
			args = append(args, "--node", "c")
		}
		code := run(t.Context(), append(args, "--addr", serveRebuild(t, &asked, func() api.RebuildStatus { return tt.st })), &out, &out)
		if code != tt.code || asked.Load() != tt.asked {
			t.Errorf("%s: exit code %d, asked %d times\n%s", tt.args, code, asked.Load(), out.String())
		}
		for _, text := range tt.texts {
			if !strings.Contains(out.String(), text) {
				t.Errorf("%s: no %q in\n%s", tt.args, text, out.String())
			}
		}
	}
}

// After Ctrl-C, the command shows how to follow the rebuild again.
func TestRebuildInterrupted(t *testing.T) {
	isolateEnv(t)
	ctx, cancel := context.WithCancel(t.Context())
	var asked atomic.Int32
	addr := serveRebuild(t, &asked, func() api.RebuildStatus {
		cancel()
		return api.RebuildStatus{Node: "c", Name: "n3", Request: 9}
	})
	var out bytes.Buffer
	code := run(ctx, []string{"ha", "rebuild", "--from", "best", "--throttle", "50MB", "--addr", addr}, &out, &out)
	if code != coded.ExitInterrupted || !strings.Contains(out.String(), "continues in the agents") || !strings.Contains(out.String(), "ha rebuild cancel --node n3") {
		t.Errorf("exit code %d: %s", code, out.String())
	}
}

// A finished rebuild is shown as running while its node does not acknowledge. If the node is then
// rebuilt again, --follow continues with the new rebuild. It ignores an agent that is behind.
func TestRebuildFollowContinuesWithNextRebuild(t *testing.T) {
	isolateEnv(t)
	replies := []struct {
		lastEvent uint64
		st        api.RebuildStatus
	}{
		{10, api.RebuildStatus{Request: 9, Donor: "n1", Phase: api.PhaseFollowing}},
		{12, api.RebuildStatus{Donor: "n2", Phase: api.PhaseCopying}},
		{11, api.RebuildStatus{Request: 9, Donor: "n1", Done: true, OK: true}},
		{13, api.RebuildStatus{Donor: "n2", Done: true, OK: true}},
	}
	var polls atomic.Int32
	addr := serve(t, "", func(w http.ResponseWriter, _ *http.Request) {
		r := replies[min(int(polls.Add(1)), len(replies))-1]
		r.st.Node, r.st.Name = "c", "n3"
		api.WriteJSON(w, api.Rebuilds{Rebuilds: []api.RebuildStatus{r.st}, LastSeen: r.lastEvent})
	})
	var out bytes.Buffer
	code := run(t.Context(), []string{"ha", "rebuild", "status", "--follow", "--node", "n3", "--addr", addr}, &out, &out)
	if code != coded.ExitOK || !strings.Contains(out.String(), "n3 was rebuilt from n2") {
		t.Errorf("exit code %d: %s", code, out.String())
	}
}
