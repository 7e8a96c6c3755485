// This file lists the rules that the agent follows on MariaDB, in addition to those of docs/design/safety.md.
//
// M1. Before a replication thread starts while both are stopped, the agent applies the relay log by file position.
// Until then, the server's position includes the transactions in those files. Without this rule: START SLAVE discards
// the relay log, with acknowledged rows. That still happens if the one running thread fails between the agent's check
// and its statement; the rows are then on the primary only, until they are fetched again.
//
// M2. Before a replica changes its source, it applies its relay log. After 200 ms it may discard the rest, but only if
// that is in the floor and the new primary can send it again. An applier that waits for a table's lock is killed for
// that. If an acker's applier has not stopped after a second, its clients are disconnected. Without this rule: CHANGE
// MASTER discards the relay log.
//
// M3. A server gets a new, random server_id after each truncation, copy and restore. ha keeps the ID in auto.cnf, and
// shows it as the last digits of the server's UUID. Without this rule: One GTID names two transactions, and a server
// skips the events that it once wrote.
//
// M4. MariaDB truncates its own log (--init-rpl-role=SLAVE). The agent asks for that only under rule R9, for one start,
// after it has saved a copy of the tail, and only if the tail has nothing but InnoDB rows. Without this rule: The
// truncation also takes back the last acknowledged rows, which only a settled successor can return.
//
// M5. The agent ends sessions with KILL SOFT. Without this rule: KILL commits a waiting transaction.
//
// M6. Semi-sync stays off for at least 300 ms, and the statement that switches it has a deadline. Without this rule:
// The next attempt to turn it off hangs. If it hangs anyway, ha reports HA-STATEMENT-STUCK, and semi-sync stays as it
// is until you restart mysqld.
//
// M7. k is at most 1, and the ack set has two members. Without this rule: A failover needs the answer of every acker.
//
// M8. The agent holds READ_ONLY ADMIN through a role, which it takes for single statements. Without this rule: Its own
// barrier would commit on a sealed primary.
//
// M9. If a semi-sync replica had the whole binary log when it connected, the primary's agent repeats its
// acknowledgement. Without this rule: A lost acknowledgement is never sent again, and no later commit can replace it.
//
// M10. At each poll and seal, the agent looks for the traces that a skip leaves on disk: a new file for the rows of
// mysql.gtid_slave_pos, or a line in the error log. After a trace that is not its own, the replica is HA-UNVERIFIED
// until its data are found equal to the primary's. A server that replicates from an external source is compared by ha
// cutover instead. Without this rule: A replica is promoted without acknowledged rows. Its GTIDs look complete, and a
// gap in its binary log proves nothing, because a transaction that changes no row leaves one too.
//
// M11. A replica does not log a transaction that changes nothing there. If that is its last one, it logs FLUSH QUERY
// CACHE under that GTID before it is promoted or changes its source. Without this rule: It forgets the GTID with the
// next primary's first transaction, and seems to lack a part of the floor forever.
//
// M12. While a replica follows the primary, gtid_strict_mode is off. It is on again before the replica answers a seal,
// is ready for a switchover, follows another replica, applies by file position, or restarts a failed applier. With the
// coordinator's permission, the agent removes the replica's own statements that change no rows: under FLUSH TABLES WITH
// READ LOCK, it copies the logs without them, stores its plan, runs RESET MASTER, sets gtid_binlog_state, and puts the
// logs back. It completes that plan after a crash. Such statements enter no checkpoint, and stay if another member has
// them or the primary's numbers have a gap there. If an errant replica is promoted, the others count as different until
// they are compared. Without this rule: The statement takes one of the primary's numbers, and a strict applier fails
// (error 1950), possibly in the middle of a group commit or of DDL.
//
// M13. If an account or a stored routine ignores read_only, the primary of a switchover holds FLUSH TABLES WITH READ
// LOCK from before it reads its position until it has disconnected its clients, at the latest after 5 s. Without this
// rule: That account writes after the final position, and the former primary is errant.
//
// M14. A GTID in a replica's own log does not count as executed until gtid_slave_pos has it. The agent moves a stopped
// applier past such a GTID only if the relay log has the same change under it. If the replica has logged other
// transactions than it received, it is HA-UNVERIFIED, its applier runs without gtid_strict_mode, and no archive or copy
// takes its log. Once its data are found equal, its binary logs are purged. See package applied. Without this rule: A
// statement that the replica logs as two transactions makes it skip the next commit.
//
// M15. A parallel applier runs with slave_parallel_mode=minimal once the server has GTIDs of several domains. If it has
// applied several in another mode, the replica is HA-UNVERIFIED. Without this rule: A row that two domains change can end
// with the older value.
//
// M10 misses a skip if the error log is deleted, moved to another directory or compressed with a tool other than gzip
// before the agent has read the line; if only the applier is started after RELAY_LOG_POS; and if mysql.gtid_slave_pos
// is not an InnoDB table with its own file, or is rebuilt before the next poll.

package mariadb
