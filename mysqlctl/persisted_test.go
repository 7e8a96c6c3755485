package mysqlctl_test

import (
	"os"
	"path/filepath"
	"testing"

	"ha/mysqlctl"
)

func TestStartsReadOnly(t *testing.T) {
	const on = `{"Version": 2, "mysql_dynamic_variables": {"super_read_only": {"Value": "ON"}}}`
	const off = `{"Version": 1, "mysql_server": {"super_read_only": {"Value": "OFF"}, "max_connections": {"Value": "80"}}}`
	for _, c := range []struct {
		name, before, now string
		options           []string
		want              bool
	}{
		{name: "nothing says so"},
		{name: "persisted", now: on, want: true},
		{name: "ha took it out", before: on, now: off, want: true},
		{name: "its owner opened it", before: off, now: on, options: []string{"--super-read-only"}},
		{name: "as an option", options: []string{"--super-read-only=1"}, want: true},
		{name: "read_only alone lets administrators write", options: []string{"--read-only"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			for name, text := range map[string]string{"mysqld-auto.cnf.before-ha": c.before, "mysqld-auto.cnf": c.now} {
				if text == "" {
					continue
				}
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			got, err := mysqlctl.StartsReadOnly(t.Context(), mysqlctl.Config{DataDir: dir, Options: c.options}, "super_read_only")
			if err != nil || got != c.want {
				t.Errorf("got %v, %v", got, err)
			}
		})
	}
}
