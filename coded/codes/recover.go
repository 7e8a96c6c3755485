package codes

var recoverCodes = []Code{
	{"HA-LEFT-BEHIND", "The cluster was recovered without this node while it was away. Its agent does not start, so that there is no second primary.", "Move everything except MySQL's data out of its `data_dir` and start the agent with `--join` ([RECOVER.md](RECOVER.md#when-a-lost-host-comes-back))."},
	{"HA-LOST-BACK", "A host that was given up as lost runs again with its old directory.", "Stop its agent and its mysqld at once ([RECOVER.md](RECOVER.md#when-a-lost-host-comes-back))."},
	{"HA-QUORUM", "`ha recover`: a majority of the voting agents answers, so there is nothing to recover.", "See `ha status`. For a host that is gone for good: `ha remove NODE --gone`."},
	{"HA-NOT-LOST", "`ha recover`: a host that would be given up answers.", "Start its agent. If the host is to be given up, switch it off first."},
	{"HA-NEWER-LOG", "`ha recover`: another surviving host knows more of what the cluster decided.", "Run `ha recover` on the host that the text names."},
	{"HA-NOTHING-LEFT", "`ha recover`: no host with data is left.", "Start one of the lost hosts. If none can be started, make a new cluster from a backup (`ha restore`)."},
	{"HA-UNNAMED", "`ha recover`: not all lost hosts were confirmed.", "Make sure that each is off, and name all of them with `--lost`."},
}
