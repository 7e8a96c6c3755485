// Package commands implements the ha command line: flags, help texts, confirmations, printed output and exit codes.
// Each command parses its flags, calls the package or the agent that does the work, and prints the result. Start at
// commands.go, which lists the commands.
//
//	NAME.go, NAME_*.go       the command `ha NAME`
//	render*                  the text output of status, events, explain, rebuild and others
//	argv, client, output     what the commands share: parsing, finding the cluster, and the -o flag
//	operate                  the common steps of switchover, failover and remove
//	completion*, man         shell completion and man pages
//
// The larger commands have packages below this one: sandbox, takeover, secret, writer (for `ha drill`) and xenon (for
// `ha config import`). The issues and advice of `ha status` are worded in health/status, and the refusals of requests
// in agent/coordinator and raftfsm.
package commands
