package codes

import "ha/coded"

var acksCodes = []Code{
	{coded.CodeThrottled, "The replica applies fewer transactions than clients write. Its agent holds acknowledgements back, which slows commits, so that a takeover stays within `max_takeover`.", "Write less, or make NODE apply faster (`replica_parallel_workers`, a faster disk). To accept a slower failover instead, raise the limit: `ha config set max_takeover=1m`."},
	{coded.CodeAgentAcks, "`acks_by` wants the agent to acknowledge, but it cannot, so mysqld does. Nothing is at risk; commits may be slower.", "Fix what the text names: the disk of `data_dir` on NODE, or `max_connections` on the primary. The agent tries again by itself."},
}
