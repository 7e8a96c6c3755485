// Package mysqlctl inspects and controls one mysqld. It knows the steps of each operation on the server and their
// order, and detects the server's problems. It makes no decisions for the cluster: raftfsm decides that an
// operation is needed, and agent/node calls it. Start at server.go, which lists the parts of a [Server], such as
// [Replica] and [Binlogs], and then at the files of your subject:
//
//	account*     replication accounts, and a new cluster's first accounts
//	binlog_*     the server's binary logs: location, PURGE BINARY LOGS and truncation
//	conn*        running and killing statements, and disconnecting clients
//	copy_*       CLONE, and the GTIDs of a copy
//	data_*       what ha keeps with the data: server identity, log locations, the ha schema and relay log files
//	memory_*     refilling MEMORY tables after a restart
//	options_*    the options of the next start, and cluster-wide ones
//	process*     initializing, starting and stopping mysqld; its command line and init file
//	replica_*    the replication channel: receiver, applier, relay log, filters and skipped transactions
//	source*      the primary: read-only mode, semi-sync, the barrier and scheduled events; killing sessions
//	             that hold locks
//	status*      the server's status, and checks for unsafe settings and disk problems
//
// SQL and behaviour that depend on the server's flavor or version are in package flavor and its implementations,
// flavor/mysql and flavor/mariadb. The format of binary logs is in package binlog, GTID sets are in gtid, the
// connection pool is in conn, and watching the operating system process is in process. Servers that ha does not manage
// are in external, the replay of logs is in replay, the rows of MEMORY tables are in memtable, and the files that
// my.cnf includes are in optionfile.
//
// Each operation is idempotent, and its deadline is that of its context. Three rules hold for all of them:
//
//   - A read returns at its deadline, even on a frozen server. A change returns at most [KillGrace]
//     later, because it must not leave its statement running: cancelling in go-sql-driver closes only
//     the client side, and an abandoned SET can take effect seconds later. The statement is therefore
//     killed over a reserved connection and confirmed gone. If that fails the error is [ErrAbandoned],
//     and operations that the statement could undo wait until it is gone ([ErrPending]).
//   - Commits (Barrier, EnsureSchema, accounts) are the exception. Only SIGKILL ends one that waits for
//     an acknowledgement, and its late effect is harmless. They return at their deadline with an
//     unknown outcome.
//   - Only ConfigureSource may release a commit that no semi-sync replica has received.
//
// The tests run on MySQL 9.7, 8.4 and 8.0; 5.7 has unit tests only.
package mysqlctl
