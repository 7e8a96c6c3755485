package commands

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/api"
)

// completions returns the completion candidates for the last word of a line.
func completions(t *testing.T, typed ...string) []string {
	t.Helper()
	var out, talk bytes.Buffer
	code := run(t.Context(), append([]string{"ha", "completion", "words", "--", "ha"}, typed...), &out, &talk)
	if code != 0 || talk.Len() > 0 {
		t.Errorf("%q: exit code %d, and %q on the terminal", typed, code, talk.String())
	}
	var words []string
	for line := range strings.Lines(out.String()) {
		word, _, _ := strings.Cut(line, "\t")
		words = append(words, word)
	}
	return words
}

func TestCompletionWords(t *testing.T) {
	isolateEnv(t)
	for _, tt := range []struct{ typed, has, not string }{
		{"", "status switchover sandbox completion", "man removable words --help"},
		{"help ", "status", ""},
		{"mysqld ", "stop start restart", "status"},
		{"status ", "--output --watch --help", ":files"},
		{"status --watch --", "--output", "--watch"},
		{"status -o ", "table wide json", "--watch"},
		{"status --output=", "--output=json", "json"},
		{"verify --node n1 --", "--node", ""},
		{"agent --log-level ", "debug info warn error", ""},
		{"agent --config ", ":files", ""},
		{"backup list ", ":directories", ""},
		{"backup --from ", "best", ""},
		{"maintenance n1 ", "on off", ""},
		{"maintenance -- -", "", "--for"},
		{"sandbox kill n1 ", "mysqld agent host", ""},
		{"status --timeout ", "", "--watch"},
		{"frobnicate ", "", "status"},
	} {
		words := strings.Join(completions(t, strings.Split(tt.typed, " ")...), " ")
		for w := range strings.FieldsSeq(tt.has) {
			if !strings.Contains(" "+words+" ", " "+w+" ") {
				t.Errorf("%q: no %s in %s", tt.typed, w, words)
			}
		}
		for w := range strings.FieldsSeq(tt.not) {
			if strings.Contains(" "+words+" ", " "+w+" ") {
				t.Errorf("%q: %s in %s", tt.typed, w, words)
			}
		}
	}
}

// Node names come from the cluster that the command line refers to.
func TestCompletionAsksTheCluster(t *testing.T) {
	isolateEnv(t)
	addr := serve(t, "", func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case api.PathSelf:
			_, _ = w.Write([]byte(`{"state": {"primary": "1", "members": [{"id": "1", "name": "db2"}, {"id": "2", "name": "db1"}]}}`))
		case api.PathPolicy:
			_ = json.NewEncoder(w).Encode(api.Policy{Settings: []api.Setting{{Name: "acks", Value: "1"}}})
		}
	})
	for _, typed := range []string{"switchover --addr " + addr + " --to ", "mysqld stop --addr " + addr + " ", "remove --addr=" + addr + " d"} {
		if words := completions(t, strings.Split(typed, " ")...); strings.Join(words, " ") != "db1 db2" {
			t.Errorf("%s: %q", typed, words)
		}
	}
	if words := completions(t, "config", "set", "--addr", addr, "x=1", ""); strings.Join(words, " ") != "acks=" {
		t.Errorf("settings: %q", words)
	}

	mute := serve(t, "", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	began := time.Now()
	if words := completions(t, "remove", "--addr", mute, ""); len(words) > 0 || time.Since(began) > completionTimeout+time.Second {
		t.Errorf("a cluster that does not answer: %q after %s", words, time.Since(began))
	}
}

// The test's own binary is the program that the shell starts.
func init() {
	if os.Getenv("HA_TEST_IS_HA") != "" {
		os.Exit(Main())
	}
}

// The bash function gets its words as readline passes them, split at =.
func TestCompletionInBash(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("no bash here")
	}
	dir := isolateEnv(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(self, filepath.Join(dir, "ha")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HA_TEST_IS_HA", "1")
	for _, tt := range []struct{ words, want string }{
		{"ha mysq", "mysqld"},
		{"ha rebuild --engine = xt", "xtrabackup"},
		{"ha rebuild --engine =", "clone xtrabackup mariadb-backup"},
		{"ha maintenance n1 of", "off"},
		{"ha agent --config /etc/hostn", "/etc/hostname"},
		{"ha agent --config = /etc/hostn", "/etc/hostname"},
		{"ha status --addr 127.0.0.1 : 1 --wat", "--watch"},
	} {
		cmd := exec.CommandContext(t.Context(), bash, "--norc", "-c", `compopt() { :; }
			source <(ha completion bash)
			COMP_WORDS=($1) COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
			_ha
			echo "${COMPREPLY[*]}"`, "bash", tt.words)
		cmd.Env = append(os.Environ(), "PATH="+dir+":/usr/bin:/bin")
		out, err := cmd.CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || got != tt.want {
			t.Errorf("%s: %q, want %q (%v)", tt.words, got, tt.want, err)
		}
	}
}
