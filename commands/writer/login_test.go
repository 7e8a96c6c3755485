package writer

import (
	"os"
	"path/filepath"
	"testing"

	"ha/internal/coded"
)

func TestReadLogin(t *testing.T) {
	for name, tt := range map[string]struct {
		text string
		want Login
		code int
	}{
		"all":         {"[client]\nuser = app\npassword = \"a=b#c\"\n# port=1\nhost=db\nport=3307\nssl-mode=required\n[mysql]\ndatabase=shop\n[mysqld]\nuser=mysql\n", Login{User: "app", Password: "a=b#c", Addr: "db:3307", Schema: "shop", TLS: "skip-verify"}, 0},
		"the primary": {"[client]\nuser=app\n", Login{User: "app", TLS: "preferred"}, 0},
		"usual port":  {"[client]\nuser=app\nhost=::1\nssl_mode=DISABLED\n", Login{User: "app", Addr: "[::1]:3306", TLS: "false"}, 0},
		"as MySQL reads it": {`[client]
user=app # of the shop
password="a\\b\"c#\sd" # secret
[mysql]
database=it's#1`, Login{User: "app", Password: `a\b"c# d`, Schema: "it's#1", TLS: "preferred"}, 0},
		"no user":  {"[mysqld]\nuser=mysql\n", Login{}, coded.ExitUsage},
		"verified": {"[client]\nuser=app\nssl-mode=VERIFY_CA\n", Login{}, coded.ExitUsage},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "my.cnf")
			if err := os.WriteFile(file, []byte(tt.text), 0o600); err != nil {
				t.Fatal(err)
			}
			l, err := ReadLogin(file)
			if coded.ExitCode(err) != tt.code || err == nil && l != tt.want {
				t.Errorf("%+v, %v", l, err)
			}
		})
	}
}
