package takeover

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/api/locate"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
)

//ha:package mysql=test mariadb=long mysql-9=release

func TestDecide(t *testing.T) {
	source := &mysqlctl.Source{Host: "db1", Port: 3306}
	for _, c := range []struct {
		name, join string
		source     *mysqlctl.Source
		readOnly   bool
		replicas   int
		want       string
	}{
		{name: "standalone", want: BeginFound},
		{name: "first replica", source: source, want: BeginFollow},
		{name: "intermediate replica", source: source, replicas: 1, want: BeginFollow},
		{name: "second replica", source: source, join: "db2", want: BeginJoin},
		{name: "source first", replicas: 1, want: coded.CodeIsPrimary},
		{name: "source before the cutover", join: "db2", want: coded.CodeIsPrimary},
		{name: "source after the cutover", join: "db2", readOnly: true, replicas: 1, want: BeginJoin},
	} {
		plan := Takeover{cfg: &config.Config{Join: strings.Fields(c.join)}, before: before{Source: c.source}}
		err := plan.decide(mysqlctl.Status{ReadOnly: c.readOnly, DumpThreads: make([]flavor.DumpThread, c.replicas)})
		got := plan.Begin
		if err != nil {
			got = coded.CodeOf(err)
		}
		if got != c.want {
			t.Errorf("%s: got %s (%v), want %s", c.name, got, err, c.want)
		}
	}
}

func TestInterrupted(t *testing.T) {
	const record = `{"begin": "follow"}`
	for _, c := range []struct {
		name    string
		files   map[string]string
		resumes bool
	}{
		{"no takeover", nil, false},
		{"no agent yet", map[string]string{statefile.BeforeTakeover.Name: record}, true},
		{"the agent has run", map[string]string{statefile.BeforeTakeover.Name: record, locate.PeersFile: ""}, false},
		{"mysqld has not served yet", map[string]string{statefile.BeforeTakeover.Name: `{"begin": "follow", "unfinished": true}`, locate.PeersFile: ""}, true},
		{"no start mode", map[string]string{statefile.BeforeTakeover.Name: "{}"}, false},
	} {
		cfg := &config.Config{DataDir: t.TempDir()}
		for name, text := range c.files {
			if err := os.WriteFile(filepath.Join(cfg.DataDir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := interrupted(cfg); (got != nil) != c.resumes || got != nil && got.Begin != BeginFollow {
			t.Errorf("%s: got %+v", c.name, got)
		}
	}
}

func TestStartAsBefore(t *testing.T) {
	for _, c := range []struct {
		unit, option   string
		dynamic        bool
		command, unset string
	}{
		{"", "--max-connections=9", false, "mysqld", ""},
		{"", "--max-connections=9", true, "mysqld --max-connections=9", ""},
		{"", "--init-connect=DO '$x'", true, `mysqld '--init-connect=DO '\''$x'\'''`, ""},
		{"mysql.service", "--max-connections=9", true, "mysqld", "max_connections=9"},
	} {
		b := before{Unit: c.unit, Args: []string{"mysqld"}}
		command, unset := b.startAsBefore(mysqlctl.Inheritance{Options: []mysqlctl.Inherited{{Option: c.option, Dynamic: c.dynamic}}})
		if command != c.command || strings.Join(unset, " ") != c.unset {
			t.Errorf("%+v: got %q and %q", c, command, unset)
		}
	}
}
