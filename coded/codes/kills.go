package codes

import "ha/coded"

var killsCodes = []Code{
	{coded.CodeAgentRefused, "mysqld runs, but refuses the agent: its account `ha_agent` was dropped, locked or changed, or no connection is free. A failover may be slow or fail.", "If the message names a file, run it as root on the primary (`mysql < FILE`), and make account tools skip the accounts named `ha_...`. Otherwise fix the cause given in the message."},
	{coded.CodeStatementStuck, "One of the agent's statements is waiting for a long transaction, a rollback, a lock or the disk. mysqld is left running, and the cluster continues without the node if it can.", "`SHOW PROCESSLIST` on NODE shows the blocking session. Kill it or let it finish: the agent then continues automatically."},
	{coded.CodeErrorLog, "The agent cannot read mysqld's error log, so it would not see a primary being shut down.", "Add `log_sink_internal` to `log_error_services`. If the message names another file, set `mysql.log_file` to it, or `ha mysqld restart NODE`."},
	{coded.CodeSlowDisconnect, "The kernel is older than Linux 5.6, so the agent kills client sessions one by one. With thousands of clients that takes many seconds.", "Upgrade the kernel, or let clients connect through a virtual IP or a balancer."},
}
