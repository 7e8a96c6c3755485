package host

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"ha/config"
	"ha/mysqlctl/mysqltest"
)

// mysqld runs as the user in its my.cnf, whatever mysql.user is, so that user has to own its files.
func TestUserOfMyCnf(t *testing.T) {
	binary := mysqltest.Mysqld(t)
	if os.Geteuid() != 0 {
		t.Skip("NOT TESTED: only root starts mysqld as another user")
	}
	for text, want := range map[string]string{"[mysqld]\nuser = nobody\n": "nobody", "[mysqld]\nport = 3306\n": "mysql"} {
		c := config.Config{MySQL: config.MySQL{Mysqld: binary, User: "mysql", DefaultsFile: tempFile(t, text)}}
		if UseMyCnfUser(t.Context(), &c, slog.New(slog.DiscardHandler)); c.MySQL.User != want {
			t.Errorf("%q: %s, want %s", text, c.MySQL.User, want)
		}
	}
}

func tempFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}
