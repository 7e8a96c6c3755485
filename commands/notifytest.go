package commands

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/agent/notify"
	"ha/config"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/wire"
)

func notifyTestCommand() *cli.Command {
	return &cli.Command{
		Name:  "notify-test",
		Usage: "send a test notification using this host's configuration",
		Description: "Runs the command and calls the webhook of the cluster's settings and this host's [notify]\n" +
			"(docs/guides/monitoring.md), once, as the current user. The agent does not have to be running.",
		Flags:  []cli.Flag{&cli.StringFlag{Name: "config", Usage: "the agent's configuration `FILE`", EnvVars: []string{"HA_CONFIG"}}},
		Action: notifyTest,
	}
}

// addSharedNotify adds the cluster's settings for notifications, as this host's agent last saw them.
func addSharedNotify(cfg *config.Config) error {
	if err := cfg.ReadSecret(); err != nil {
		return err
	}
	values, err := settings.ReadCopy(cfg.DataDir).Open(wire.ReadSecrets(cfg.Secret))
	if err != nil && !cfg.Notify.HasWebhook() {
		return coded.Failed("notify.webhook: %w", err).WithHint("Set it again: ha config set notify.webhook=URL")
	}
	merged, err := cfg.WithShared(values)
	cfg.Notify = merged.Notify
	return err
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
	if err := addSharedNotify(&cfg); err != nil {
		return err
	}
	if !cfg.Notify.Enabled() {
		return coded.Usage("%s has no [notify] section, so no notifications are sent", cmp.Or(path, "the configuration")).
			WithHint("Run `ha config set notify.webhook=URL`, or see docs/guides/monitoring.md.")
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
