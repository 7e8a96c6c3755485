package commands

import (
	"github.com/urfave/cli/v2"

	"ha/api"
)

func switchoverCommand() *cli.Command {
	return &cli.Command{
		Name:  "switchover",
		Usage: "make another node the primary",
		Description: "The new primary is prepared first. If the switchover cannot finish in time, nothing\n" +
			"changes. Without --to, the best candidate is chosen.\n" +
			"Exit codes: 0 done or nothing to do, 1 not done, 3 refused, 5 timed out (see `ha events`),\n" +
			"9 busy, or blocked by a session.",
		Flags: operationFlags(
			&cli.StringFlag{Name: "to", Usage: "`NODE` (name or id) that becomes the primary"},
			&cli.BoolFlag{Name: "end-blockers", Usage: "if a session blocks the switchover, kill all client sessions on the primary"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would happen, and change nothing"},
		),
		Action: func(c *cli.Context) error {
			ask := api.Ask{Node: c.String("to"), EndBlockers: c.Bool("end-blockers"), Timeout: c.Duration("timeout") * 2 / 3}
			return operate(c, operation{name: "switchover", path: api.PathSwitchover, ask: ask})
		},
	}
}
