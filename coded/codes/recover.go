package codes

import "ha/coded"

var recoverCodes = []Code{
	{coded.CodeLeftBehind, "The cluster was recovered without this node while it was away. Its agent does not start, so that there is no second primary.", "Move everything except MySQL's data out of its `data_dir` and start the agent with `--join` ([RECOVER.md](RECOVER.md#when-a-lost-host-comes-back))."},
	{coded.CodeLostBack, "A host that was given up as lost runs again with its old directory.", "Stop its agent and its mysqld at once ([RECOVER.md](RECOVER.md#when-a-lost-host-comes-back))."},
	{coded.CodeQuorum, "`ha recover`: a majority of the voting agents answers, so there is nothing to recover.", "See `ha status`. For a host that is gone for good: `ha remove NODE --gone`."},
	{coded.CodeNotLost, "`ha recover`: a host that would be given up answers.", "Start its agent. If the host is to be given up, switch it off first."},
	{coded.CodeNewerLog, "`ha recover`: another surviving host knows more of what the cluster decided.", "Run `ha recover` on the host that the text names."},
	{coded.CodeNothingLeft, "`ha recover`: no host with data is left.", "Start one of the lost hosts. If none can be started, make a new cluster from a backup (`ha restore`)."},
	{coded.CodeUnnamed, "`ha recover`: not all lost hosts were confirmed.", "Make sure that each is off, and name all of them with `--lost`."},
}
