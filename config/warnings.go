package config

import (
	"os"
	"strings"
	"time"

	"github.com/BurntSushi/toml"
)

// Warning describes a configuration value that is accepted but probably a mistake.
type Warning struct {
	Where string // line and column
	Text  string // includes the key
	Do    string
}

// Warnings rereads a configuration file and returns the suspicious values, which [Load] accepts
// for compatibility with the first release. It returns nil for a file that cannot be decoded.
func Warnings(path string) []Warning {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	var c Config
	meta, err := toml.Decode(string(text), &c)
	if err != nil {
		return nil
	}
	at := positions(string(text))
	var found []Warning
	warn := func(key, text, do string) {
		found = append(found, Warning{at[key].String(), key + " " + text, do})
	}
	for _, d := range []struct {
		key   string
		value time.Duration
	}{{"mysql.start_timeout", c.MySQL.StartTimeout},
		{"hooks.timeout", c.Hooks.Timeout}, {"notify.after", c.Notify.After}, {"notify.timeout", c.Notify.Timeout}} {
		key := strings.Split(d.key, ".")
		switch {
		case !meta.IsDefined(key...):
		case meta.Type(key...) == "Integer" && d.value != 0:
			warn(d.key, "has no unit, and is read as "+inSeconds(d.value).String(), `add a unit: "10m", "30s"`)
		case d.value == 0:
			warn(d.key, "is 0, and the default is used", "remove it, or give it a value")
		}
	}
	if info, err := os.Stat(path); err == nil && c.Notify.Webhook != "" && exposed(path, info) {
		warn("notify.webhook", "is readable by all users of this host, so any of them can post to the webhook",
			"chmod 600 "+path+", or move the URL to notify.webhook_file")
	}
	c.Backup.warnings(warn)
	if c.MySQL.User != "" {
		if _, err := Lookup(c.MySQL.User); err != nil {
			warn("mysql.user", "names "+c.MySQL.User+", a user that does not exist on this host: mysqld would not start",
				"create the user, or set mysql.user to the owner of the data directory")
		}
	}
	for _, p := range []struct{ key, value string }{
		{"secret_file", c.SecretFile}, {"data_dir", c.DataDir}, {"runtime_dir", c.RuntimeDir}, {"archive.dir", c.Archive.Dir},
		{"mysql.data_dir", c.MySQL.DataDir}, {"mysql.socket", c.MySQL.Socket}, {"mysql.pid_file", c.MySQL.PidFile},
		{"mysql.log_file", c.MySQL.LogFile}, {"mysql.defaults_file", c.MySQL.DefaultsFile}, {"mysql.mysqld", c.MySQL.Mysqld},
		{"notify.webhook_file", c.Notify.WebhookFile}, {"notify.headers_file", c.Notify.HeadersFile},
	} {
		if strings.HasPrefix(p.value, "~") {
			warn(p.key, "begins with ~, which only a shell expands: here it is a literal directory name", "write the full path")
		}
	}
	return found
}
