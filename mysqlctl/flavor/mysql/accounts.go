package mysql

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"ha/mysqlctl/flavor"
)

// userConnections is the connection limit of ha's accounts, far more than the agents ever open. It cannot
// be 0, because then the server's max_user_connections would apply.
const userConnections = 100000

// isReplicationAccount selects the members' replication accounts in mysql.user.
const isReplicationAccount = "INSTR(User, '" + flavor.ReplicationUserPrefix + "') = 1 AND Host = '%'"

type accountsPart struct{ dialect }

func (d accountsPart) AuthPlugin() string {
	if d.atLeast(8, 0, 4) {
		return flavor.CachingSHA2Password
	}
	return flavor.NativePassword
}

// identified returns the clause that sets an account's password.
func (d accountsPart) identified(l flavor.Login) string {
	literal := flavor.Quote(l.Hash)
	if d.atLeast(8, 0, 17) { // the hash contains control characters
		literal = "0x" + hex.EncodeToString([]byte(l.Hash))
	}
	return "IDENTIFIED WITH " + flavor.Quote(d.AuthPlugin()) + " AS " + literal
}

// limits returns the clauses that exempt an account from the server's limits.
func (d accountsPart) limits() string {
	clauses := fmt.Sprintf("WITH MAX_QUERIES_PER_HOUR 0 MAX_UPDATES_PER_HOUR 0 MAX_CONNECTIONS_PER_HOUR 0 MAX_USER_CONNECTIONS %d PASSWORD EXPIRE NEVER",
		userConnections)
	if d.atLeast(8, 0, 19) {
		clauses += " FAILED_LOGIN_ATTEMPTS 0 PASSWORD_LOCK_TIME 0"
	}
	return clauses
}

// unlimited returns an SQL condition on mysql.user that holds for accounts with ha's authentication plugin
// and without resource limits or password expiry.
func (d accountsPart) unlimited() string {
	return fmt.Sprintf("(plugin = %s AND max_user_connections = %d AND password_lifetime = 0 AND password_expired = 'N')",
		flavor.Quote(d.AuthPlugin()), userConnections)
}

// hasDynamicPrivileges reports whether this version has privileges such as BACKUP_ADMIN. Older versions use SUPER.
func (d accountsPart) hasDynamicPrivileges() bool { return d.atLeast(8, 0, 17) }

// definerPrivileges returns the privileges needed to name another account, even a missing one, as a DEFINER.
func (d accountsPart) definerPrivileges() string {
	if d.atLeast(8, 2, 0) {
		return "SET_ANY_DEFINER, ALLOW_NONEXISTENT_DEFINER"
	}
	return "SET_USER_ID"
}

// AgentAccount returns the statements that create or repair the agent's account. It needs its privileges to:
//   - make the server writable or read-only, and stop it: SUPER, the two VARIABLES_ADMIN, SHUTDOWN
//   - list and kill sessions, and connect to a full server: PROCESS, the two CONNECTION_ADMIN, SYSTEM_USER
//   - control replication and the binary log: the three REPLICATION privileges, BINLOG_ADMIN, RELOAD
//   - take backups and rebuild replicas: BACKUP_ADMIN, CLONE_ADMIN
//   - compare data and read MEMORY tables: SELECT, SHOW VIEW, TRIGGER, LOCK TABLES
//   - enable scheduled events on the primary: EVENT and the definer privileges
//   - manage the replication accounts: CREATE USER, AUTHENTICATION_POLICY_ADMIN
func (d accountsPart) AgentAccount(l flavor.Login, extra []string) []string {
	who := flavor.Quote(l.User) + "@'localhost'"
	statements := []string{
		"CREATE USER IF NOT EXISTS " + who + " " + d.identified(l),
		"ALTER USER " + who + " " + d.identified(l) + " REQUIRE NONE " + d.limits() + " ACCOUNT UNLOCK",
	}
	static := "SELECT, SHOW VIEW, TRIGGER, SUPER, PROCESS, RELOAD, SHUTDOWN, LOCK TABLES, CREATE USER, REPLICATION CLIENT, REPLICATION SLAVE, EVENT"
	if d.hasDynamicPrivileges() {
		statements = append(statements,
			"GRANT BACKUP_ADMIN, CLONE_ADMIN, REPLICATION_SLAVE_ADMIN, SYSTEM_VARIABLES_ADMIN, SESSION_VARIABLES_ADMIN, "+
				"CONNECTION_ADMIN, SERVICE_CONNECTION_ADMIN, SYSTEM_USER, BINLOG_ADMIN, "+d.definerPrivileges()+" ON *.* TO "+who+" WITH GRANT OPTION")
	}
	if d.atLeast(8, 0, 27) { // authentication_policy may ask for a second factor
		statements = append(statements, "GRANT AUTHENTICATION_POLICY_ADMIN ON *.* TO "+who)
	}
	statements = append(statements,
		"GRANT "+static+" ON *.* TO "+who+" WITH GRANT OPTION",
		"GRANT SELECT ON performance_schema.* TO "+who,
		"GRANT SELECT ON mysql.* TO "+who,
		"GRANT ALL ON ha.* TO "+who)
	for _, grant := range extra {
		statements = append(statements, "GRANT "+grant+" TO "+who+" WITH GRANT OPTION")
	}
	return statements
}

func (d accountsPart) ReplicationAccount(l flavor.Login, requireTLS bool) []string {
	who := flavor.Quote(l.User) + "@'%'"
	privileges, _ := d.ReplicationPrivileges()
	require := " REQUIRE NONE "
	if requireTLS {
		require = " REQUIRE SSL "
	}
	return []string{
		"CREATE USER IF NOT EXISTS " + who + " " + d.identified(l),
		"ALTER USER " + who + " " + d.identified(l) + require + d.limits() + " ACCOUNT UNLOCK",
		"GRANT " + strings.Join(privileges, ", ") + " ON *.* TO " + who,
	}
}

func (d accountsPart) ReplicationPrivileges() (privileges, grants []string) {
	privileges, grants = []string{"REPLICATION SLAVE"}, []string{"REPLICATION SLAVE ON *.*"}
	if d.hasDynamicPrivileges() {
		// With CONNECTION_ADMIN the server does not run init_connect for this account. Otherwise an
		// init_connect that needs privileges that the account lacks would keep all replicas from connecting.
		privileges = append(privileges, "BACKUP_ADMIN", "CONNECTION_ADMIN")
		grants = append(grants, "BACKUP_ADMIN, CONNECTION_ADMIN ON *.*")
	}
	return privileges, grants
}

func (d accountsPart) SetPassword(l flavor.Login, o flavor.AccountOptions) string {
	statement := "ALTER USER "
	if o.Create {
		statement = "CREATE USER IF NOT EXISTS " // a replica may already have it
	}
	statement += flavor.Quote(l.User) + "@'%' " + d.identified(l)
	if o.RequireTLS {
		statement += " REQUIRE SSL"
	}
	if o.Unlimited {
		statement += " " + d.limits()
	}
	return statement
}

func (d accountsPart) UserAccount(l flavor.Login, host string) []string {
	account := flavor.Quote(l.User) + "@" + flavor.Quote(host) + " " + d.identified(l)
	return []string{"CREATE USER IF NOT EXISTS " + account, "ALTER USER " + account}
}

func (accountsPart) SetLocked(user string, locked bool) string {
	word := "UNLOCK"
	if locked {
		word = "LOCK"
	}
	return "ALTER USER " + flavor.Quote(user) + "@'%' ACCOUNT " + word
}

func (accountsPart) Account(ctx context.Context, q flavor.Querier, user string) (exists, locked bool, err error) {
	var flag string
	err = q.One(ctx, []any{&flag}, "SELECT account_locked FROM mysql.user WHERE User = ? AND Host = '%'", user)
	if errors.Is(err, sql.ErrNoRows) {
		return false, false, nil
	}
	return err == nil, flag == "Y", err
}

func (d accountsPart) Unlimited(ctx context.Context, q flavor.Querier, user string) (is bool, err error) {
	err = q.One(ctx, []any{&is}, "SELECT COALESCE("+d.unlimited()+", 0) FROM mysql.user WHERE User = ? AND Host = '%'", user)
	return is, err
}

func (d accountsPart) ReplicationAccounts(ctx context.Context, q flavor.Querier, filter flavor.AccountFilter) ([]string, error) {
	query := `SELECT User FROM mysql.user WHERE ` + isReplicationAccount
	switch filter {
	case flavor.LockedAccounts:
		query += ` AND account_locked = 'Y' ORDER BY User`
	case flavor.UsableAccounts:
		whole := "Repl_slave_priv = 'Y'"
		if d.hasDynamicPrivileges() {
			whole += " AND 2 = (SELECT COUNT(*) FROM mysql.global_grants g WHERE g.USER = u.User AND g.HOST = u.Host AND g.PRIV IN " +
				"('BACKUP_ADMIN', 'CONNECTION_ADMIN'))"
		}
		query = `SELECT User FROM mysql.user u WHERE ` + isReplicationAccount + ` AND account_locked = 'N' AND ` + d.unlimited() +
			` AND ` + whole + ` ORDER BY User`
	case flavor.AccountsWithTLS:
		query += ` AND ssl_type <> ''`
	case flavor.AccountsWithoutTLS:
		query += ` AND ssl_type = ''`
	}
	return flavor.Column[string](ctx, q, query)
}

func (accountsPart) HasUserAccounts(ctx context.Context, q flavor.Querier, except ...string) (bool, error) {
	var others int
	err := q.One(ctx, []any{&others}, `SELECT COUNT(*) FROM mysql.user WHERE NOT (Host = 'localhost' AND (User IN ('mysql.sys', 'mysql.session', 'mysql.infoschema', 'percona.telemetry')
 OR FIND_IN_SET(User, `+flavor.Quote(strings.Join(except, ","))+`) OR User = 'root' AND authentication_string = '')) AND NOT (`+isReplicationAccount+`)`)
	return others > 0, err
}

func (accountsPart) LockedOutAccounts(ctx context.Context, q flavor.Querier) ([]flavor.LockedOut, error) {
	return flavor.Collect(ctx, q, func(rows *sql.Rows, l *flavor.LockedOut) error {
		return rows.Scan(&l.Plugin, &l.Accounts, &l.Example)
	}, `SELECT plugin, COUNT(*), MIN(CONCAT(User, '@', Host)) FROM mysql.user
WHERE account_locked = 'N' AND plugin <> '' AND CAST(LOWER(plugin) AS BINARY) NOT IN
(SELECT CAST(LOWER(PLUGIN_NAME) AS BINARY) FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE')
GROUP BY plugin ORDER BY plugin`)
}

func (accountsPart) PluginUsers(ctx context.Context, q flavor.Querier) (map[string]string, error) {
	rows, err := q.Text(ctx,
		"SELECT plugin, MIN(CONCAT(User, '@', Host)) FROM mysql.user WHERE account_locked = 'N' AND User NOT IN ('root', 'debian-sys-maint') GROUP BY plugin")
	users := make(map[string]string)
	for _, v := range rows {
		users[v[0]] = v[1]
	}
	return users, err
}

func (accountsPart) HasTLS(ctx context.Context, q flavor.Querier) (bool, error) {
	var notAfter string
	err := q.One(ctx, []any{&notAfter}, "SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Ssl_server_not_after'")
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	return notAfter != "", err
}

func (accountsPart) RootBySocket(osUser string) (string, error) {
	return "INSTALL PLUGIN auth_socket SONAME 'auth_socket.so';\n" +
		"ALTER USER 'root'@'localhost' IDENTIFIED WITH auth_socket AS " + flavor.Quote(osUser) + ";\n", nil
}

func (accountsPart) DropAgentAccount(user string) string {
	return "DROP USER IF EXISTS " + flavor.Quote(user) + "@'localhost'"
}
