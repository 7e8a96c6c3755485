package proxy_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/mysqlctl/mysqltest"
	"ha/router/proxy"
)

// commandLine runs statements with the server's own client. It avoids 127.0.0.1, where MariaDB's verifies no certificate.
func (r *router) commandLine(t *testing.T, sql string, options ...string) string {
	l, err := net.Listen("tcp", "127.0.0.2:0")
	must(t, err)
	defer l.Close()
	go func() { _ = r.Serve(l, proxy.Write) }()
	host, port, _ := net.SplitHostPort(l.Addr().String())
	program := filepath.Join(filepath.Dir(mysqltest.Mysqld(t)), mysqltest.ByFlavor(t, "mysql", "mariadb"))
	if _, err := os.Stat(program); err != nil {
		t.Skipf("the client is not next to the server: %v", err)
	}
	cmd := exec.CommandContext(mysqltest.Ctx(t, timeout), program, append([]string{"--no-defaults", "-h", host, "-P", port, "-N", "-Da", "-uu"}, options...)...)
	cmd.Env, cmd.Stdin = append(os.Environ(), "MYSQL_PWD="+password), strings.NewReader(sql)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v: %.500s", options, err, stderr.String())
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

func testVerifyingClient(t *testing.T, servers pair) {
	if !mysqltest.OnMariaDB(t) || servers[0].Value("SELECT 0 /*M!110600 + 1 */") == "0" {
		t.Skip("needs a MariaDB that verifies by default and has parsec")
	}
	servers.exec("INSTALL SONAME 'auth_ed25519'", "INSTALL SONAME 'auth_parsec'")
	r := startRouter(t, servers)
	for i, plugins := range []string{"mysql_native_password", "ed25519", "parsec", "ed25519 USING PASSWORD('other') OR mysql_native_password"} {
		user := fmt.Sprint("verifies", i)
		servers.createUser(user, "IDENTIFIED VIA "+plugins+" USING PASSWORD('pw')")
		for range 2 {
			equal(t, plugins, r.commandLine(t, "SELECT 1", "-u"+user, "-ppw", "--ssl-verify-server-cert"), "1")
		}
	}
}

func testCompression(t *testing.T, servers pair) {
	file := filepath.Join(t.TempDir(), "rows")
	must(t, os.WriteFile(file, []byte(strings.Repeat("123456789\n", 10000)), 0o600))
	sql := "CREATE TEMPORARY TABLE z (v INT); LOAD DATA LOCAL INFILE '" + file + "' INTO TABLE z; CALL two(); SELECT * FROM z;\n" +
		"SELECT LENGTH('" + strings.Repeat("x", 17<<20) + "')"
	r := startRouter(t, servers)
	for _, option := range mysqltest.ByFlavor(t, []string{"--compression-algorithms=zlib", "--compression-algorithms=zstd"}, []string{"--compress"}) {
		got := r.commandLine(t, sql, option, "--local-infile", "--max-allowed-packet=64M")
		equal(t, option+" gives the right answer", got == fmt.Sprint("1 2 ", strings.Repeat("123456789 ", 10000), 17<<20), true)
	}
	c := connect(t, r.write, func(c *client.Conn) error { return c.SetCapability(mysql.CLIENT_COMPRESS) })
	equal(t, "closed", r.switchOver(t), "")
	r.onPrimary(t, c)
}

func testDriverThatRefusesByDefault(t *testing.T, servers pair) {
	mysqltest.SkipOnMariaDB(t, "its default plugin never needs the password")
	connect(t, servers.address(0)) // the server now accepts the fast exchange
	equal(t, "first login", startRouter(t, servers).commandLine(t, "SELECT 1", "--ssl-mode=DISABLED"), "1")
}
