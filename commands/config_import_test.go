package commands

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
)

// xenonFile writes a xenon.json whose my.cnf is on this host, and returns its path.
func xenonFile(t *testing.T, dir, start string) string {
	t.Helper()
	path := filepath.Join(dir, "xenon.json")
	cnf := filepath.Join(dir, "my.cnf")
	for name, text := range map[string]string{
		cnf: "[mysqld]\ndatadir = /data/mysql\n",
		path: `{"server": {"endpoint": "10.0.0.1:8801"}, "raft": {"election-timeout": 4000, "leader-start-command": "` + start + `"},
			"mysql": {"admin": "root", "passwd": "sesame", "defaults-file": "` + cnf + `"}, "backup": {"backupdir": "/u01/backup"}}`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return path
}

func TestImportWritesFiles(t *testing.T) {
	for start, mode := range map[string]os.FileMode{"/opt/tell up": 0o644, "mysql -psesame -e 'DO 1'": 0o600} {
		dir := isolateEnv(t)
		from, to, login := xenonFile(t, dir, start), filepath.Join(dir, "ha.toml"), filepath.Join(dir, "login.cnf")
		var out bytes.Buffer
		if code := run(t.Context(), []string{"ha", "config", "import", from, "--output", to, "--login", login}, &out, &out); code != 0 {
			t.Fatalf("exit code %d: %s", code, &out)
		}
		if strings.Contains(out.String(), "sesame") {
			t.Errorf("a password is shown:\n%s", &out)
		}
		for path, want := range map[string]os.FileMode{to: mode, login: 0o600} {
			if info, err := os.Stat(path); err != nil || info.Mode() != want {
				t.Errorf("%s: mode %v, want %v (%v)", path, info.Mode(), want, err)
			}
		}
		if c, err := config.Load(to); err != nil || c.MySQL.DataDir != "/data/mysql" {
			t.Errorf("data directory %q, want that of my.cnf (%v)", c.MySQL.DataDir, err)
		}
		before, err := filepath.Glob(filepath.Join(dir, ".*"))
		if err != nil || len(before) > 0 {
			t.Errorf("left over: %v %v", before, err)
		}
	}
}

// With --force, two paths to the same file would overwrite the configuration.
func TestImportOneFileTwice(t *testing.T) {
	dir := isolateEnv(t)
	to := filepath.Join(dir, "ha.toml")
	var out bytes.Buffer
	code := run(t.Context(), []string{"ha", "config", "import", xenonFile(t, dir, "nop"), "--force", "--output", to, "--login", dir + "/./ha.toml"}, &out, &out)
	if _, err := os.Stat(to); code != coded.ExitUsage || err == nil {
		t.Errorf("exit code %d, %v: %s", code, err, &out)
	}
}

func TestImportAppliesPolicy(t *testing.T) {
	dir := isolateEnv(t)
	var asked api.SetPolicy
	addr := serve(t, "", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != api.PathPolicy || r.Method != http.MethodPost || json.NewDecoder(r.Body).Decode(&asked) != nil {
			http.Error(w, "not that", http.StatusBadRequest)
			return
		}
		_ = json.NewEncoder(w).Encode(api.Policy{Changed: []api.Change{{Name: "dead_after", From: "1.5s", To: "4s"}}})
	})
	var out, talk bytes.Buffer
	code := run(t.Context(), []string{"ha", "config", "import", xenonFile(t, dir, "nop"), "--apply", "--addr", addr}, &out, &talk)
	if code != 0 || !slices.Equal(asked.Set, []string{"dead_after=4s"}) || !strings.HasSuffix(talk.String(), "The policy of the cluster:\ndead_after: 1.5s -> 4s\n") {
		t.Errorf("exit code %d, asked for %v\n%s", code, asked.Set, &talk)
	}
	if !strings.HasPrefix(out.String(), "listen = ") || strings.Contains(out.String(), "policy") {
		t.Errorf("the configuration is not alone:\n%s", &out)
	}
}
