package api

import "ha/mysqlctl/gtid"

// PathBinlogCopy takes POST AskBinlogCopy → a binary log with the requested transactions of the agent's mysqld.
// The agent refuses unless its server has all of them in its logs.
const PathBinlogCopy = "/v1/binlog/copy"

// AskBinlogCopy asks for the transactions that are in UpTo and not in Have.
type AskBinlogCopy struct {
	Have gtid.Set `json:"have"`
	UpTo gtid.Set `json:"up_to"`
}
