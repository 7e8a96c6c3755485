package sandbox

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/config"
	"ha/internal/coded"
)

// Every mysqld reads the user's my.cnf, which overrides smallOptions.
func TestDefaultsFile(t *testing.T) {
	dir := t.TempDir()
	mine := filepath.Join(dir, "mine.cnf")
	o := Options{Dir: filepath.Join(dir, "s"), Nodes: 1, Base: DefaultBase, Port: DefaultPort, MySQLPort: DefaultMySQLPort, DefaultsFile: mine}
	if err := o.resolveDefaultsFile(); coded.ExitCode(err) != coded.ExitUsage {
		t.Errorf("a my.cnf that is not there: %v", err)
	}
	if err := os.WriteFile(mine, []byte("[mysqld]\nmax_connections=7\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(mine, 0o666); err != nil {
		t.Fatal(err)
	}
	if err := o.resolveDefaultsFile(); coded.ExitCode(err) != coded.ExitUsage {
		t.Errorf("a my.cnf that everybody may write, which mysqld ignores: %v", err)
	}
	if err := os.Chmod(mine, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := o.resolveDefaultsFile(); err != nil {
		t.Fatal(err)
	}
	s, err := plan(o)
	if err != nil {
		t.Skip(err) // the test's own directory has a long path
	}
	s.Mysqld = os.Args[0] // a program that exists
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := s.writeFiles(); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(s.configFile("n1"))
	if err != nil {
		t.Fatal(err)
	}
	c.SetDefaults()
	if err := c.Validate(); err != nil {
		t.Error(err)
	}
	if len(c.MySQL.Options) > 0 {
		t.Errorf("these win over the person's file: %q", c.MySQL.Options)
	}
	text, err := os.ReadFile(c.MySQL.DefaultsFile)
	if err != nil {
		t.Fatal(err)
	}
	small, include := strings.Index(string(text), "\nmax-connections="), strings.Index(string(text), "\n!include "+mine+"\n")
	if small < 0 || include < small {
		t.Errorf("the my.cnf is\n%s", text)
	}
	opened, err := Open(s.Dir)
	if err != nil || opened.DefaultsFile != mine {
		t.Errorf("open: %+v, %v", opened, err)
	}
}
