package codes

import "ha/coded"

var lifecycleCodes = []Code{
	{coded.CodeLoginPlugin, "Accounts cannot log in to this server, because their authentication plugin is not active: usually `mysql_native_password` on MySQL 8.4 or 9. While they can log in to the primary, a switchover to this server is refused, and it is the last choice in a failover.", "On the primary: `ALTER USER ... IDENTIFIED WITH caching_sha2_password BY '...'`, or lock the unused accounts. On MySQL 8.4 you can instead put `mysql_native_password=ON` into my.cnf and run `ha mysqld restart NODE`."},
	{coded.CodeTwoClusters, "Agents with this cluster's secret belong to another cluster. Each cluster has its own primary, so clients may be writing to both.", "Decide which cluster is the right one. On the hosts of the other, stop agent and mysqld, save the rows written there, move both data directories away and start the agent with `--join`. If both are meant to exist, correct `join` and run `ha secret rotate` in one of them."},
	{coded.CodeMysqldConfig, "`ha mysqld restart`: mysqld would not start with its present options, so it was left running.", "Correct the option in my.cnf or `mysql.options`, then run `ha mysqld restart NODE` again."},
	{coded.CodeRaftDamaged, "The agent's Raft store is corrupt, so the agent does not start.", "Check the disk. Then move everything except MySQL's data out of the agent's `data_dir` and start the agent with `--join`. The node comes back under its old name."},
}
