package mysqlctl

import (
	"context"
	"os/exec"
	"strings"

	"ha/mysqlctl/option"
)

// pipedDefaults makes mysqld read its option file from standard input.
const pipedDefaults = "--defaults-file=/dev/stdin"

// mysqldCommand prepares a short run of mysqld. If args begin with pipedDefaults, the options in piped are
// passed on standard input. That keeps secrets from my.cnf off the command line, which all users can read.
func mysqldCommand(ctx context.Context, mysqld string, args, piped []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, mysqld, args...)
	if args[0] != pipedDefaults {
		return cmd
	}
	var file strings.Builder
	file.WriteString("[mysqld]\n")
	for _, arg := range piped {
		file.WriteString(option.Option(arg).Line() + "\n")
	}
	cmd.Stdin = strings.NewReader(file.String())
	return cmd
}
