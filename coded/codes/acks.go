package codes

import "ha/coded"

var acksCodes = []Code{
	{coded.CodeThrottled, "The replica applies transactions more slowly than clients write them. Its agent delays acknowledgements, which slows commits, so that a failover stays within `max_takeover`.", "Write less, or make NODE apply faster (`replica_parallel_workers`, a faster disk). To accept a slower failover instead, raise the limit: `ha config set max_takeover=1m`."},
	{coded.CodeAgentAcks, "`acks_by` selects the agent, but the agent cannot acknowledge, so mysqld does. No data is at risk; commits may be slower.", "Fix the cause given in the message: the disk of `data_dir` on NODE, or `max_connections` on the primary. The agent tries again by itself."},
}
