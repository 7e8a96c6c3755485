package mysqlctl_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/mysqltest"
)

func TestStartWithoutAgentIsReadOnly(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "there is no SET PERSIST")
	n, _, _ := withCnf(t, "")
	ctx := mysqltest.Ctx(t, enough*6)
	must(t, n.Start(ctx))
	n.Exec("SET GLOBAL read_only = OFF", "SET PERSIST max_connections = 77") // mysqld rewrites the file
	must(t, n.Kill(ctx))
	const query = "SELECT CONCAT(@@super_read_only, ' ', @@max_connections)"
	kill := byHand(t, n)
	if got := n.Value(query); got != "1 77" {
		t.Errorf("started by hand: super_read_only and max_connections are %s", got)
	}
	kill()
	if closed, err := mysqlctl.StartsReadOnly(ctx, n.Config, "super_read_only"); closed || err != nil {
		t.Errorf("ha's own entry counts as the user's: %v, %v", closed, err)
	}
	must(t, datadir.RestorePersisted(n.Config.DataDir))
	byHand(t, n)
	if got := n.Value(query); got != "0 77" {
		t.Errorf("handed back: super_read_only and max_connections are %s", got)
	}
}

func TestPersistReadOnlyFile(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "mysqld-auto.cnf")
	must(t, datadir.PersistReadOnly(dir))
	must(t, datadir.RestorePersisted(dir))
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file is left where there was none: %v", err)
	}

	must(t, os.WriteFile(file, []byte(`{"Version":2,"mysql_dynamic_variables":{"read_only":{"Value":"OFF"},"long_query_time":{"Value":"1"}}}`), 0o600))
	must(t, datadir.PersistReadOnly(dir))
	text, err := os.ReadFile(file)
	must(t, err)
	if s := string(text); strings.Contains(s, "OFF") || !strings.Contains(s, "long_query_time") || !strings.Contains(s, `"mysql_static_parse_early_variables":{"super_read_only"`) {
		t.Errorf("got %s", s)
	}
	must(t, datadir.PersistReadOnly(dir))
	if again, err := os.ReadFile(file); string(again) != string(text) {
		t.Errorf("rewritten without need: %s, %v", again, err)
	}
}
