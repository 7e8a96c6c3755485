package takeover_test

// product holds what differs between setting up MySQL and MariaDB by hand.
type product struct {
	// myCnf takes a host's number and address. moreCnf is added to it, by host.
	myCnf   string
	moreCnf [4]string
	// client, initialize and start are commands. begin holds further options for the very first start.
	client, initialize, start, begin string
	// asCopy turns a copy of the primary's data directory into a replica's, and follow, by host, sets up its
	// channel in a shell that has the source's address in $source.
	asCopy string
	follow [4]string
	// protection is a variable that a cutover must not turn off, if one can be turned on at run time.
	protection string
}

const followByGTID = "CHANGE REPLICATION SOURCE TO SOURCE_HOST='$source', SOURCE_USER='repl', SOURCE_PASSWORD='repl', SOURCE_AUTO_POSITION=1, GET_SOURCE_PUBLIC_KEY=1; " +
	"START REPLICA; SET PERSIST super_read_only=ON"

var mysql = product{
	myCnf:      mysqlCnf,
	client:     "mysql",
	initialize: "mysqld --defaults-file=/etc/mysql/my.cnf --initialize-insecure",
	start:      "mysqld --defaults-file=/etc/mysql/my.cnf --daemonize",
	asCopy:     "rm auto.cnf",
	follow:     [4]string{2: followByGTID, 3: followByGTID},
	protection: "table_encryption_privilege_check",
}

// On MariaDB the first transactions have a former primary's server_id, which the copies do not list. db2 has no binary
// log and replicates by file position. db3 has a binary log, and replicates by GTID.
var mariaDB = product{
	myCnf:      mariaDBCnf,
	moreCnf:    [4]string{1: "log-bin\nlog-slave-updates\n", 2: "read-only\n", 3: "read-only\nlog-bin = /var/log/mysql/mysql-bin.log\nlog-slave-updates\n"},
	client:     "mariadb",
	initialize: "mariadb-install-db --defaults-file=/etc/mysql/my.cnf --skip-log-bin --skip-test-db --auth-root-authentication-method=normal >/dev/null",
	start:      "mariadbd --defaults-file=/etc/mysql/my.cnf",
	begin:      " --server-id=9",
	asCopy:     "mv mysqld-bin.state /run/position; stat -c %s mysqld-bin.000001 >/run/offset; rm mysqld-bin.*",
	follow: [4]string{
		2: "CHANGE MASTER TO MASTER_HOST='$source', MASTER_USER='repl', MASTER_PASSWORD='repl', MASTER_LOG_FILE='mysqld-bin.000001', MASTER_LOG_POS=$(cat /run/offset); START SLAVE",
		3: "SET GLOBAL gtid_slave_pos='$(cat /run/position)'; CHANGE MASTER TO MASTER_HOST='$source', MASTER_USER='repl', MASTER_PASSWORD='repl', MASTER_USE_GTID=slave_pos; START SLAVE",
	},
}

// mariaDBCnf is Debian's configuration, with semi-sync replication added.
const mariaDBCnf = `[client-server]
socket = /run/mysqld/mysqld.sock

[client]
user = root

[server]
user = root
datadir = /var/lib/mysql
tmpdir = /run/mysqld
pid-file = /run/mysqld/mysqld.pid
log-error = /var/log/mysql/error.log

[mariadb]
bind-address = %[2]s
server-id = %[1]d
skip-name-resolve
expire_logs_days = 10
character-set-server = utf8mb4
collation-server = utf8mb4_general_ci

[mariadbd]
innodb-buffer-pool-size = 64M
innodb-log-file-size = 32M
max-connections = 80
rpl-semi-sync-master-enabled = ON
rpl-semi-sync-master-wait-no-slave = OFF
rpl-semi-sync-slave-enabled = ON
`

// mysqlCnf is a typical my.cnf.
const mysqlCnf = `# db%[1]d, since 2019
[client]
user = root
socket = /run/mysqld/mysqld.sock

[mysqld]
user = root
datadir = /var/lib/mysql
socket = /run/mysqld/mysqld.sock
pid-file = /run/mysqld/mysqld.pid
log-error = /var/log/mysql/error.log
bind-address = %[2]s
port = 3306
server-id = %[1]d
report-host = %[2]s
skip-name-resolve
mysqlx = OFF

# replication
log-bin = mysql-bin
binlog-format = ROW
binlog-row-image = FULL
binlog-expire-logs-seconds = 864000
max-binlog-size = 100M
gtid-mode = ON
enforce-gtid-consistency = ON
log-replica-updates = ON
relay-log = db%[1]d-relay
relay-log-recovery = ON
replica-parallel-workers = 4
replica-preserve-commit-order = ON
plugin-load-add = semisync_source.so
plugin-load-add = semisync_replica.so
loose-rpl-semi-sync-source-enabled = ON
loose-rpl-semi-sync-source-timeout = 10000
loose-rpl-semi-sync-replica-enabled = ON

# memory
innodb-buffer-pool-size = 64M
loose-innodb-redo-log-capacity = 64M
innodb-flush-log-at-trx-commit = 1
sync-binlog = 1
max-connections = 80
table-open-cache = 400
thread-cache-size = 16
sort-buffer-size = 512K
tmp-table-size = 16M
max-heap-table-size = 16M

# habits
character-set-server = utf8mb4
sql-mode = STRICT_TRANS_TABLES,NO_ENGINE_SUBSTITUTION
event-scheduler = OFF
long-query-time = 2
slow-query-log = OFF
max-allowed-packet = 32M
wait-timeout = 3600
`
