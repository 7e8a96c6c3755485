package commands

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/agent/notify"
	"ha/internal/coded"
)

// The test message goes to every channel, and errors do not reveal the webhook's secret.
func TestNotifyTest(t *testing.T) {
	dir := isolateEnv(t)
	status := http.StatusOK
	var got notify.Message
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := json.NewDecoder(r.Body).Decode(&got); err != nil || r.Header.Get("X-Key") != "k3y" {
			t.Errorf("%v, headers %v", err, r.Header)
		}
		w.WriteHeader(status)
	}))
	defer srv.Close()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	file("url", srv.URL+"/s3cret\n")
	file("headers", "# of the pager\nX-Key: k3y\n")
	for _, c := range []struct {
		command string
		status  int
		code    int
		want    string
	}{
		{"exit 0", http.StatusOK, coded.ExitOK, "notify.command: sent, check that it arrived\nnotify.webhook: sent, check that it arrived\n"},
		{"exit 0", http.StatusForbidden, coded.ExitFailed, "notify.command: sent, check that it arrived\nha: notify.webhook: " + srv.URL + ": 403 Forbidden\n"},
		{"exit 4", http.StatusForbidden, coded.ExitFailed, "ha: no notification was sent:\n  - notify.command: exit status 4\n  - notify.webhook: " + srv.URL + ": 403 Forbidden\n"},
	} {
		path := file("ha.toml", fmt.Sprintf("name = \"n1\"\nwitness = true\n[notify]\ncommand = %q\nwebhook_file = \"url\"\nheaders_file = \"headers\"\n", c.command))
		status, got = c.status, notify.Message{}
		var out bytes.Buffer
		if code := run(t.Context(), []string{"ha", "config", "notify-test", "--config", path}, &out, &out); code != c.code || out.String() != c.want {
			t.Errorf("%q, %d: %d, %q", c.command, c.status, code, out.String())
		}
		if got.Event != notify.Test || !strings.HasPrefix(got.Text, "test: ") {
			t.Errorf("%+v", got)
		}
	}
}
