package codes

import "ha/coded"

var roleCodes = []Code{
	{coded.CodeAddressNotMoved, "A command failed to point an address at the primary, so clients that use the address do not reach the primary.", "Fix the cause given in the message. The agent tries again by itself ([routing.md](../guides/routing.md))."},
	{coded.CodeVariable, "A system variable of `mysql.primary_variables` or `mysql.replica_variables` is not set.", "Correct its name or value in the agent's configuration, then restart the agent."},
	{coded.CodeRefusesWrites, "`transaction_read_only` or `innodb_force_recovery` is set, so clients cannot write even while the node is the primary. A switchover to it is refused.", "Run `SET GLOBAL transaction_read_only=OFF` and reconnect the clients, or remove `innodb_force_recovery` and restart mysqld."},
	{coded.CodeScheduler, "Scheduled events are enabled, but the event scheduler is off on this server, so they do not run while it is the primary.", "Put `event_scheduler=ON` into my.cnf, `mysql.options` or `mysql.primary_variables` on every host, or disable the events."},
}
