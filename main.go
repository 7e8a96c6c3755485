// Command ha keeps MySQL highly available: it is the agent next to each mysqld and the client for operators and
// scripts. The commands are in package commands, and the daemon is in package agent. docs/design/architecture.md shows
// how the packages fit together.
package main

import (
	"os"

	"ha/commands"
	"ha/internal/pid1"
)

func main() {
	if os.Getpid() == 1 && len(os.Args) > 1 && os.Args[1] == "agent" {
		os.Exit(pid1.Run())
	}
	os.Exit(commands.Main())
}
