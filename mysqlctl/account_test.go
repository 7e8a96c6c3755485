package mysqlctl_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/tidb/pkg/parser/auth"

	"ha/mysqlctl/mysqltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

func TestDropWithoutPassword(t *testing.T) {
	if mysqltest.OnMariaDB(t) {
		t.Skip("release 0.3.0 had no witness that keeps the log on MariaDB")
	}
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	const plugin = "caching_sha2_password"
	for user, password := range map[string]string{"ha_r_gone": "", "ha_r_member": "", "ha_r_other": "secret", "shop": ""} {
		p.Exec(fmt.Sprintf("CREATE USER %s IDENTIFIED WITH %s AS 0x%x", user, plugin, auth.NewHashPassword(password, plugin)))
	}
	ctx := mysqltest.Ctx(t, time.Minute)
	if err := p.Accounts.DropWithoutPassword(ctx, []string{"ha_r_member"}); err != nil {
		t.Fatal(err)
	}
	var left string
	err := p.Root.QueryRowContext(ctx, "SELECT GROUP_CONCAT(User ORDER BY User) FROM mysql.user WHERE User LIKE 'ha_r_%' OR User = 'shop'").Scan(&left)
	if want := "ha_r_member,ha_r_other,shop"; err != nil || left != want {
		t.Errorf("the accounts are %q, want %q: %v", left, want, err)
	}
}
