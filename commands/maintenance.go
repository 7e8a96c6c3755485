package commands

import (
	"context"
	"slices"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
)

func maintenanceCommand() *cli.Command {
	return &cli.Command{
		Name:      "maintenance",
		Usage:     "stop managing a node's mysqld while you work on it",
		ArgsUsage: "NODE on|off",
		Description: "During maintenance, ha does not start, stop, reconfigure or rebuild this mysqld. The other\n" +
			"nodes continue without it. Maintenance never expires: end it with `off`.\n" +
			"Exit codes: 0 done or nothing to do, 3 refused (the primary, or the last node), 5 timed out.",
		Flags: operationFlags(
			&cli.DurationFlag{Name: "for", Usage: "warn in ha status if the maintenance lasts longer than `TIME`"},
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` to show to other operators"},
		),
		Action: maintain,
	}
}

func maintain(c *cli.Context) error {
	ask := api.AskMaintenance{Node: c.Args().First(), On: c.Args().Get(1) == "on", For: c.Duration("for"), Reason: c.String("reason"), By: operatorName()}
	switch {
	case !ask.On && c.Args().Get(1) != "off":
		return coded.Usage("ha maintenance: %q is neither on nor off", c.Args().Get(1))
	case ask.For < 0:
		return coded.Usage("ha maintenance: --for %s is negative", ask.For)
	}
	return withClient(c, func(ctx context.Context, client *api.Client) error {
		var b api.Begun
		if err := client.Post(ctx, api.PathMaintenance, ask, &b); err != nil {
			return err
		}
		text := "the maintenance of " + b.Name + " has ended: ha manages its mysqld again"
		if b.Already {
			text = b.Name + " is not in maintenance"
		}
		if ask.On {
			if err := awaitLeftAckSet(ctx, client, b, newProgress(c.App.ErrWriter)); err != nil {
				return err
			}
			text = b.Name + " is in maintenance until `ha maintenance " + b.Name + " off`"
		}
		return printResult(c, b, text+"\n")
	})
}

// maintenanceRisks are the issues that the absence of a replica can cause or prolong.
var maintenanceRisks = []string{coded.CodeAsync, coded.CodeAcksShort, coded.CodeNoFailover, coded.CodeNoPrimary, coded.CodeChanging}

// awaitLeftAckSet waits until the node is in maintenance and the primary no longer counts on it
// to acknowledge commits.
func awaitLeftAckSet(ctx context.Context, client *api.Client, b api.Begun, prog *progress) error {
	defer prog.done()
	for {
		var st api.Status
		_, err := client.Get(ctx, api.PathStatus, &st)
		i := slices.IndexFunc(st.Nodes, func(n api.NodeStatus) bool { return n.ID == string(b.Target) })
		if err == nil && st.Primary == b.Name && st.Epoch > b.Epoch {
			return cancelMaintenance(ctx, client, b.Name)
		}
		if err == nil && i >= 0 && st.Nodes[i].Maintenance != "" && !st.Nodes[i].Acker {
			for _, issue := range st.Issues {
				if slices.Contains(maintenanceRisks, issue.Code) && issue.Severity != api.Info {
					prog.line("warning: " + issue.Text)
				}
			}
			return nil
		}
		prog.update("waiting until commits no longer depend on " + b.Name)
		if !wait.Sleep(ctx, pollInterval) {
			return coded.Timeout("ha maintenance: commits still depend on %s: %w", b.Name, ctx.Err()).
				WithHint("Do not work on its mysqld yet. The request stays in force: "+
					"start or repair another replica and repeat this command, or withdraw it with `ha maintenance %s off`.", b.Name)
		}
	}
}

// cancelMaintenance withdraws the request for a node that was promoted before it had left the ack set.
func cancelMaintenance(ctx context.Context, client *api.Client, name string) error {
	hint := "Do not work on its mysqld. Run `ha switchover`, and then this command again."
	if err := client.Post(ctx, api.PathMaintenance, api.AskMaintenance{Node: name, By: operatorName()}, &api.Begun{}); err != nil {
		hint += " The request could not be withdrawn: " + err.Error()
	}
	return coded.Refused(coded.CodeIsPrimary, "%s became the primary before its maintenance could begin", name).WithHint("%s", hint)
}
