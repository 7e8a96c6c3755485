package commands

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/agent/notify"
	"ha/internal/coded"
	"ha/internal/config"
)

func notifyTestCommand() *cli.Command {
	return &cli.Command{
		Name:  "notify-test",
		Usage: "send a test notification using this host's configuration",
		Description: "Runs the command and calls the webhook in the [notify] section of the agent's configuration\n" +
			"(docs/guides/monitoring.md), once, as the current user. The agent does not have to be running.",
		Flags:  []cli.Flag{&cli.StringFlag{Name: "config", Usage: "the agent's configuration `FILE`", EnvVars: []string{"HA_CONFIG"}}},
		Action: notifyTest,
	}
}

func notifyTest(c *cli.Context) error {
	path := configPath(c)
	if path == "" && !config.InEnvironment() {
		return coded.Usage("no configuration file was found in the default locations").WithHint("Name the agent's configuration file with --config.")
	}
	cfg, err := hostConfig(c)
	if err != nil {
		return err
	}
	if err := cfg.Validate(); err != nil {
		return err
	}
	if !cfg.Notify.Enabled() {
		return coded.Usage("%s has no [notify] section, so no notifications are sent", cmp.Or(path, "the configuration")).WithHint("See docs/guides/monitoring.md for an example.")
	}
	var failed []string
	for _, w := range notify.Channels(&cfg.Notify) {
		if err := notify.Try(c.Context, w, &cfg.Notify, cfg.Name); err != nil {
			failed = append(failed, fmt.Sprintf("notify.%s: %s", w.Name(), err))
			continue
		}
		fmt.Fprintf(c.App.Writer, "notify.%s: sent, check that it arrived\n", w.Name())
	}
	switch {
	case c.Context.Err() != nil:
		return c.Context.Err()
	case len(failed) == 1:
		return coded.Failed("%s", failed[0])
	case len(failed) > 1:
		return coded.Failed("no notification was sent:\n  - %s", strings.Join(failed, "\n  - "))
	}
	return nil
}
