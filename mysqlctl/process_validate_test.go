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
	n.Exec("SET GLOBAL read_only = OFF", "INSTALL PLUGIN mysql_no_login SONAME 'mysql_no_login.so'",
		"CREATE USER shop IDENTIFIED WITH mysql_no_login", "CREATE USER old IDENTIFIED WITH mysql_no_login ACCOUNT LOCK",
		"INSTALL COMPONENT 'file://component_validate_password'")

	t.Run("configuration", func(t *testing.T) {
		const logs = "SELECT CONCAT(@@log_bin_index, LOCAL->>'$.binary_log_file') FROM performance_schema.log_status"
		before := n.Value(logs)
		for text, want := range map[string]string{
			"max_connections=200": "",
			"max_conections=200":  "max_conections",
			"sql_mode=FOO":        "sql_mode",
			"validate_password.policy=LOW\nmysql-no-login=ON\ninit_connect='SET @a = 1'": "",
			"validate_password.policy=LOW\nmax_conections=200":                           "max_conections",
			"validate_password.polcy=LOW":                                                "polcy",
		} {
			rewrite(text)
			switch err := n.ValidateConfig(ctx); {
			case want == "" && err != nil:
				t.Errorf("%q is refused: %v", text, err)
			case want != "" && (!errors.Is(err, mysqlctl.ErrInvalidConfig) || !strings.Contains(err.Error(), want)):
				t.Errorf("%q: got %v", text, err)
			}
		}
		if after := n.Value(logs); after != before {
			t.Errorf("the running server's log changed from %s to %s", before, after)
		}
	})
	t.Run("logins", func(t *testing.T) {
		if got, err := n.LockedOutAccounts(ctx); len(got) > 0 || err != nil {
			t.Errorf("with the plugin: %v, %v", got, err)
		}
		n.Exec("UNINSTALL PLUGIN mysql_no_login")
		want := mysqlctl.LockedOut{Plugin: "mysql_no_login", Accounts: 1, Example: "shop@%"}
		if got, err := n.LockedOutAccounts(ctx); len(got) != 1 || got[0] != want {
			t.Errorf("without the plugin: %v, %v", got, err)
		}
	})
}
