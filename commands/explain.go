package commands

import (
	"context"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/health/status/explain"
	"ha/internal/coded"
)

func explainCommand() *cli.Command {
	return &cli.Command{
		Name:  "explain",
		Usage: "explain the last change of primary, and what would happen if the primary failed now",
		Description: "Shows which node detected the failure, which nodes had to answer, which was chosen and why,\n" +
			"and how long writes were blocked. Then shows whether each node could take over now.\n" +
			"--epoch explains an earlier change; `ha events` lists the epochs.",
		Flags: timeoutFlags(locate.DefaultTimeout, outputFlag("text", "json"),
			&cli.IntFlag{Name: "epoch", DefaultText: "the current epoch, with a forecast", Usage: "explain only how `EPOCH` began"}),
		Action: func(c *cli.Context) error {
			epoch := c.Int("epoch")
			if c.IsSet("epoch") && epoch < 1 {
				return coded.Usage("--epoch: epochs start at 1").WithHint("`ha events` shows the epoch of each event.")
			}
			return withClient(c, func(ctx context.Context, client *api.Client) error {
				explanation, err := fetchExplanation(ctx, client, uint64(epoch))
				if err != nil {
					return err
				}
				return printResult(c, explanation, renderExplanation(explanation))
			})
		},
	}
}

func fetchExplanation(ctx context.Context, client *api.Client, epoch uint64) (explain.Explanation, error) {
	var st api.Status
	if _, err := client.Get(ctx, api.PathStatus, &st); err != nil {
		return explain.Explanation{}, err
	}
	// Ask the coordinator first, because its copy of the replicated state is the newest.
	first := *client
	if i := slices.IndexFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Raft == "leader" }); i >= 0 {
		first.Addrs = slices.Insert(slices.Clone(client.Addrs), 0, st.Nodes[i].Address)
	}
	var self api.Self
	if _, err := first.Get(ctx, api.PathSelf, &self); err != nil {
		return explain.Explanation{}, err
	}
	return explain.Explain(self, st, epoch, time.Now())
}
