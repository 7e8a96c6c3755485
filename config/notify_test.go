package config

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func notifyOf(t *testing.T, text string) (Config, error) {
	t.Helper()
	c, err := Load(writeFile(t, "ha.toml", "name = \"n1\"\nwitness = true\n[notify]\n"+text, 0o600))
	if err != nil {
		return c, err
	}
	c.SetDefaults()
	return c, c.Validate()
}

func TestNotify(t *testing.T) {
	c, err := notifyOf(t, `command = "mail -s \"$HA_TEXT\" dba"`+"\nafter = 30\n")
	n := c.Notify
	if err != nil || n.Command[0] != "/bin/sh" || n.Severity != "warning" || n.After != 30*time.Second || n.Timeout != 10*time.Second {
		t.Errorf("%+v, %v", n, err)
	}
	c.SetDefaults()
	if c.Notify.After != n.After {
		t.Error("SetDefaults changes something the second time")
	}
	if c, err := notifyOf(t, ""); err != nil || c.Notify.Enabled() {
		t.Errorf("an empty table: %+v, %v", c.Notify, err)
	}
}

func TestNotifyErrors(t *testing.T) {
	url := writeFile(t, "url", "https://hooks.example.com/s3cret\n", 0o600)
	for _, c := range []struct{ name, text, want string }{
		{"a severity for the cluster's webhook", "severity = \"x\"", "use info, warning or critical"},
		{"headers for the cluster's webhook", "headers_file = \"x\"", "x: no such file or directory"},
		{"no such command", "command = [\"/nonexistent/x\"]", "notify.command: /nonexistent/x cannot be run"},
		{"an empty command", "command = \"\"", "empty hook"},
		{"no URL", "webhook = \"s3cret.example.com/x\"", "notify.webhook: is not a webhook URL"},
		{"a bad URL", "webhook = \"https://a b/s3cret%zz\"", "notify.webhook: is not a webhook URL"},
		{"another protocol", "webhook = \"ftp://example.com/s3cret\"", "notify.webhook: is not a webhook URL"},
		{"twice", "webhook = \"https://example.com\"\nwebhook_file = \"" + url + "\"", "are both set"},
		{"a URL for all", "webhook_file = \"" + writeFile(t, "open", "https://example.com/s3cret", 0o644) + "\"", "is readable by all users of this host: chmod 600"},
		{"no file", "webhook_file = \"none\"", "none: no such file or directory"},
		{"severity", "command = \"true\"\nseverity = \"error\"", "use info, warning or critical"},
		{"after", "command = \"true\"\nafter = \"2h\"", "notify.after: 2h0m0s is out of range"},
		{"timeout", "command = \"true\"\ntimeout = \"1ms\"", "notify.timeout: 1ms is out of range"},
		{"name", "command = \"true\"\nname = \"a\\nb\"", "notify.name: has more than one line"},
		{"unknown", "command = \"true\"\nsevrity = \"info\"", "did you mean notify.severity?"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := notifyOf(t, c.text)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("%v, want %q", err, c.want)
			}
			if strings.Contains(err.Error(), "s3cret") {
				t.Errorf("%q has a secret", err)
			}
		})
	}
}

// The headers file has the format of curl -H @FILE.
func TestHeaders(t *testing.T) {
	for text, want := range map[string]string{
		"# for the pager\n\nAuthorization: Bearer s3cret\r\nX-Key:a:b\n": "",
		"Authorization Bearer s3cret\n":                                  "line 1 is not of the form Name: value",
		"A: b\nX Y: s3cret\n":                                            "line 2 is not",
		"A: s3cret\x01\n":                                                "line 1 is not",
		"A:\n":                                                           "line 1 is not",
	} {
		n := Notify{HeadersFile: writeFile(t, "headers", text, 0o600)}
		h, err := n.Headers()
		switch {
		case want == "" && (err != nil || len(h) != 2 || h.Get("Authorization") != "Bearer s3cret" || h.Get("x-key") != "a:b"):
			t.Errorf("%q: %v, %v", text, h, err)
		case want != "" && (err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret")):
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := (&Notify{HeadersFile: filepath.Join(t.TempDir(), "none")}).Headers(); err == nil {
		t.Error("no such file")
	}
}
