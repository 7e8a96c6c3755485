package proxy_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/router/protocol"
	"ha/router/proxy"
)

func withTLS(c *client.Conn) error {
	c.UseSSL(true)
	return nil
}

func testLogins(t *testing.T, servers pair) {
	accounts := map[string]string{"standard": "IDENTIFIED BY 'pw'"}
	if !mysqltest.OnMariaDB(t) {
		accounts["sha"] = "IDENTIFIED WITH sha256_password BY 'pw'"
		if !mysqltest.AtLeast(servers[0].Version(), 9, 0, 0) {
			accounts["native"] = "IDENTIFIED WITH mysql_native_password BY 'pw'"
		}
	}
	for user, identified := range accounts {
		servers.createUser(user, identified)
		for _, secure := range []string{"client", "server"} {
			t.Run(user+" with TLS to the "+secure, func(t *testing.T) {
				r, options := startRouter(t, servers), []client.Option{withTLS}
				if secure == "server" {
					r.serverTLS, options = &tls.Config{InsecureSkipVerify: true}, nil
					r.promote(0)
					servers[1].Exec("FLUSH PRIVILEGES") // makes the server ask for the password again
				}
				for range 2 {
					_, err := logIn(t, r.write, user, "wrong", options...)
					contains(t, err, "Access denied")
					c, err := logIn(t, r.write, user, "pw", options...)
					must(t, err)
					equal(t, "closed", r.failOver(t), "")
					r.onPrimary(t, c)
				}
			})
		}
	}
	t.Run("no password", func(t *testing.T) {
		servers.createUser("open", "")
		r := startRouter(t, servers)
		c, err := logIn(t, r.write, "open", "")
		must(t, err)
		r.failOver(t)
		r.onPrimary(t, c)
	})
	t.Run("changed password and locked account", func(t *testing.T) {
		r := startRouter(t, servers)
		_, err := logIn(t, r.write, "standard", "pw")
		must(t, err)
		servers.exec("ALTER USER standard IDENTIFIED BY 'new'")
		_, err = logIn(t, r.write, "standard", "pw")
		contains(t, err, "Access denied")
		c, err := logIn(t, r.write, "standard", "new")
		must(t, err)
		equal(t, "closed", r.failOver(t), "login refused")
		r.onPrimary(t, c)
		servers.exec("ALTER USER standard ACCOUNT LOCK")
		_, err = logIn(t, r.write, "standard", "new")
		contains(t, err, "locked")
		equal(t, "closed", r.failOver(t), "login refused")
	})
	t.Run("account for another address", func(t *testing.T) {
		servers.createUser("bound@'127.9.9.9'", "IDENTIFIED BY 'pw'")
		_, err := logIn(t, startRouter(t, servers).write, "bound", "pw")
		contains(t, err, "the server sees the router's address")
	})
	t.Run("unverified server", func(t *testing.T) {
		r := startRouter(t, servers)
		r.serverTLS = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "other"}
		r.promote(0)
		_, err := logIn(t, r.write, "u", password)
		contains(t, err, "failed to verify certificate")
	})
	t.Run("change user", func(t *testing.T) { testChangeUser(t, servers) })
	t.Run("change user with the first nonce", func(t *testing.T) { testChangeUserWithFirstNonce(t, servers) })
	t.Run("client that keeps its password", func(t *testing.T) { testPasswordRefused(t, servers) })
	t.Run("former primary", func(t *testing.T) { testLoginToFormerPrimary(t, servers) })
	t.Run("other plugin", func(t *testing.T) {
		if !mysqltest.OnMariaDB(t) {
			t.Skip("only MariaDB has ed25519")
		}
		servers.exec("INSTALL SONAME 'auth_ed25519'")
		servers.createUser("ed", "IDENTIFIED VIA ed25519 USING PASSWORD('pw')")
		r := startRouter(t, servers)
		c, err := logIn(t, r.write, "ed", "pw")
		must(t, err)
		r.onPrimary(t, c)
		equal(t, "closed", r.switchOver(t), "password unknown")
	})
	t.Run("client that verifies", func(t *testing.T) { testVerifyingClient(t, servers) })
	t.Run("driver that refuses by default", func(t *testing.T) { testDriverThatRefusesByDefault(t, servers) })
	t.Run("compression", func(t *testing.T) { testCompression(t, servers) })
	t.Run("old passwords", func(t *testing.T) { testOldPasswords(t, servers) })
}

func testChangeUser(t *testing.T, servers pair) {
	servers.createUser("second", "IDENTIFIED BY 'pw'")
	r := startRouter(t, servers)
	c := connect(t, r.write, withTLS)
	r.failOver(t) // the client's nonce is now that of another server
	expect(t, c, "SET @a = 1; CREATE TEMPORARY TABLE x (v INT)", "")
	send(t, c, protocol.Login{User: "second", Schema: "a", Collation: 8, Plugin: mysql.AUTH_NATIVE_PASSWORD}.ChangeUserPacket()...)
	for packet := []byte{1}; packet[0] != mysql.OK_HEADER; {
		var err error
		packet, err = c.ReadPacket()
		must(t, err)
		switch plugin, nonce := protocol.ParseAuthSwitch(packet); plugin {
		case mysql.AUTH_NATIVE_PASSWORD:
			must(t, c.WriteAuthSwitchPacket(mysql.CalcNativePassword(nonce, []byte("pw")), false))
		case mysql.AUTH_CACHING_SHA2_PASSWORD:
			must(t, c.WriteAuthSwitchPacket(mysql.CalcCachingSha2Password(nonce, []byte("pw")), false))
		case string(mysql.CACHE_SHA2_FULL_AUTH):
			must(t, c.WriteClearAuthPacket("pw"))
		}
	}
	must(t, c.Ping())
	equal(t, "closed", r.failOver(t), "")
	expect(t, c, "SELECT CURRENT_USER(), @a, @@character_set_client", "second@% NULL latin1")
}

// MariaDB's C library ignores a new challenge during COM_CHANGE_USER.
func testChangeUserWithFirstNonce(t *testing.T, servers pair) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("needs mysql_native_password as the default")
	}
	r := startRouter(t, servers)
	_, c, g := greeted(t, r.write)
	login := protocol.Login{Capabilities: protocol.LoginCapabilities, Collation: 8, User: "u", Plugin: g.Plugin}
	login.Response = mysql.CalcNativePassword(g.Nonce, []byte(password))
	answer := func() byte {
		must(t, c.Flush())
		packet, err := c.ReadPacket(1 << 10)
		must(t, err)
		return packet[0]
	}
	c.WritePacket(login.Packet())
	equal(t, "login", answer(), mysql.OK_HEADER)
	equal(t, "closed", r.switchOver(t), "")
	c.WriteCommand(login.ChangeUserPacket())
	equal(t, "right password", answer(), mysql.OK_HEADER)
	login.Response[0]++
	c.WriteCommand(login.ChangeUserPacket())
	equal(t, "wrong password", answer(), mysql.EOF_HEADER)
}

func greeted(t *testing.T, address string) (net.Conn, *protocol.Conn, protocol.Greeting) {
	raw, err := net.Dial("tcp", address)
	must(t, err)
	t.Cleanup(func() { raw.Close() })
	_ = raw.SetDeadline(time.Now().Add(timeout))
	c := protocol.NewConn(raw)
	packet, err := c.ReadPacket(1 << 10)
	must(t, err)
	g, err := protocol.ParseGreeting(packet)
	must(t, err)
	return raw, c, g
}

// cautiousLogIn logs in like a driver that sends no password without TLS. It returns nil if it was asked for it.
func cautiousLogIn(t *testing.T, address string) (*protocol.Conn, error) {
	raw, c, g := greeted(t, address)
	response := mysql.CalcCachingSha2Password(g.Nonce, []byte(password))
	must(t, c.Send(protocol.Login{Capabilities: protocol.LoginCapabilities, Collation: 8, User: "u", Plugin: g.Plugin, Response: response}.Packet()))
	packet, err := c.ReadPacket(1 << 10)
	must(t, err)
	switch {
	case packet[0] == mysql.ERR_HEADER:
		return nil, protocol.ParseError(packet)
	case packet[1] == mysql.CACHE_SHA2_FULL_AUTH:
		return nil, raw.Close()
	}
	_, err = c.ReadPacket(1 << 10)
	return c, err
}

func testPasswordRefused(t *testing.T, servers pair) {
	mysqltest.SkipOnMariaDB(t, "its default plugin never needs the password")
	connect(t, servers.address(0)) // the server now accepts the fast exchange
	r := startRouter(t, servers)
	c, _ := cautiousLogIn(t, r.write)
	equal(t, "the first login is asked for its password", c == nil, true)
	polltest.Eventually(t, timeout, "the login ends", func() bool { return r.Stats().Sessions[proxy.Write] == 0 })
	c, err := cautiousLogIn(t, r.write)
	must(t, err)
	equal(t, "sessions without a password", r.Stats().WithoutPassword, 1)

	connect(t, r.write) // another client of the account supplies the password
	equal(t, "closed", r.failOver(t), "")
	_, err = c.Do(protocol.Query("DO 0"))
	must(t, err)
}

// The router has missed a switchover.
func testLoginToFormerPrimary(t *testing.T, servers pair) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("super_read_only refuses every account's writes")
	}
	r := startRouter(t, servers, func(c *proxy.Config) { c.Wait = 300 * time.Millisecond })
	servers[0].Exec("SET GLOBAL read_only = ON")
	defer servers[0].Exec("SET GLOBAL read_only = OFF")
	_, err := logIn(t, r.write, "u", password)
	contains(t, err, "read-only")
}

func testOldPasswords(t *testing.T, servers pair) {
	for user, c := range map[string]struct {
		limit          int      // of failed logins
		used           []string // each by a pool; the password ends up as "new"
		retain, closed string
	}{
		"unseen":   {2, []string{"a"}, "", "login refused"},
		"strict":   {1, []string{"a", "new"}, "", "login refused"},
		"several":  {3, []string{"a", "b", "c"}, "", "login refused"},
		"back":     {2, []string{"new", "a", "new"}, "", "login refused"},
		"retained": {3, []string{"a", "new"}, " RETAIN CURRENT PASSWORD", ""},
	} {
		t.Run(user, func(t *testing.T) {
			if c.retain != "" {
				mysqltest.SkipOnMariaDB(t, "it cannot retain a password")
			}
			servers.createUser(user, "IDENTIFIED BY 'first'")
			if mysqltest.OnMariaDB(t) {
				servers.exec(fmt.Sprint("SET GLOBAL max_password_errors = ", c.limit))
				defer servers.exec("SET GLOBAL max_password_errors = DEFAULT")
			} else {
				servers.exec(fmt.Sprintf("ALTER USER %s FAILED_LOGIN_ATTEMPTS %d PASSWORD_LOCK_TIME 1", user, c.limit))
			}
			r := startRouter(t, servers)
			var current []*client.Conn
			for _, pw := range c.used {
				servers.exec("ALTER USER " + user + " IDENTIFIED BY '" + pw + "'" + c.retain)
				for range 4 {
					conn, err := logIn(t, r.write, user, pw)
					if must(t, err); pw == "new" {
						current = append(current, conn)
					}
				}
			}
			servers.exec("ALTER USER " + user + " IDENTIFIED BY 'new'")
			aborted := func() int {
				n, err := strconv.Atoi(strings.Fields(run(connect(t, servers.address(1)), "SHOW GLOBAL STATUS LIKE 'Aborted_connects'"))[1])
				must(t, err)
				return n
			}
			before := aborted()
			equal(t, "closed", r.switchOver(t), c.closed)
			equal(t, "failed and unfinished logins stay below the limit", aborted()-before < c.limit, true)
			conn, err := logIn(t, r.write, user, "new")
			must(t, err)
			for _, conn := range append(current, conn) {
				r.onPrimary(t, conn)
			}
		})
	}
}
