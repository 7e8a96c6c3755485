package commands

import (
	"bytes"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/api"
)

// A typo added to the configuration after the agent started must not prevent the switchover.
func TestStepDownWithInvalidConfig(t *testing.T) {
	dir, err := os.MkdirTemp("", "ha") // socket paths are limited in length
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	for name, text := range map[string]string{"node-id": "a1\n", "ha.toml": "data_dir = \".\"\nruntime_dir = \".\"\nlisen = \"192.0.2.1\"\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("unix", filepath.Join(dir, "ha-a1.sock"))
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+api.PathStepDown, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"done":"switched","primary":"n2"}`))
	})
	server := &http.Server{Handler: mux}
	go func() { _ = server.Serve(l) }()
	defer server.Close()
	var out, talk bytes.Buffer
	code := run(t.Context(), []string{"ha", "step-down", "--config", filepath.Join(dir, "ha.toml")}, &out, &talk)
	if code != 0 || !strings.Contains(out.String(), "n2") || !strings.Contains(talk.String(), "lisen") {
		t.Errorf("exit code %d: %s%s", code, out.String(), talk.String())
	}
}
