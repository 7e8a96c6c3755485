package mysqlctl_test

import (
	"errors"
	"strings"
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// One server serves both checks that precede a restart or an upgrade.
func TestChecksBeforeRestart(t *testing.T) {
	n, _, rewrite := withCnf(t, "")
	ctx := mysqltest.Ctx(t, enough*6)
	must(t, n.Start(ctx))
	plugin, library, extension := "mysql_no_login", "mysql_no_login.so", "COMPONENT 'file://component_validate_password'"
	setting, logs := "validate_password.policy=LOW", "SELECT CONCAT(@@log_bin_index, LOCAL->>'$.binary_log_file') FROM performance_schema.log_status"
	if mysqltest.OnMariaDB(t) {
		plugin, library, extension = "ed25519", "auth_ed25519.so", "SONAME 'simple_password_check'"
		setting, logs = "simple_password_check_digits=2", "SHOW BINARY LOGS"
	}
	n.Exec("SET GLOBAL read_only = OFF", "INSTALL PLUGIN "+plugin+" SONAME '"+library+"'",
		"CREATE USER shop IDENTIFIED WITH "+plugin, "CREATE USER old IDENTIFIED WITH "+plugin+" ACCOUNT LOCK", "INSTALL "+extension)

	t.Run("configuration", func(t *testing.T) {
		before := n.Rows(logs)
		for text, want := range map[string]string{
			"max_connections=200":                      "",
			"max_conections=200":                       "max_conections",
			"sql_mode=FOO":                             "sql_mode",
			"innodb_flush_method=FOO":                  "flush",
			"encrypt_binlog":                           mysqltest.ByFlavor(t, "encrypt_binlog", "encrypt_binlog is not supported"),
			"wsrep_provider=/usr/lib/libgalera_smm.so": mysqltest.ByFlavor(t, "wsrep_provider", "Galera"),
			setting + "\n" + strings.ReplaceAll(plugin, "_", "-") + "=ON\ninit_connect='SET @a = 1'": "",
			setting + "\nmax_conections=200":       "max_conections",
			strings.Replace(setting, "=", "x=", 1): "x=",
		} {
			rewrite(text)
			switch err := n.Options.ValidateConfig(ctx); {
			case want == "" && err != nil:
				t.Errorf("%q is refused: %v", text, err)
			case want != "" && (!errors.Is(err, mysqlctl.ErrInvalidConfig) || !strings.Contains(err.Error(), want)):
				t.Errorf("%q: got %v", text, err)
			}
		}
		if after := n.Rows(logs); after != before {
			t.Errorf("the running server's log changed from %s to %s", before, after)
		}
	})
	t.Run("logins", func(t *testing.T) {
		if got, err := n.Accounts.LockedOutAccounts(ctx); len(got) > 0 || err != nil {
			t.Errorf("with the plugin: %v, %v", got, err)
		}
		n.Exec("UNINSTALL PLUGIN " + plugin)
		want := mysqlctl.LockedOut{Plugin: plugin, Accounts: 1, Example: "shop@%"}
		if got, err := n.Accounts.LockedOutAccounts(ctx); len(got) != 1 || got[0] != want {
			t.Errorf("without the plugin: %v, %v", got, err)
		}
	})
}

// MySQL ignores MariaDB's options if they are loose, as in a my.cnf that is shared by both.
func TestMySQLStartsWithLooseOptionsOfMariaDB(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it refuses these options")
	n, _, _ := withCnf(t, "loose-encrypt_binlog\nloose-wsrep_provider=/usr/lib/libgalera_smm.so")
	ctx := mysqltest.Ctx(t, enough*6)
	must(t, n.Options.ValidateConfig(ctx))
	must(t, n.Start(ctx))
}
