package firststart

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"ha/mysqlctl"
)

func read(t *testing.T, variables string) (f mysqlctl.FirstStart, logged string, err error) {
	t.Helper()
	for entry := range strings.FieldsSeq(variables) {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
	var log strings.Builder
	f, err = FromEnvironment(slog.New(slog.NewTextHandler(&log, nil)))
	return f, log.String(), err
}

func TestVariables(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("password", []byte(" a b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got, logged, err := read(t, "MYSQL_DATABASE=a MARIADB_DATABASE=b MYSQL_USER=u MYSQL_PASSWORD_FILE=password MYSQL_ROOT_PASSWORD=r MARIADB_AUTO_UPGRADE=1")
	if want := (mysqlctl.FirstStart{Database: "b", User: "u", Password: " a b", RootHost: "%", RootPassword: "r"}); err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	if !strings.Contains(logged, "MARIADB_AUTO_UPGRADE") {
		t.Error("an unsupported variable was not reported")
	}
	if os.Getenv("MYSQL_ROOT_PASSWORD") != "" {
		t.Error("child processes would inherit the password")
	}
}

func TestBadVariables(t *testing.T) {
	for variables, want := range map[string]string{
		"MYSQL_USER=u":                           "only one of",
		"MYSQL_USER=root MYSQL_PASSWORD=p":       "cannot be root",
		"MYSQL_USER=ha_agent MYSQL_PASSWORD=p":   "cannot be used",
		"MYSQL_DATABASE=ha":                      "belongs to",
		"MYSQL_ROOT_HOST=%":                      "without MYSQL_ROOT_PASSWORD",
		"MYSQL_DATABASE=a MYSQL_DATABASE_FILE=b": "both set",
		"MYSQL_ROOT_PASSWORD_FILE=/dev/null":     "is empty",
		"MYSQL_ROOT_PASSWORD_FILE=missing":       "no such file",
		"MARIADB_ROOT_PASSWORD_HASH=x":           "not supported",
	} {
		t.Run(variables, func(t *testing.T) {
			if _, _, err := read(t, variables); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}
