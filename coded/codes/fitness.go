package codes

import "ha/coded"

var fitnessCodes = []Code{
	{coded.CodeArchiveUnfit, "The node's binary log may lack changes, for example because of a replication filter, so it is not archived.",
		"Fix the cause given in the message, or keep the archive on another node."},
	{coded.CodeDataRemoved, "mysqld is running, but its files were deleted or their volume was unmounted. Its data is lost when it stops.",
		"On the primary, run `ha switchover` first. Then mount the volume and restart mysqld, or run `ha rebuild --node NODE --from best`."},
	{coded.CodeGTIDReset, "The primary's binary logs and GTIDs were reset. It reuses GTIDs, and replicas skip those transactions.",
		"Wait: the other members are rebuilt from the primary, and none can take over before that. Then take a new backup and begin a new archive ([repair.md](../guides/repair.md#after-a-reset-of-the-primarys-gtids))."},
	{coded.CodeGTIDShrunk, "A replica lacks transactions that it had executed before: its disk lost writes, or its GTIDs were reset.",
		"Wait while the replica receives the transactions again. If it does not: `ha rebuild --node NODE --from best`."},
	{coded.CodeLoading, "A session on the primary is writing without binary logging, as the import of a dump does. A clone taken now would be incomplete.",
		"Wait for the load to finish, or kill the session named in the message ([repair.md](../guides/repair.md#import-a-dump))."},
}
