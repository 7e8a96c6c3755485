package commands

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"ha/api"
	"ha/internal/coded"
)

// A promoted node leaves the ack set too, but must not be handed to the operator.
func TestMaintenanceOfANodeThatIsPromoted(t *testing.T) {
	isolateEnv(t)
	var on atomic.Bool
	addr := serve(t, "", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			api.WriteJSON(w, api.Status{Epoch: 5, Primary: "n2", Nodes: []api.NodeStatus{{ID: "b", Name: "n2", Maintenance: "by root"}}})
			return
		}
		var ask api.AskMaintenance
		if err := json.NewDecoder(r.Body).Decode(&ask); err != nil {
			t.Error(err)
		}
		on.Store(ask.On)
		api.WriteJSON(w, api.Begun{Target: "b", Name: "n2", Primary: "n1", Epoch: 4})
	})
	var out bytes.Buffer
	if code := run(t.Context(), []string{"ha", "maintenance", "--addr", addr, "n2", "on"}, &out, &out); code != coded.ExitRefused || on.Load() {
		t.Errorf("exit code %d, maintenance %t: %s", code, on.Load(), &out)
	}
}

func TestMaintenanceWarnsOfBlockedWrites(t *testing.T) {
	isolateEnv(t)
	addr := serve(t, "", func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			api.WriteJSON(w, api.Begun{Target: "b", Name: "n2"})
			return
		}
		api.WriteJSON(w, api.Status{Primary: "n3", Nodes: []api.NodeStatus{{ID: "b", Name: "n2", Maintenance: "by root"}},
			Issues: []api.Issue{{Code: coded.CodeAcksShort, Severity: api.Critical, Text: "writes are blocked"}}})
	})
	var out bytes.Buffer
	code := run(t.Context(), []string{"ha", "maintenance", "--addr", addr, "n2", "on"}, &out, &out)
	if code != coded.ExitOK || !strings.Contains(out.String(), "warning: writes are blocked") {
		t.Errorf("exit code %d: %s", code, &out)
	}
}
