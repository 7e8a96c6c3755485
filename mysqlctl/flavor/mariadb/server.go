package mariadb

import (
	"context"
	"fmt"

	"ha/mysqlctl/option"

	"ha/mysqlctl/flavor"
)

type server struct{ release }

func (server) Product() string { return "MariaDB" }

func (server) Service() string { return "mariadb" }

func (server) Has(f flavor.Feature) bool {
	switch f {
	case flavor.SemiSyncSourceLoaded, flavor.SemiSyncReplicaLoaded: // semi-sync is built into the server
		return true
	case flavor.TruncatesOwnLog, flavor.GaleraBuiltIn, flavor.SkipsTornRelayEvent:
		return true
	}
	return false
}

func (r server) Series() string { return fmt.Sprintf("%d.%d", r.major, r.minor) }

var variableNames = map[flavor.Variable]string{
	flavor.ReplicaNetTimeout:      "slave_net_timeout",
	flavor.ReplicaMaxPacket:       "slave_max_allowed_packet",
	flavor.SemiSyncReplicaEnabled: "rpl_semi_sync_slave_enabled",
	flavor.BinlogEncryption:       "encrypt_binlog",
	flavor.TransactionReadOnly:    "tx_read_only",
}

func (server) Name(v flavor.Variable) string { return variableNames[v] }

func (server) MinimumQuery() string {
	return "SELECT NUMERIC_MIN_VALUE, GLOBAL_VALUE FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_NAME = ?"
}

func (server) HasVariable(ctx context.Context, q flavor.Querier, name string) (bool, error) {
	var n int
	err := q.One(ctx, []any{&n}, "SELECT COUNT(*) FROM information_schema.GLOBAL_VARIABLES WHERE VARIABLE_NAME = ?", name)
	return n > 0, err
}

// ChangedVariables returns no persisted values, because MariaDB has no SET PERSIST.
func (server) ChangedVariables(ctx context.Context, q flavor.Querier) ([]string, map[string]string, error) {
	changed, err := flavor.Column[string](ctx,
		q, "SELECT LOWER(VARIABLE_NAME) FROM information_schema.SYSTEM_VARIABLES WHERE GLOBAL_VALUE_ORIGIN = 'SQL' ORDER BY 1")
	return changed, nil, err
}

func (server) VolatileState(ctx context.Context, q flavor.Querier) (v flavor.VolatileState, err error) {
	err = q.One(ctx, []any{&v.Filters, &v.MemoryTables}, `SELECT
 (SELECT COUNT(*) FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_NAME RLIKE '^REPLICATE_(DO|IGNORE|WILD|REWRITE)_' AND GLOBAL_VALUE_ORIGIN = 'SQL' AND GLOBAL_VALUE <> ''),
 (SELECT COUNT(*) FROM information_schema.TABLES WHERE ENGINE = 'MEMORY' AND TABLE_SCHEMA NOT IN `+flavor.SystemSchemas+")")
	return v, err
}

func (server) UnblockHosts() string { return "FLUSH LOCAL HOSTS" }

func (server) PluginOptions(option.Set) []string { return nil }

// Initializer removes the root accounts for other hosts than localhost, which would have no password either.
// It also dates root's password, which would otherwise have expired under any default_password_lifetime.
func (server) Initializer() flavor.Initializer {
	return flavor.Initializer{
		Program: "mariadb-install-db",
		Options: []string{"--auth-root-authentication-method=normal", "--skip-test-db", "--skip-name-resolve", "--skip-log-bin", "--innodb-fast-shutdown=1",
			// The script's statements run with the session defaults of my.cnf, and these would make them fail.
			"--max-statement-time=0", "--sql-safe-updates=OFF", "--transaction-read-only=OFF", "--autocommit=ON",
			"--max-join-size=18446744073709551615", "--innodb-force-primary-key=OFF"},
		Statements: "DELETE FROM mysql.global_priv WHERE User = 'root' AND Host <> 'localhost';\n" +
			"UPDATE mysql.global_priv SET Priv = JSON_SET(Priv, '$.password_last_changed', UNIX_TIMESTAMP()) WHERE User = 'root';\n" +
			"DELETE FROM mysql.proxies_priv WHERE Host <> 'localhost';\nFLUSH PRIVILEGES;\n",
		StatementsOption: "--extra-file",
		Advice:           []string{"Examine the logs in", "If you compiled from source", "The latest information about"},
	}
}

func (server) RequiredOptions(s flavor.Startup) []string {
	role := "MASTER" // crash recovery commits everything in the binary log
	if s.Truncate {
		role = "SLAVE"
	}
	args := []string{
		"--read-only=ON", "--transaction-read-only=OFF",
		"--skip-slave-start", "--gtid-strict-mode=ON", "--gtid-ignore-duplicates=OFF",
		"--init-rpl-role=" + role,
	}
	args = append(args, s.Logs...)
	args = append(args,
		"--log-slave-updates=ON", "--binlog-format=ROW",
		"--sync-binlog=1", "--innodb-flush-log-at-trx-commit=1",
		"--relay-log-recovery=OFF", "--sync-relay-log=1",
		"--slave-net-timeout=4", "--master-retry-count=2147483647",
		"--performance-schema=ON",
		// These two show which sessions block a switchover or hold read locks. MySQL has them on by default.
		"--performance-schema-instrument=wait/lock/metadata/sql/mdl=ON", "--performance-schema-consumer-events-statements-current=ON",
		"--rpl-semi-sync-master-enabled=OFF", "--rpl-semi-sync-slave-enabled=OFF",
		"--rpl-semi-sync-master-timeout="+ackTimeout,
		"--rpl-semi-sync-master-wait-point=AFTER_SYNC",
		"--rpl-semi-sync-master-wait-no-slave=ON",
		"--"+killTimeout+"=1",
		"--ignore-db-dirs=.ha", // ha's working directory is not a schema
		"--init-file="+s.InitFile,
	)
	if s.TmpDir != "" { // a server that starts deletes the temporary tables of any other server in its tmpdir
		args = append(args, "--tmpdir="+s.TmpDir)
	}
	return append(args, s.Listen...)
}
