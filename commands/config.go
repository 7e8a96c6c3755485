package commands

import (
	"context"
	"fmt"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/urfave/cli/v2"

	"ha/agent/coordinator"
	"ha/internal/api"
	"ha/internal/api/locate"
)

func configCommand() *cli.Command {
	return &cli.Command{
		Name:  "config",
		Usage: "show or change the cluster's policy, or import a configuration file",
		Description: "The policy applies to the whole cluster. Per-host settings are in each agent's\n" +
			"configuration file (docs/reference/configuration.md).",
		Subcommands: []*cli.Command{
			{
				Name:  "show",
				Usage: "show all settings and their defaults",
				Description: "With --node, shows the options that the node's mysqld is started with, and which options\n" +
					"from its my.cnf are overridden by ha, and why.",
				Flags:  append(timeoutFlags(locate.DefaultTimeout, outputFlag("table", "json")), &cli.StringFlag{Name: "node", Usage: "show the mysqld options of `NODE` instead"}),
				Action: showConfig,
			},
			{
				Name:        "set",
				Usage:       "change settings atomically",
				ArgsUsage:   "NAME=VALUE...",
				Description: "Prints what has changed.",
				Flags:       timeoutFlags(locate.DefaultTimeout, outputFlag("text", "json")),
				Action: func(c *cli.Context) error {
					set := c.Args().Slice()
					if err := coordinator.CheckSettings(set); err != nil {
						return err
					}
					return setPolicy(c, set, changes)
				},
			},
			configImportCommand(),
			notifyTestCommand(),
		},
	}
}

func setPolicy(c *cli.Context, set []string, text func(api.Policy) string) error {
	return withClient(c, func(ctx context.Context, client *api.Client) error {
		var p api.Policy
		if err := client.Post(ctx, api.PathPolicy, api.SetPolicy{Set: set}, &p); err != nil {
			return err
		}
		return printResult(c, p, text(p))
	})
}

func changes(p api.Policy) string {
	if len(p.Changed) == 0 {
		return "nothing to change: already set\n"
	}
	var b strings.Builder
	for _, ch := range p.Changed {
		fmt.Fprintf(&b, "%s: %s -> %s\n", ch.Name, ch.From, ch.To)
	}
	return b.String()
}

// showConfig shows the cluster's policy or, with --node, how that node's mysqld is started.
func showConfig(c *cli.Context) error {
	return withClient(c, func(ctx context.Context, client *api.Client) error {
		if !c.IsSet("node") {
			var p api.Policy
			if _, err := client.Get(ctx, api.PathPolicy, &p); err != nil {
				return err
			}
			return printResult(c, p, renderPolicy(p))
		}
		n, own, err := mysqldNode(ctx, client, "ha config show", c.String("node"))
		if err != nil {
			return err
		}
		var st api.Started
		if _, err := own.Get(ctx, api.PathStarted, &st); err != nil {
			return err
		}
		return printResult(c, st, renderStarted(n.Name, cleaned(st)))
	})
}

func renderStarted(name string, st api.Started) string {
	var b strings.Builder
	how := "is started with"
	if !st.Running {
		how = "is not running, and would be started with"
	}
	fmt.Fprintf(&b, "The mysqld of %s %s\n\n", name, how)
	for _, arg := range st.Args {
		b.WriteString("  " + arg + "\n")
	}
	if len(st.Otherwise) == 0 {
		b.WriteString("\nNo configured option is overridden.\n")
		return b.String()
	}
	b.WriteString("\nOptions that ha overrides:\n\n")
	var rows []table.Row
	for _, o := range st.Otherwise {
		rows = append(rows, table.Row{o.Option, o.Configured, o.Used, o.Why})
	}
	b.WriteString(plainTable(table.Row{"option", "configured", "used", "why"}, rows) + "\n")
	return b.String()
}
