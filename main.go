// Command ha keeps MySQL highly available: it is the agent next to each mysqld
// and the client for operators and scripts.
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
