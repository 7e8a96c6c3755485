package mysqltest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"ha/mysqlctl"
)

// WithKeyring configures a server for component_keyring_file. The component's manifest has to be
// beside the binary, so the server is run through a link, which a wrapper script does not allow.
func WithKeyring(t *testing.T, keys string) mysqlctl.Config {
	t.Helper()
	SkipOnMariaDB(t, "it has no keyring components")
	dir := t.TempDir()
	c := Config(t, dir)
	for _, mysqld := range []string{c.Mysqld, filepath.Join(os.Getenv("HA_DEPS_DIR"), "mysql-8.4", "bin", "mysqld")} {
		base := filepath.Dir(filepath.Dir(mysqld))
		plugins, _ := filepath.Glob(filepath.Join(base, "lib", "plugin", "*.so"))
		if len(plugins) == 0 {
			continue
		}
		c.Mysqld = filepath.Join(dir, "mysqld")
		must(t, os.Symlink(mysqld, c.Mysqld))
		for _, p := range plugins {
			must(t, os.Symlink(p, filepath.Join(dir, filepath.Base(p))))
		}
		must(t, os.WriteFile(c.Mysqld+".my", []byte(`{"components": "file://component_keyring_file"}`), 0o400))
		must(t, os.WriteFile(filepath.Join(dir, "component_keyring_file.cnf"), fmt.Appendf(nil, `{"path": %q, "read_only": false}`, keys), 0o600))
		c.Options = append(c.Options, "--basedir="+base, "--plugin-dir="+dir, "--binlog-encryption=ON", "--event-scheduler=ON")
		return c
	}
	t.Skip("needs a mysqld that is no wrapper script: make deps-mysql MYSQL=8.4")
	return c
}
