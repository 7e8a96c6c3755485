package codes

var lifecycleCodes = []Code{
	{"HA-RAFT-DAMAGED", "The agent's Raft store is corrupt, so the agent does not start.", "Check the disk. Then move everything except MySQL's data out of the agent's `data_dir` and start the agent with `--join`. The node comes back under its old name."},
}
