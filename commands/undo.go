package commands

import (
	"flag"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/backup"
	"ha/internal/coded"
)

const undoName = "undo"

// nodeRestoreFlags are the flags of `ha restore` that make no sense for tables.
var nodeRestoreFlags = []string{"found", "replace", "rescue"}

func undoCommand() *cli.Command {
	return &cli.Command{
		Name:      undoName,
		Usage:     "reverse a wrong UPDATE or DELETE, or bring tables back",
		ArgsUsage: "[GTID|DIR/NAME]",
		Description: "Opens a backup in a temporary server, and writes SQL for you to review and run. It changes\n" +
			"no existing table. Given the GTID of an UPDATE or DELETE, which `ha binlog search` finds, the\n" +
			"SQL reverses that transaction in batches, and skips and lists rows that were changed again.\n" +
			"Given a DROP, a TRUNCATE or a time, it puts back the tables and rows that are missing.\n" +
			"--table and --schema choose the tables, and copy them as of --until into the cluster under\n" +
			"new names. Without them, the tables are those of the transaction. DIR/NAME names a backup.\n" +
			"Exit codes: 0 done, 1 failed, 3 refused, 9 another restore is running, 130 interrupted.",
		Flags:  slices.DeleteFunc(withTableFlags(restoreCommand()).Flags, func(f cli.Flag) bool { return slices.Contains(nodeRestoreFlags, f.Names()[0]) }),
		Action: undo,
	}
}

// undo runs a restore of tables, with a GTID argument as its --until.
func undo(c *cli.Context) error {
	const find = "`ha binlog search` finds the GTID of the mistake"
	if arg := c.Args().First(); arg != "" && !strings.Contains(arg, "/") {
		switch {
		case !isTransaction(arg):
			return coded.Usage("ha undo: %q is not the GTID of one transaction", arg).WithHint(find + "; for a time, use --table and --until")
		case c.IsSet("until"):
			return coded.Usage("ha undo: give either a GTID or --until").WithHint("for example: ha undo %s", arg)
		}
		if err := c.Set("until", arg); err != nil {
			return err
		}
		command := c.Command
		c = cli.NewContext(c.App, flag.NewFlagSet(undoName, flag.ContinueOnError), c) // the same flags, without the argument
		c.Command = command
	}
	switch {
	case namesTables(c):
	case !isTransaction(c.String("until")):
		return coded.Usage("ha undo: give a GTID, or --table or --schema with --until").WithHint(find)
	case c.IsSet("as"):
		return coded.Usage("ha undo: --as needs --table or --schema").WithHint("for example: --table shop.orders")
	}
	return restore(c)
}

func isTransaction(text string) bool {
	until, err := backup.ParseUntil(text)
	return err == nil && !until.GTID.IsEmpty()
}
