package commands

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/coded"
	"ha/status/explain"
)

func explainCommand() *cli.Command {
	return &cli.Command{
		Name:  "explain",
		Usage: "say why the primary was changed, and what would happen if it failed now",
		Description: "Tells who noticed what, who had to answer, who was chosen and why, and how long writes\n" +
			"waited. Then, for each node, whether it could take over at this moment.\n" +
			"--epoch tells of an older change; `ha events` shows the epochs.",
		Flags: askFlags(locate.DefaultTimeout, outputFlag("text", "json"),
			&cli.IntFlag{Name: "epoch", DefaultText: "the present one, and what comes next", Usage: "only tell how that `EPOCH` began"}),
		Action: func(c *cli.Context) error {
			if err := noArguments(c); err != nil {
				return err
			}
			epoch := c.Int("epoch")
			if c.IsSet("epoch") && epoch < 1 {
				return coded.Usage("--epoch: the first one is 1").WithHint("`ha events` shows them.")
			}
			return askAgents(c, "text", func(ctx context.Context, client *api.Client, format string) error {
				told, err := explained(ctx, client, uint64(epoch))
				switch {
				case err != nil:
					return err
				case format == "json":
					return printJSON(c.App.Writer, told)
				}
				_, err = io.WriteString(c.App.Writer, renderStory(told))
				return err
			})
		},
	}
}

func explained(ctx context.Context, client *api.Client, epoch uint64) (explain.Story, error) {
	var st api.Status
	if _, err := client.Get(ctx, api.PathStatus, &st); err != nil {
		return explain.Story{}, err
	}
	// Any agent has a copy of the state; the coordinator's is the newest.
	first := *client
	if i := slices.IndexFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Raft == "leader" }); i >= 0 {
		first.Addrs = slices.Insert(slices.Clone(client.Addrs), 0, st.Nodes[i].Address)
	}
	var self api.Self
	if _, err := first.Get(ctx, api.PathSelf, &self); err != nil {
		return explain.Story{}, err
	}
	return explain.Tell(self, st, epoch, time.Now())
}
