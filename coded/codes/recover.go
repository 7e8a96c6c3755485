package codes

import "ha/coded"

var recoverCodes = []Code{
	{coded.CodeLeftBehind, "The cluster was recovered without this node while it was down. Its agent refuses to start, to prevent a second primary.", "Move everything except MySQL's data out of its `data_dir` and start the agent with `--join` ([repair.md](../guides/repair.md#when-a-lost-host-comes-back))."},
	{coded.CodeLostBack, "A host that was declared lost is running again with its old data directory.", "Stop its agent and its mysqld at once ([repair.md](../guides/repair.md#when-a-lost-host-comes-back))."},
	{coded.CodeQuorum, "`ha recover`: a majority of the voting agents responds, so there is nothing to recover.", "See `ha status`. For a host that is permanently lost: `ha remove NODE --gone`."},
	{coded.CodeNotLost, "`ha recover`: a host that would be declared lost still responds.", "Start its agent. To declare the host lost, power it off first."},
	{coded.CodeNewerLog, "`ha recover`: another surviving host has a newer Raft log.", "Run `ha recover` on the host named in the message."},
	{coded.CodeNothingLeft, "`ha recover`: no host with data is left.", "Start one of the lost hosts. If none can be started, make a new cluster from a backup (`ha restore`)."},
	{coded.CodeUnnamed, "`ha recover`: not all lost hosts were confirmed.", "Make sure that every lost host is powered off, and name all of them with `--lost`."},
}
