// Package writer writes one row again and again, as an application would, and knows for how long it
// could not.
package writer

import (
	"net"
	"os"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"ha/coded"
	"ha/config"
)

// Login is how an application connects.
type Login struct {
	User, Password string
	// Addr is the one address to write to, such as that of a balancer; empty: that of the primary.
	Addr   string
	Schema string
	TLS    string // as the driver calls it
}

// tlsModes are the values of ssl-mode that ask for no certificate to be verified.
var tlsModes = map[string]string{"": "preferred", "PREFERRED": "preferred", "REQUIRED": "skip-verify", "DISABLED": "false"}

// ReadLogin reads the [client] of a my.cnf, and the database of its [mysql].
func ReadLogin(file string) (Login, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return Login{}, coded.Usage("--login: %w", err).WithHint("Name a my.cnf with user, password and database below [client].")
	}
	o := Options(string(text), "[client]", "[mysql]")
	l := Login{User: o["user"], Password: o["password"], Schema: o["database"]}
	if l.User == "" {
		return l, coded.Usage("--login: %s has no user below [client]", file).WithHint("Write there: user, password and database.")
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
		return l, coded.Usage("--login: ssl-mode=%s in %s is not known here", mode, file).WithHint("Use DISABLED, PREFERRED or REQUIRED for the drill.")
	}
	return l, nil
}

// Options are those of a my.cnf below these groups, with underscores, as MySQL's programs read them.
func Options(text string, groups ...string) map[string]string {
	out, section := map[string]string{}, ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			section = line
		}
		key, value, ok := strings.Cut(line, "=")
		if !ok || strings.ContainsAny(line[:1], "#;") || !slices.Contains(groups, section) {
			continue
		}
		out[strings.ReplaceAll(strings.TrimSpace(key), "-", "_")] = plain(value)
	}
	return out
}

// escapes are those that MySQL's programs know in a value. Others stay as they are.
var escapes = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `\n`, "\n", `\r`, "\r", `\t`, "\t", `\b`, "\b", `\s`, " ")

// plain is a value as MySQL's programs read it.
func plain(value string) string {
	value = strings.TrimSpace(value[:commentAt(value)])
	if n := len(value); n > 1 && strings.ContainsRune(`"'`, rune(value[0])) && value[0] == value[n-1] {
		value = value[1 : n-1]
	}
	return escapes.Replace(value)
}

// commentAt is where a comment begins: at a # that is not in quotation marks.
func commentAt(value string) int {
	quote, escaped := byte(0), false
	for i := range len(value) {
		c := value[i]
		switch {
		case escaped:
		case quote == 0 && c == '#':
			return i
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case c == quote:
			quote = 0
		}
		escaped = quote != 0 && c == '\\' && !escaped
	}
	return len(value)
}

func (l Login) config(addr string) *mysql.Config {
	c := mysql.NewConfig()
	c.User, c.Passwd, c.DBName = l.User, l.Password, l.Schema
	c.Net, c.Addr, c.TLSConfig = "tcp", addr, l.TLS
	c.Timeout, c.ReadTimeout, c.WriteTimeout = connectBound, writeBound, writeBound
	c.InterpolateParams, c.Logger = true, silent{}
	return c
}

// silent: the driver logs each connection that a change of the primary ends.
type silent struct{}

func (silent) Print(...any) {}
