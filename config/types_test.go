package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func loadText(t *testing.T, text string) (Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "ha.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(path)
}

func TestWrongTypes(t *testing.T) {
	for text, want := range map[string]string{
		"[mysql]\nport = \"3307\"":           "line 2, column 1: mysql.port must be a number without quotes: write port = 3307",
		`join = "a, b"`:                      `join must be a list of strings: write join = ["a", "b"]`,
		`join = [1]`:                         "join must be a list of strings",
		`witness = "yes"`:                    "witness must be true or false",
		`secret = 1234567890123456`:          `secret must be a string: write secret = "...", in quotes`,
		`delay = "1 day"`:                    "delay must be a duration",
		`mysql = "x"`:                        "mysql must be a table",
		"[vip]\naddress = \"10.0.0.9\"":      "write [[vip]]",
		"[[address]]\nretries = 1.5":         "address.retries must be a whole number",
		"[mysql]\nserver_id = -1":            "mysql.server_id must be a number from 0",
		"priority = true\nzone = 1":          "priority must be a whole number; line 2, column 1: zone must be a string",
		"[mysql]\noptions = \"--skip-name\"": "mysql.options must be a list of strings",
	} {
		if _, err := loadText(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestPrintCanBeLoaded(t *testing.T) {
	c, err := loadText(t, `secret = "a secret that is long enough"
[mysql]
port = 3307
[mysql.primary_variables]
long_query_time = 2
[hooks]
on_promote = "true"
[notify]
webhook = "https://chat.example/token"
[[address]]
command = ["/bin/true"]
`)
	if err != nil {
		t.Fatal(err)
	}
	c.SetDefaults()
	c.MySQL.Options = []string{"--authentication-ldap-simple-bind-root-pwd=long enough", "--password-history=5"}
	var out strings.Builder
	if err := c.Print(&out); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(out.String(), "long enough") || strings.Contains(out.String(), "chat.example") {
		t.Errorf("a credential is printed:\n%s", &out)
	}
	if !strings.Contains(out.String(), "--password-history=5") {
		t.Errorf("an option that is no credential is hidden:\n%s", &out)
	}
	again, err := loadText(t, out.String())
	if err != nil || again.MySQL.Port != 3307 || again.Listen != "127.0.0.1:8801" || again.Hooks.Timeout != 30*time.Second || len(again.Hooks.OnPromote) != 3 {
		t.Errorf("got %+v, %v from:\n%s", again, err, &out)
	}
}
