// Package writer repeatedly updates one row, as an application would, and measures write outages. It is the test client
// of `ha drill`. Start at writer.go.
package writer

import (
	"net"
	"strings"

	"github.com/go-sql-driver/mysql"

	"ha/config"
	"ha/config/login"
	"ha/internal/coded"
)

// Login holds an application's connection settings.
type Login struct {
	User, Password string
	// Addr is a fixed address to write to, such as a load balancer. If empty, the primary is used.
	Addr   string
	Schema string
	TLS    string // the driver's tls parameter
}

// tlsModes maps the supported ssl-mode values to the Go driver's tls parameter. The modes that
// verify the server's certificate are not supported.
var tlsModes = map[string]string{"": "preferred", "PREFERRED": "preferred", "REQUIRED": "skip-verify", "DISABLED": "false"}

// ReadLogin reads a login from a my.cnf. See [login.Read].
func ReadLogin(file string) (Login, error) {
	account, err := login.Read(file)
	if err != nil {
		return Login{}, err
	}
	o := account.Options
	l := Login{User: account.User, Password: account.Password, Schema: o["database"]}
	if o["user"] == "" && o["password"] == "" && file != "" {
		return l, coded.Usage("--login: %s has no user below [client]", file).WithHint("Add user and password to that group.")
	}
	if host := o["host"]; host != "" {
		l.Addr = config.WithPort(host, config.DefaultMySQLPort)
		if o["port"] != "" {
			l.Addr = net.JoinHostPort(strings.Trim(host, "[]"), o["port"])
		}
	}
	mode := strings.ToUpper(o["ssl_mode"])
	known := false
	l.TLS, known = tlsModes[mode]
	if !known {
		return l, coded.Usage("--login: ssl-mode=%s in %s is not supported", mode, file).WithHint("Use DISABLED, PREFERRED or REQUIRED for the drill.")
	}
	return l, nil
}

func (l Login) config(addr string) *mysql.Config {
	c := mysql.NewConfig()
	c.User = l.User
	c.Passwd = l.Password
	c.DBName = l.Schema
	c.Net = "tcp"
	c.Addr = addr
	c.TLSConfig = l.TLS
	c.Timeout = connectTimeout
	c.ReadTimeout = writeTimeout
	c.WriteTimeout = writeTimeout
	c.InterpolateParams = true
	c.Logger = &mysql.NopLogger{} // the driver would log every connection that a failover closes
	return c
}
