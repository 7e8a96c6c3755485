package commands

import (
	"github.com/urfave/cli/v2"

	"ha/api"
)

func removeCommand() *cli.Command {
	return &cli.Command{
		Name:      "remove",
		Usage:     "remove a node from the cluster",
		ArgsUsage: "NODE",
		Description: "Its agent and mysqld keep running, read-only. To add it again, stop both, move everything\n" +
			"except MySQL's data out of its data_dir, and start the agent with --join.\n" +
			"Exit codes: 0 done or nothing to do, 3 refused (the primary, or a node that the cluster\n" +
			"needs), 5 timed out.",
		Flags: operationFlags(
			&cli.BoolFlag{Name: "gone", Usage: "the host is permanently gone: do not wait for it"},
		),
		Action: func(c *cli.Context) error {
			return operate(c, operation{name: "remove", path: api.PathRemove, ask: api.Ask{Node: c.Args().First(), Gone: c.Bool("gone")}})
		},
	}
}
