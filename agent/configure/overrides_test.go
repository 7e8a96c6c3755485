package configure

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/node/mysqld"
	"ha/config/settings"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

func TestReportedOverrides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		svc, data := withSecret(t.TempDir(), "one"), t.TempDir()
		svc.Config.MySQL.Options, svc.Config.Notify.Name = []string{"--back-log=5"}, "own"
		svc.Attach(&mysqld.Server{}, mysqlctl.New(mysqlctl.Config{DataDir: data}, nil), nil)
		go svc.watchOverrides(t.Context())
		expect := func(want string) {
			t.Helper()
			synctest.Wait()
			var r raftfsm.Report
			if svc.FillReport(&r); strings.Join(r.Overrides, " ") != want {
				t.Errorf("got %v, want %q", r.Overrides, want)
			}
		}
		var section settings.Section
		for _, c := range []struct{ key, value, want string }{
			{"mysql.options.max_connections", "500", ""},
			{"notify.name", "shop", "notify.name"},
			{"mysql.options.back_log", "77", "mysql.options.back_log notify.name"},
			{"mysql.options.back_log", "", "notify.name"},
		} {
			section = publish(svc, section, c.key, c.value)
			expect(c.want)
		}
		const persisted = `{"Version": 2, "mysql_dynamic_variables": {"max_connections": {"Value": "200"}}}`
		if err := os.WriteFile(filepath.Join(data, datadir.PersistedFile), []byte(persisted), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * persistPoll)
		expect("mysql.options.max_connections notify.name")
	})
}
