package commands

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/internal/coded"
)

// Package removal is refused only on the primary's host.
func TestRemovable(t *testing.T) {
	dir := isolateEnv(t)
	for _, tt := range []struct {
		primary string
		down    bool
		code    int
	}{{"1", false, coded.ExitRefused}, {"2", false, 0}, {"1", true, 0}} {
		addr := serve(t, "", func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"node": "1", "state": {"primary": %q}}`, tt.primary)
		})
		if tt.down {
			addr = "127.0.0.1:1"
		}
		file := filepath.Join(dir, "ha.toml")
		if err := os.WriteFile(file, []byte(fmt.Sprintf("listen = %q\ndata_dir = %q\nwitness = true\n", addr, dir)), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("HA_CONFIG", file)
		var out bytes.Buffer
		code := run(t.Context(), []string{"ha", "removable"}, &out, &out)
		if code != tt.code || strings.Contains(out.String(), "ha switchover") != (code != 0) {
			t.Errorf("%+v: exit code %d: %s", tt, code, out.String())
		}
	}
}
