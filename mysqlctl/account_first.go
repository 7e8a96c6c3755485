// This file creates a new cluster's first database and accounts.

package mysqlctl

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

// FirstStart is the database and the accounts that a new cluster begins with. Empty names and passwords are skipped.
type FirstStart struct {
	Database               string
	User, Password         string
	RootHost, RootPassword string
}

// Apply creates the database and accounts on the primary s, through the binary log. It does nothing and returns
// false if that was done before, or if the server has other schemas or accounts.
//
// The table ha.first_start is created first and gets its row last. It replicates with the statements between, which
// can be repeated, so any later primary completes an interrupted attempt.
func (f FirstStart) Apply(ctx context.Context, s *Server) (applied bool, err error) {
	var begun, done bool
	err = s.Connections.readOne(ctx,
		[]any{&begun}, "SELECT COUNT(*) > 0 FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'ha' AND TABLE_NAME = 'first_start'")
	if err != nil {
		return false, err
	}
	if begun {
		err = s.Connections.readOne(ctx, []any{&done}, "SELECT COUNT(*) > 0 FROM ha.first_start")
	} else {
		done, err = s.Tables.hasUserData(ctx, "root") // a login by socket is stored like a password
	}
	if done || err != nil {
		return false, err
	}
	root, err := f.loginAsRoot(ctx, s.cfg.Socket)
	if err != nil {
		return false, fmt.Errorf("log in as root@localhost: %w", err)
	}
	defer root.Close()
	for _, statement := range f.statements(s.Connections.flavor()) {
		var fenced string // MariaDB lets root write on a read-only server
		if err := root.QueryRowContext(ctx, "SELECT "+flavor.ReadOnlyExpr).Scan(&fenced); err != nil {
			return false, err
		}
		if fenced != "0" && fenced != "OFF" {
			return false, ErrReadOnly
		}
		if _, err := root.ExecContext(ctx, statement); err != nil {
			return false, readOnly(err)
		}
	}
	return true, nil
}

func (f FirstStart) statements(fl flavor.Flavor) []string {
	all := []string{"CREATE TABLE IF NOT EXISTS ha.first_start (done INT UNSIGNED NOT NULL PRIMARY KEY) ENGINE=InnoDB"}
	if f.Database != "" {
		all = append(all, "CREATE DATABASE IF NOT EXISTS "+flavor.QuoteName(f.Database))
	}
	if f.User != "" {
		all = append(all, fl.UserAccount(hashedLogin(fl, f.User, f.Password), "%")...)
	}
	if f.User != "" && f.Database != "" {
		pattern := strings.NewReplacer(`\`, `\\`, "_", `\_`, "%", `\%`).Replace(f.Database)
		all = append(all, "GRANT ALL ON "+flavor.QuoteName(pattern)+".* TO "+flavor.Quote(f.User)+"@'%'")
	}
	if f.RootPassword != "" {
		root := hashedLogin(fl, "root", f.RootPassword)
		if f.RootHost != "localhost" {
			all = append(all, fl.UserAccount(root, f.RootHost)...)
			all = append(all, "GRANT ALL ON *.* TO 'root'@"+flavor.Quote(f.RootHost)+" WITH GRANT OPTION")
		}
		all = append(all, fl.UserAccount(root, "localhost")...)
	}
	return append(all, "REPLACE INTO ha.first_start VALUES (1)")
}

// loginAsRoot is needed because the agent's account may not grant all privileges. On a new server root needs no
// password, unless an interrupted attempt has already set it.
func (f FirstStart) loginAsRoot(ctx context.Context, socket string) (*sql.DB, error) {
	var refused error
	for _, password := range []string{"", f.RootPassword} {
		connector, err := conn.NewConnector(conn.NewConfig("unix", socket, "root", password), true)
		if err != nil {
			return nil, err
		}
		db := sql.OpenDB(connector)
		if refused = db.PingContext(ctx); refused == nil {
			return db, nil
		}
		_ = db.Close()
	}
	return nil, refused
}
