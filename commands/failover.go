package commands

import (
	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/internal/coded"
)

func failoverCommand() *cli.Command {
	return &cli.Command{
		Name:  "failover",
		Usage: "replace the primary, whatever its state",
		Description: "Refused if acknowledged transactions could be lost. --allow-data-loss accepts that loss; it\n" +
			"asks for confirmation unless --yes is given.\n" +
			"Exit codes: 0 done, 1 another node was promoted, 3 refused, 5 timed out (see `ha\n" +
			"events`), 9 busy.",
		Flags: operationFlags(
			&cli.StringFlag{Name: "to", Usage: "`NODE` (name or id) that becomes the primary"},
			&cli.BoolFlag{Name: "allow-data-loss", Usage: "promote the best reachable node, even if transactions are lost"},
			&cli.BoolFlag{Name: "yes", Usage: "do not ask for confirmation"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would happen, and change nothing"},
		),
		Action: func(c *cli.Context) error {
			loss := c.Bool("allow-data-loss")
			if c.Bool("yes") && !loss {
				return coded.Usage("ha failover: --yes requires --allow-data-loss").WithHint("Only --allow-data-loss asks for confirmation.")
			}
			o := operation{name: "failover", path: api.PathFailover, ask: api.Ask{Node: c.String("to"), AllowLoss: loss}}
			if loss && !c.Bool("yes") && !c.Bool("dry-run") {
				if !isTerminalInput(c.App.Reader) {
					return coded.Usage("ha failover: --allow-data-loss needs --yes when there is no terminal").
						WithHint("`ha failover --allow-data-loss --dry-run` shows what may be lost.")
				}
				o.confirm = true
			}
			return operate(c, o)
		},
	}
}
