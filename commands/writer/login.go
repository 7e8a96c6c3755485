// Package writer repeatedly updates one row, as an application would, and measures write outages. It is the test client
// of `ha drill`. Start at writer.go.
package writer

import (
	"net"
	"os"
	"strings"

	"github.com/go-sql-driver/mysql"

	"ha/internal/coded"
	"ha/internal/config"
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

// ReadLogin reads a login from the [client] and [mysql] groups of a my.cnf.
func ReadLogin(file string) (Login, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return Login{}, coded.Usage("--login: %w", err).WithHint("Name a my.cnf with user, password and database below [client].")
	}
	o := config.ParseOptionFile(string(text), "[client]", "[mysql]")
	l := Login{User: o["user"], Password: o["password"], Schema: o["database"]}
	if l.User == "" {
		return l, coded.Usage("--login: %s has no user below [client]", file).WithHint("Add user, password and database to that group.")
	}
	if host := o["host"]; host != "" {
		l.Addr = config.WithPort(host, config.DefaultMySQLPort)
		if o["port"] != "" {
			l.Addr = net.JoinHostPort(strings.Trim(host, "[]"), o["port"])
		}
	}
	mode := strings.ToUpper(o["ssl_mode"])
	known := false
	if l.TLS, known = tlsModes[mode]; !known {
		return l, coded.Usage("--login: ssl-mode=%s in %s is not supported", mode, file).WithHint("Use DISABLED, PREFERRED or REQUIRED for the drill.")
	}
	return l, nil
}

func (l Login) config(addr string) *mysql.Config {
	c := mysql.NewConfig()
	c.User, c.Passwd, c.DBName = l.User, l.Password, l.Schema
	c.Net, c.Addr, c.TLSConfig = "tcp", addr, l.TLS
	c.Timeout, c.ReadTimeout, c.WriteTimeout = connectTimeout, writeTimeout, writeTimeout
	c.InterpolateParams = true
	c.Logger = &mysql.NopLogger{} // the driver would log every connection that a failover closes
	return c
}
