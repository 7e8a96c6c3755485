package mysqlctl

import (
	"context"
	"slices"
	"strings"
)

// AccountSchema is the schema whose Definitions are the accounts and their privileges.
const AccountSchema = "mysql"

// Kinds of definitions in AccountSchema that are not compared like the others.
const (
	// LocalAccount is an account for connections from the server's own host. A replica may have
	// more of them than its source, and other passwords for them.
	LocalAccount = "local account"
	// DynamicPrivileges are comparable between servers of one version only: upgrades add some.
	DynamicPrivileges = "dynamic privileges of"
	// TimeZoneTables is defined if they are loaded. A replica needs them if its source has them.
	TimeZoneTables = "time zone data"
)

const localHosts = "('localhost', '127.0.0.1', '::1')"

// accountQueries return a user, a host, and something that defines that account.
var accountQueries = []string{
	`SELECT User, Host, IF(Host IN ` + localHosts + `, '', CONCAT(plugin, ' ', HEX(COALESCE(authentication_string, '')))), account_locked,
 ssl_type, ssl_cipher, x509_issuer, x509_subject, max_questions, max_updates, max_connections, max_user_connections,
 Select_priv, Insert_priv, Update_priv, Delete_priv, Create_priv, Drop_priv, Reload_priv, Shutdown_priv, Process_priv, File_priv, Grant_priv,
 References_priv, Index_priv, Alter_priv, Show_db_priv, Super_priv, Create_tmp_table_priv, Lock_tables_priv, Execute_priv, Repl_slave_priv,
 Repl_client_priv, Create_view_priv, Show_view_priv, Create_routine_priv, Alter_routine_priv, Create_user_priv, Event_priv, Trigger_priv,
 Create_tablespace_priv /*!80016 , User_attributes->'$.Restrictions' */ FROM mysql.user`,
	"SELECT User, Host, 'schema', d.* FROM mysql.db d",
	"SELECT User, Host, 'table', Db, Table_name, Table_priv FROM mysql.tables_priv",
	"SELECT User, Host, 'column', Db, Table_name, Column_name, Column_priv FROM mysql.columns_priv",
	"SELECT User, Host, 'routine', Db, Routine_name, Routine_type, Proc_priv FROM mysql.procs_priv",
	"SELECT User, Host, 'proxy', Proxied_user, Proxied_host, With_grant FROM mysql.proxies_priv",
}

var roleQueries = []string{
	"SELECT TO_USER, TO_HOST, 'role', FROM_USER, FROM_HOST, WITH_ADMIN_OPTION FROM mysql.role_edges",
	"SELECT USER, HOST, 'default role', DEFAULT_ROLE_USER, DEFAULT_ROLE_HOST FROM mysql.default_roles",
}

// dynamicPrivileges leaves out administrators: what GRANT ALL gives depends on the loaded plugins.
const dynamicPrivileges = `SELECT g.USER, g.HOST, g.PRIV, g.WITH_GRANT_OPTION FROM mysql.global_grants g
 JOIN mysql.user u ON u.User = g.USER AND u.Host = g.HOST WHERE u.Super_priv = 'N'`

// accounts returns a checksum for each account, except those that every server has of its own.
func (r *Reader) accounts(ctx context.Context) (map[string]string, error) {
	lines := map[string][]string{"schema": nil}
	collect := func(kind, query string) error {
		return r.rows(ctx, func(v []string) {
			user, host := v[0], v[1]
			local := strings.Contains(localHosts, "'"+host+"'")
			if strings.HasPrefix(user, ReplicationUserPrefix) || local && (strings.HasPrefix(user, "mysql.") || slices.Contains([]string{"root", "ha_agent", "debian-sys-maint"}, user)) {
				return
			}
			object := kind + " " + quote(user) + "@" + quote(host)
			if local {
				object = LocalAccount + " " + quote(user) + "@" + quote(host)
				if kind == DynamicPrivileges {
					return
				}
			}
			lines[object] = append(lines[object], strings.Join(v[2:], "\x00"))
		}, query)
	}
	queries := accountQueries
	if AtLeast(r.version, 8, 0, 0) {
		queries = slices.Concat(queries, roleQueries)
		if err := collect(DynamicPrivileges, dynamicPrivileges); err != nil {
			return nil, err
		}
	}
	for _, query := range queries {
		if err := collect("account", query); err != nil {
			return nil, err
		}
	}
	if err := r.rows(ctx, func([]string) { lines[TimeZoneTables] = nil }, "SELECT 1 FROM mysql.time_zone_name LIMIT 1"); err != nil {
		return nil, err
	}
	text := make(map[string]string)
	for object, all := range lines {
		slices.Sort(all)
		text[object] = strings.Join(all, "\x01")
	}
	return checksums(text), nil
}
