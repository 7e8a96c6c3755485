package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/urfave/cli/v2"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/api/locate"
)

func configCommand() *cli.Command {
	return &cli.Command{
		Name:  "config",
		Usage: "show or change the cluster's settings, or import a configuration file",
		Description: "The policy, mysqld's options, notifications and the HTTP endpoints are set once, for all hosts.\n" +
			"A host's ha.toml can override all but the policy (docs/reference/configuration.md).",
		Subcommands: []*cli.Command{
			{
				Name:      "show",
				Usage:     "show all settings and their defaults",
				ArgsUsage: "[http.token|http.ca]",
				Description: "With --node, shows the options that the node's mysqld is started with, and which options\n" +
					"from its my.cnf are overridden by ha, and why. http.token prints the token for metrics and the\n" +
					"status page, and http.ca the certificate that verifies their HTTPS.",
				Flags: append(timeoutFlags(locate.DefaultTimeout, outputFlag("table", "json")),
					&cli.StringFlag{Name: "node", Usage: "show the mysqld options of `NODE` instead"}),
				Action: showConfig,
			},
			{
				Name:      "set",
				Usage:     "check and change settings",
				ArgsUsage: "[NAME=VALUE...]",
				Description: "NAME is a setting of the policy, or mysql.options.VARIABLE, http.listen, http.agent_check,\n" +
					"notify.webhook, .name, .severity, .after or .timeout. Each host checks the latter first, and NAME=\n" +
					"removes one. For example: ha config set mysql.options.max_connections=500 http.listen=:8802\n" +
					"If one setting is refused, none is changed. The JSON has the key \"changed\" only if a value differs.",
				Flags: timeoutFlags(locate.DefaultTimeout, outputFlag("text", "json"),
					&cli.BoolFlag{Name: "dry-run", Usage: "check the settings and show what would change, and change nothing"},
					&cli.StringFlag{Name: "file", Usage: "read settings from `FILE`, in the format of ha.toml"}),
				Action: setConfig,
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
		fmt.Fprintf(&b, "%s: %s -> %s\n", ch.Name, cmp.Or(ch.From, notSet), cmp.Or(ch.To, notSet))
	}
	return b.String()
}

// showConfig shows the cluster's settings or, with --node, those of one node.
func showConfig(c *cli.Context) error {
	if c.NArg() > 0 {
		return showHTTPCredential(c, c.Args().First())
	}
	return withClient(c, func(ctx context.Context, client *api.Client) error {
		if c.IsSet("node") {
			return showNodeConfig(ctx, c, client)
		}
		var doc struct {
			api.Policy
			Shared api.SharedSettings `json:"shared,omitzero"`
		}
		addr, err := client.Get(ctx, api.PathPolicy, &doc.Policy)
		if err != nil {
			return err
		}
		doc.Shared, err = rpc.Call[api.SharedSettings](ctx, client.HTTP, addr, api.PathSettings, nil)
		if err != nil && !errors.Is(err, api.ErrUnknownPath) {
			return err
		}
		return printResult(c, doc, renderConfig(doc.Policy, cleaned(doc.Shared)))
	})
}

func showNodeConfig(ctx context.Context, c *cli.Context, client *api.Client) error {
	n, own, err := mysqldNode(ctx, client, "ha config show", c.String("node"))
	if err != nil {
		return err
	}
	var doc struct {
		api.Started
		Settings api.HostSettings `json:"settings"`
	}
	if _, err := own.Get(ctx, api.PathStarted, &doc.Started); err != nil {
		return err
	}
	doc.Settings, err = rpc.Call[api.HostSettings](ctx, own.HTTP, n.Address, api.PathHostSettings, 0)
	if err != nil && !errors.Is(err, api.ErrUnknownPath) {
		return err
	}
	doc.Settings.Node = n.Name
	return printResult(c, doc, renderStarted(n.Name, cleaned(doc.Started))+renderHostSettings(cleaned(doc.Settings)))
}

// usualSettings are the settings of the policy that operators most often change.
var usualSettings = []string{"acks", "availability", "dead_after", "lease", "primary_zones"}

func renderConfig(p api.Policy, shared api.SharedSettings) string {
	var usual, others []table.Row
	for _, s := range p.Settings {
		row := table.Row{s.Name, s.Value, ""}
		if s.Value != s.Default {
			row[2] = "default " + s.Default
		}
		if slices.Contains(usualSettings, s.Name) {
			usual = append(usual, row)
		} else {
			others = append(others, row)
		}
	}
	return plainTable(table.Row{"setting", "value", ""}, usual) + "\n" + renderShared(shared) +
		"\n" + plainTable(table.Row{"rarely changed", "value", ""}, others) + "\n"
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
