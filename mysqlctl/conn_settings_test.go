package mysqlctl_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/mysqltest"
)

// hostile are real-world settings that would break the agent's sessions if they inherited them.
var hostile = []string{
	"--autocommit=0", "--completion-type=RELEASE", "--transaction-isolation=SERIALIZABLE",
	"--sql-mode=ANSI,NO_BACKSLASH_ESCAPES,PIPES_AS_CONCAT,PAD_CHAR_TO_FULL_LENGTH,HIGH_NOT_PRECEDENCE,IGNORE_SPACE,NO_UNSIGNED_SUBTRACTION,TRADITIONAL",
	"--character-set-server=latin1", "--loose-skip-character-set-client-handshake", "--lc-messages=de_DE", "--default-time-zone=-11:00",
	"--wait-timeout=2", "--net-read-timeout=1", "--net-write-timeout=1", "--lock-wait-timeout=1", "--innodb-lock-wait-timeout=1000", "--max-execution-time=1",
	"--default-storage-engine=MyISAM", "--explicit-defaults-for-timestamp=OFF", "--sql-require-primary-key=ON", "--sql-generate-invisible-primary-key=ON",
	"--max-join-size=1", "--max-sort-length=4", "--group-concat-max-len=4", "--big-tables=ON", "--tmp-table-size=1024", "--max-heap-table-size=16384",
	"--terminology-use-previous=BEFORE_8_0_26", "--low-priority-updates=ON", "--old-alter-table=ON", "--binlog-row-image=MINIMAL",

	// And what is asked of accounts.
	"--plugin-load-add=validate_password.so", "--loose-validate-password-policy=STRONG", "--loose-validate-password-length=60",
	"--loose-validate-password-special-char-count=9", "--loose-validate-password-check-user-name=ON",
	"--password-history=5", "--password-reuse-interval=365", "--password-require-current=ON", "--default-password-lifetime=1",
	"--max-user-connections=1", "--mandatory-roles=`missing`@`%`,app", "--activate-all-roles-on-login=ON", "--authentication-policy=*,*",
	"--init-connect=INSERT INTO audit.logins VALUES (1)",
}

// hostileMariaDB are MariaDB's own such settings. It ignores those of hostile that it does not know.
var hostileMariaDB = []string{
	"--max-statement-time=0.001", "--idle-transaction-timeout=1", "--old-mode=", "--max-session-mem-used=1000000",
	"--sql-mode=ORACLE,NO_BACKSLASH_ESCAPES,EMPTY_STRING_IS_NULL", "--default-regex-flags=EXTENDED", "--system-versioning-alter-history=KEEP",
	"--plugin-load-add=simple_password_check", "--plugin-load-add=password_reuse_check",
}

func hostileOptions(t *testing.T) (options []string) {
	t.Helper()
	if !mysqltest.OnMariaDB(t) {
		return hostile
	}
	for _, o := range hostile {
		if !strings.Contains(o, "old-alter-table") && !strings.Contains(o, "validate_password.so") && !strings.HasPrefix(o, "--loose-") {
			options = append(options, "--loose-"+o[len("--"):])
		}
	}
	return append(options, hostileMariaDB...)
}

// globals are like hostile, but cannot be given as options of mysqld.
var globals = []string{"sql_safe_updates = 1", "sql_select_limit = 1", "sql_big_selects = 0", "parser_max_mem_size = 10000000", "transaction_read_only = 1"}

// The server's settings neither affect the agent's sessions nor lock out its accounts.
func TestHostileSettings(t *testing.T) {
	theirs := filepath.Join(t.TempDir(), "init.sql")
	must(t, os.WriteFile(theirs, []byte("-- A comment.\nSET SESSION "+mysqltest.ByFlavor(t, "transaction_read_only", "max_statement_time")+" = 0, autocommit = 1;\nCREATE TABLE IF NOT EXISTS app.starts (id INT AUTO_INCREMENT PRIMARY KEY) ENGINE=InnoDB;\nINSERT INTO app.starts VALUES ();\nALTER USER root@localhost PASSWORD EXPIRE NEVER;\nSET GLOBAL max_connections = 99"), 0o600))
	n := mysqltest.New(t, func(c *mysqlctl.Config) {
		c.Options = append(append(c.Options, hostileOptions(t)...), "--init-file="+theirs)
	})
	ctx := mysqltest.Ctx(t, 2*enough)
	must(t, n.Start(ctx))
	for range 2 { // the same password again: password_history
		must(t, n.Stop(ctx))
		must(t, n.Start(ctx))
	}
	for _, g := range globals {
		if err := n.SetGlobal(ctx, mysqltest.ForVersion(n.Version(), g)); !mysqltest.OnMariaDB(t) || !flavor.Is(err, flavor.UnknownVariable) {
			must(t, err)
		}
	}
	if got := n.MustStatus().Executed; !got.IsEmpty() {
		t.Errorf("starts made GTIDs: %s", got)
	}
	must(t, n.Connections.Close())
	_, err := n.Adopt(ctx) // all of its sessions are new
	must(t, err)

	must(t, n.Primary.ConfigureSource(ctx, 0))
	must(t, n.Primary.OpenWrites(ctx))
	must(t, n.Tables.EnsureSchema(ctx, "test"))
	must(t, n.Primary.Barrier(ctx, 7, 8))
	root, err := mysqltest.OpenDB("root@unix(" + n.Config.Socket + ")/")
	must(t, err)
	defer root.Close()
	n.Root = root // whose sessions have to read what is there
	if got := n.Value("SELECT CONCAT(COUNT(*), ' ', @@max_connections) FROM app.starts"); got != "3 99" {
		t.Errorf("the server's own init_file: %q", got)
	}
	if got := n.Value("SELECT GROUP_CONCAT(epoch) FROM ha.barrier"); got != "7" {
		t.Errorf("barriers committed: %q", got)
	}
	if got := n.Rows("SELECT DISTINCT ENGINE FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'ha'"); got != "InnoDB\n" {
		t.Errorf("engines of ha's tables: %q", got)
	}

	r, err := n.Tables.Reader(ctx)
	must(t, err)
	tables, err := r.Tables(ctx, "ha")
	r.Close()
	if err != nil || len(tables) < 2 {
		t.Errorf("to be compared are %d tables, %v", len(tables), err)
	}

	const hex = "0123456789abcdef0123456789abcdef" // as agents have made passwords since the first release
	users := []string{"ha_r_0001", "ha_r_0002", "ha_r_0003"}
	for _, user := range users {
		must(t, n.Accounts.EnsureReplicationAccount(ctx, user, hex))
		before := n.MustStatus().Executed
		must(t, n.Accounts.EnsureReplicationAccount(ctx, user, hex))
		if now := n.MustStatus().Executed; !now.Equal(before) {
			t.Errorf("%s is right, and was written again: %s", user, now.Minus(before))
		}
		must(t, n.Accounts.EnsureReplicationAccount(ctx, user, "another"))
		must(t, n.Accounts.EnsureReplicationAccount(ctx, user, hex)) // as it was before
	}
	if mysqltest.OnMariaDB(t) && n.Value("SELECT @@global.strict_password_validation") != "1" {
		t.Error("strict_password_validation was left off")
	}
	for range 3 { // more than max_user_connections, and init_connect would end each
		c := n.Session(users[0], hex)
		defer c.Close()
		must(t, c.PingContext(ctx))
		if mysqltest.OnMariaDB(t) { // its max_statement_time also interrupts the statements with which a replica connects
			var limit float64
			if err := c.QueryRowContext(ctx, "SELECT @@max_statement_time LIMIT 1").Scan(&limit); err != nil || limit < 3600 {
				t.Errorf("a replica's max_statement_time is %v: %v", limit, err)
			}
		}
	}
	// One of an earlier release, as the server would make it then.
	n.Exec("ALTER USER 'ha_r_0002'@'%' WITH MAX_USER_CONNECTIONS 0 PASSWORD EXPIRE")
	if got, err := n.Accounts.ReplicationAccounts(ctx); err != nil || !slices.Equal(got, []string{users[0], users[2]}) {
		t.Errorf("accounts that can be used: %v, %v", got, err)
	}
	must(t, n.Accounts.EnsureReplicationAccount(ctx, users[1], hex))
	if got, err := n.Accounts.ReplicationAccounts(ctx); err != nil || !slices.Equal(got, users) {
		t.Errorf("accounts that can be used, of those that were mended: %v, %v", got, err)
	}
	must(t, n.Stop(ctx))
}

// A barrier that is not in the binary log fails, even if the server returns OK.
func TestBarrierRequiresLoggedCommit(t *testing.T) {
	n := mysqltest.New(t, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--binlog-ignore-db=ha") })
	ctx := mysqltest.Ctx(t, enough)
	must(t, n.Start(ctx))
	must(t, n.Primary.ConfigureSource(ctx, 0))
	must(t, n.Primary.OpenWrites(ctx))
	must(t, n.Tables.EnsureSchema(ctx, "test"))
	mustBe(t, n.Primary.Barrier(ctx, 1, 1), mysqlctl.ErrUnproven)
	if got := n.Value("SELECT COUNT(*) FROM ha.barrier"); got != "1" {
		t.Errorf("%s rows were committed", got)
	}
}
