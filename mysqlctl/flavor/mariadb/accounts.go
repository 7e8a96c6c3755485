package mariadb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/mysql"
)

const (
	// userConnections is the connection limit of ha's accounts. With 0, the server's max_user_connections would apply.
	userConnections = "100000"
	// statementSeconds is their time limit, one year. With 0, the server's max_statement_time would apply.
	statementSeconds = "31536000"
	// limits exempts an account from the server's limits.
	limits = "WITH MAX_QUERIES_PER_HOUR 0 MAX_UPDATES_PER_HOUR 0 MAX_CONNECTIONS_PER_HOUR 0 MAX_USER_CONNECTIONS " + userConnections +
		" MAX_STATEMENT_TIME " + statementSeconds + " PASSWORD EXPIRE NEVER"

	// The following are conditions on mysql.global_priv.
	isReplicationAccount = "INSTR(User, '" + flavor.ReplicationUserPrefix + "') = 1 AND Host = '%'"
	isLocked             = "COALESCE(JSON_EXTRACT(Priv, '$.account_locked'), 'false') = 'true'"
	isRole               = "JSON_EXISTS(Priv, '$.is_role')"
	requiresTLS          = "COALESCE(JSON_VALUE(Priv, '$.ssl_type'), 0) > 0"
	isUnlimited          = "COALESCE(" + plugin + " = '" + flavor.NativePassword + "' AND JSON_VALUE(Priv, '$.max_user_connections') = " + userConnections +
		" AND JSON_VALUE(Priv, '$.password_lifetime') = 0 AND JSON_VALUE(Priv, '$.password_last_changed') > 0, 0)"
	plugin = "JSON_VALUE(Priv, '$.plugin')"
)

// replicationPrivileges are those of a replica's account. With CONNECTION ADMIN, the server does not run init_connect.
var replicationPrivileges = []string{"REPLICATION SLAVE", "CONNECTION ADMIN"}

type accounts struct{ release }

func (accounts) AuthPlugin() string { return flavor.NativePassword }

func (a accounts) RootBySocket(osUser string) (string, error) {
	const alter = "ALTER USER 'root'@'localhost' IDENTIFIED VIA unix_socket"
	switch {
	case osUser == "root":
		return alter + ";\n", nil
	case !a.atLeast(11, 6, 0):
		return "", fmt.Errorf("%w: before MariaDB 11.6, unix_socket cannot let %s log in as root", flavor.ErrUnsupported, osUser)
	}
	return alter + " AS " + flavor.Quote(osUser) + ";\n", nil
}

func identified(l flavor.Login) string {
	return "IDENTIFIED VIA " + flavor.NativePassword + " USING " + flavor.Quote(l.Hash)
}

// allowHash wraps a statement that sets a password by its hash. While a password validation plugin is loaded, the
// server refuses that unless strict_password_validation is off, so the variable is off during the statement.
func allowHash(statement string) string {
	const restore = "IF was THEN SET GLOBAL strict_password_validation = ON; END IF;"
	return "EXECUTE IMMEDIATE " + flavor.Quote("BEGIN NOT ATOMIC DECLARE was BOOL DEFAULT @@global.strict_password_validation AND "+
		"EXISTS (SELECT 1 FROM information_schema.PLUGINS WHERE PLUGIN_TYPE = 'PASSWORD VALIDATION'); "+
		"DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN "+restore+" RESIGNAL; END; "+
		"IF was THEN SET GLOBAL strict_password_validation = OFF; END IF; "+statement+"; "+restore+" END")
}

// create returns the statements that create or repair an account.
func create(who string, l flavor.Login, require string) []string {
	return []string{
		allowHash("CREATE USER IF NOT EXISTS " + who + " " + identified(l)),
		allowHash("ALTER USER " + who + " " + identified(l) + " REQUIRE " + require + " " + limits + " ACCOUNT UNLOCK"),
	}
}

func (accounts) AgentAccount(l flavor.Login, extra []string) []string {
	who := flavor.Quote(l.User) + "@'localhost'"
	statements := append(create(who, l, "NONE"),
		"GRANT SELECT, SHOW VIEW, TRIGGER, SUPER, PROCESS, RELOAD, SHUTDOWN, LOCK TABLES, CREATE USER, EVENT, SET USER, CONNECTION ADMIN, "+
			"REPLICATION SLAVE, REPLICATION SLAVE ADMIN, REPLICATION MASTER ADMIN, BINLOG MONITOR, SLAVE MONITOR, BINLOG ADMIN, BINLOG REPLAY "+
			"ON *.* TO "+who+" WITH GRANT OPTION",
		"GRANT ALL ON ha.* TO "+who,
		"CREATE ROLE IF NOT EXISTS "+adminRole+" WITH ADMIN "+who,
		"GRANT READ_ONLY ADMIN, DROP ON *.* TO "+adminRole)
	for _, grant := range extra {
		statements = append(statements, "GRANT "+grant+" TO "+who+" WITH GRANT OPTION")
	}
	// Only a role's administrators may grant it, so an account that was dropped and created again gets it this way.
	return append(statements,
		"REPLACE INTO mysql.roles_mapping VALUES ('localhost', "+flavor.Quote(l.User)+", '"+adminRole+"', 'Y')",
		"FLUSH PRIVILEGES")
}

func (a accounts) ReplicationAccount(l flavor.Login, requireTLS bool) []string {
	who, require := flavor.Quote(l.User)+"@'%'", "NONE"
	if requireTLS {
		require = "SSL"
	}
	_, grants := a.ReplicationPrivileges()
	return append(create(who, l, require), "GRANT "+grants[0]+" TO "+who)
}

func (accounts) ReplicationPrivileges() (privileges, grants []string) {
	return replicationPrivileges, []string{strings.Join(replicationPrivileges, ", ") + " ON *.*"}
}

func (accounts) SetPassword(l flavor.Login, o flavor.AccountOptions) string {
	statement := "ALTER USER "
	if o.Create {
		statement = "CREATE USER IF NOT EXISTS " // a replica may already have it
	}
	statement += flavor.Quote(l.User) + "@'%' " + identified(l)
	if o.RequireTLS {
		statement += " REQUIRE SSL"
	}
	if o.Unlimited {
		statement += " " + limits
	}
	return allowHash(statement)
}

func (accounts) UserAccount(l flavor.Login, host string) []string {
	account := flavor.Quote(l.User) + "@" + flavor.Quote(host) + " " + identified(l)
	return []string{allowHash("CREATE USER IF NOT EXISTS " + account), allowHash("ALTER USER " + account)}
}

func (accounts) SetLocked(user string, locked bool) string {
	return mysql.Default().SetLocked(user, locked) // the same as in MySQL
}

func (accounts) Account(ctx context.Context, q flavor.Querier, user string) (exists, locked bool, err error) {
	err = q.One(ctx, []any{&locked}, "SELECT "+isLocked+" FROM mysql.global_priv WHERE User = ? AND Host = '%'", user)
	if errors.Is(err, sql.ErrNoRows) {
		return false, false, nil
	}
	return err == nil, locked, err
}

func (accounts) Unlimited(ctx context.Context, q flavor.Querier, user string) (is bool, err error) {
	err = q.One(ctx, []any{&is}, "SELECT "+isUnlimited+" FROM mysql.global_priv WHERE User = ? AND Host = '%'", user)
	return is, err
}

var accountFilters = map[flavor.AccountFilter]string{
	flavor.AllAccounts:        "TRUE",
	flavor.LockedAccounts:     isLocked,
	flavor.AccountsWithTLS:    requiresTLS,
	flavor.AccountsWithoutTLS: "NOT " + requiresTLS,
	flavor.UsableAccounts: fmt.Sprintf("NOT %s AND %s AND %d = (SELECT COUNT(*) FROM information_schema.USER_PRIVILEGES"+
		" WHERE BINARY GRANTEE = CONCAT('''', User, '''@''%%''') AND PRIVILEGE_TYPE IN ('%s'))",
		isLocked, isUnlimited, len(replicationPrivileges), strings.Join(replicationPrivileges, "', '")),
}

func (accounts) ReplicationAccounts(ctx context.Context, q flavor.Querier, filter flavor.AccountFilter) ([]string, error) {
	return flavor.Column[string](ctx, q, "SELECT User FROM mysql.global_priv WHERE "+isReplicationAccount+" AND "+accountFilters[filter]+" ORDER BY User")
}

// HasUserAccounts does not count the accounts root and mysql that log in through the socket and have no valid
// password, as Debian's package creates them.
func (accounts) HasUserAccounts(ctx context.Context, q flavor.Querier, except ...string) (bool, error) {
	var others int
	err := q.One(ctx, []any{&others}, `SELECT COUNT(*) FROM mysql.global_priv WHERE NOT (`+isReplicationAccount+`)
 AND NOT (Host = '' AND User IN ('PUBLIC', '`+adminRole+`')) AND NOT (Host = 'localhost' AND (User = 'mariadb.sys' OR FIND_IN_SET(User, ?)))
 AND NOT (Host IN `+flavor.LocalHosts+` AND User IN ('root', 'mysql') AND COALESCE(JSON_VALUE(Priv, '$.authentication_string'), '') IN ('', 'invalid'))`, strings.Join(except, ","))
	return others > 0, err
}

func (accounts) LockedOutAccounts(ctx context.Context, q flavor.Querier) ([]flavor.LockedOut, error) {
	return flavor.Collect(ctx, q, func(rows *sql.Rows, l *flavor.LockedOut) error {
		return rows.Scan(&l.Plugin, &l.Accounts, &l.Example)
	}, `SELECT `+plugin+`, COUNT(*), MIN(CONCAT(User, '@', Host)) FROM mysql.global_priv
 WHERE NOT `+isLocked+` AND NOT JSON_EXISTS(Priv, '$.auth_or') AND `+plugin+` <> '' AND BINARY LOWER(`+plugin+`) NOT IN
 (SELECT BINARY LOWER(PLUGIN_NAME) FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE') GROUP BY 1 ORDER BY 1`)
}

func (accounts) PluginUsers(ctx context.Context, q flavor.Querier) (map[string]string, error) {
	rows, err := q.Text(ctx, "SELECT "+plugin+", MIN(CONCAT(User, '@', Host)) FROM mysql.global_priv WHERE NOT "+isLocked+" AND NOT "+isRole+
		" AND "+plugin+" <> '' AND User NOT IN ('root', 'mysql', 'debian-sys-maint') GROUP BY 1")
	users := make(map[string]string)
	for _, v := range rows {
		users[v[0]] = v[1]
	}
	return users, err
}

func (accounts) HasTLS(ctx context.Context, q flavor.Querier) (has bool, err error) {
	err = q.One(ctx, []any{&has}, "SELECT @@global.have_ssl = 'YES'")
	return has, err
}

func (accounts) DropAgentAccount(user string) string {
	return "DROP ROLE IF EXISTS " + adminRole + "; " + mysql.Default().DropAgentAccount(user)
}
