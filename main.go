// Command ha keeps MySQL highly available: it is the agent next to each mysqld
// and the client for operators and scripts.
package main

import (
	"os"

	"ha/commands"
)

func main() { os.Exit(commands.Main()) }
