package main

// flavor is what differs between the two servers and their suites.
type flavor struct {
	name       string
	engines    []string // the default engines that batches take in turn; the first is the suite's own
	withoutTLS string   // an option of mysqltest
	client     string
	settings   string // more lines for my.cnf
	// stockOptions and autoPosition set up replication with GTIDs.
	stockOptions []string
	autoPosition string
	// accounts lets root log in over TCP, and makes it respect read_only.
	accounts []string
	// lastGTID selects the GTID of the one transaction since noteGTIDs.
	noteGTIDs, lastGTID string
	// executesTwice is set if mysqltest repeats each prepared SELECT.
	executesTwice bool
	// logsOwnGTIDs is set if a replica can log other GTIDs than it received.
	logsOwnGTIDs bool
}

var mySQL = flavor{
	name:       "mysql",
	engines:    []string{"InnoDB"},
	withoutTLS: "--ssl-mode=DISABLED",
	client:     "mysql",
	// Most of the tests' time goes into DDL, which these make cheaper.
	settings:     "innodb_file_per_table=OFF\ninnodb_stats_persistent=OFF\ninnodb_sync_spin_loops=0\n",
	stockOptions: []string{"--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--mysqlx=OFF"},
	autoPosition: "CHANGE REPLICATION SOURCE TO SOURCE_HOST='%s', SOURCE_USER='root', SOURCE_AUTO_POSITION=1",
	noteGTIDs:    "SET @noted = @@global.gtid_executed",
	lastGTID:     "SELECT GTID_SUBTRACT(@@global.gtid_executed, @noted)",
}

var mariaDB = flavor{
	name:         "mariadb",
	engines:      []string{"MyISAM", "InnoDB"},
	withoutTLS:   "--skip-ssl",
	client:       "mariadb",
	stockOptions: []string{"--log-slave-updates", "--binlog-format=ROW", "--performance-schema=ON"},
	autoPosition: "CHANGE MASTER TO MASTER_HOST='%s', MASTER_USER='root', MASTER_USE_GTID=slave_pos",
	accounts: []string{
		"ALTER USER root@localhost IDENTIFIED VIA mysql_native_password USING ''",
		"REVOKE READ_ONLY ADMIN ON *.* FROM root@localhost",
	},
	noteGTIDs:     "DO 0",
	lastGTID:      "SELECT @@last_gtid",
	executesTwice: true,
	logsOwnGTIDs:  true,
}

// myCnf returns the settings that stock servers and clusters share.
func (f flavor) myCnf(engine string) []byte {
	return []byte(`[mysqld]
default_storage_engine=` + engine + `
log_bin_trust_function_creators=1
local_infile=1
secure_file_priv=""
max_connections=500
table_open_cache=2000
event_scheduler=OFF
innodb_buffer_pool_size=128M
innodb_use_native_aio=0
loose_innodb_log_writer_threads=OFF
innodb_spin_wait_delay=0
` + f.settings)
}
