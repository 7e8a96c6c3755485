package mysqlctl_test

import (
	"os"
	"path/filepath"
	"testing"

	"ha/mysqlctl"
)

// Packages differ in what they name in their my.cnf and what they build into mysqld.
func TestPackagedPaths(t *testing.T) {
	for name, tt := range map[string]struct{ help, printed, dataDir, socket, pid, log string }{
		"Debian":          {"datadir /var/lib/mysql/\nsocket /var/run/mysqld/mysqld.sock", "--user=mysql --log_error=/var/log/mysql/error.log", "/var/lib/mysql", "/var/run/mysqld/mysqld.sock", "/var/run/mysqld/mysqld.pid", "/var/log/mysql/error.log"},
		"RPM":             {"datadir /var/lib/mysql/\nsocket /var/lib/mysql/mysql.sock", "--datadir=/var/lib/mysql --socket=/var/lib/mysql/mysql.sock --log-error=/var/log/mysqld.log --pid-file=/var/run/mysqld/mysqld.pid", "/var/lib/mysql", "/var/lib/mysql/mysql.sock", "/var/run/mysqld/mysqld.pid", "/var/log/mysqld.log"},
		"other directory": {"datadir /var/lib/mysql/\nsocket /var/run/mysqld/mysqld.sock", "--log_error=/var/log/mysql/error.log", "/var/lib/ha/mysql", "/var/run/mysqld/mysqld.sock", "", ""},
	} {
		mysqld := filepath.Join(t.TempDir(), "mysqld")
		script := "#!/bin/sh\ncase $1 in --print-defaults) printf 'started with:\\n%s \\n' '" + tt.printed + "' ;; *) echo '" + tt.help + "' ;; esac\n"
		if err := os.WriteFile(mysqld, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		socket, pid, log, err := mysqlctl.PackagedPaths(t.Context(), mysqlctl.Config{Mysqld: mysqld, DataDir: tt.dataDir, User: "mysql"})
		if err != nil || socket != tt.socket || pid != tt.pid || log != tt.log {
			t.Errorf("%s: %s, %s, %s, %v", name, socket, pid, log, err)
		}
	}
}
