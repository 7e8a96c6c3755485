package commands

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	rotation "ha/commands/secret"
	"ha/internal/wire"
)

func secretCommand() *cli.Command {
	return &cli.Command{
		Name:  "secret",
		Usage: "change the cluster's secret",
		Subcommands: []*cli.Command{{
			Name:  "rotate",
			Usage: "give all agents a new secret, without an outage",
			Description: "Every agent replaces its secret_file. All agents must be up. If the command is\n" +
				"interrupted, run it again.",
			Flags:  timeoutFlags(time.Minute),
			Action: rotateSecret,
		}},
	}
}

func rotateSecret(c *cli.Context) error {
	cluster, err := findCluster(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	var routers []api.RouterStatus // asked first, because the rotation disconnects them
	if client, err := cluster.Client(); err == nil {
		routers = listRouters(ctx, client)
		client.HTTP.CloseIdleConnections()
	}
	r := rotation.Rotation{Secret: cluster.Secret, Progress: func(s string) { fmt.Fprintln(c.App.ErrWriter, s) },
		Agents: func(ctx context.Context, s wire.Secrets) ([]rotation.Agent, error) {
			return members(ctx, cluster, s)
		}}
	states, err := r.Run(ctx)
	if err != nil {
		return err
	}
	var files []string
	for _, s := range states {
		files = append(files, s.Name+": "+s.File)
	}
	slices.Sort(files)
	for _, f := range files {
		fmt.Fprintln(c.App.Writer, f)
	}
	fmt.Fprintln(c.App.ErrWriter, "The new secret is in these files. Copy one of them to any other host that runs ha commands against this cluster.")
	fmt.Fprintln(c.App.ErrWriter, "If monitoring uses the output of `ha config show http.token` or `http.ca`, give it the new one.")
	if len(routers) > 0 {
		fmt.Fprintln(c.App.ErrWriter,
			"Now write the output of `ha router credential` to each router's credential file. Until then, routers cannot follow a change of the primary.")
	}
	return nil
}

// members returns the name and address of every agent in the cluster. It authenticates with s.
func members(ctx context.Context, cluster locate.Cluster, s wire.Secrets) ([]rotation.Agent, error) {
	cluster.Secret = s.String()
	client, err := cluster.Client()
	if err != nil {
		return nil, err
	}
	defer client.HTTP.CloseIdleConnections()
	st, err := fetchStatus(ctx, client, locate.DefaultTimeout)
	if err != nil {
		return nil, err
	}
	return rotation.AgentsOf(&st)
}
