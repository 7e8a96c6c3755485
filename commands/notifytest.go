package commands

import (
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/agent/notify"
	"ha/api/locate"
	"ha/coded"
	"ha/config"
)

func notifyTestCommand() *cli.Command {
	return &cli.Command{
		Name:  "notify-test",
		Usage: "send people a test message, as this host's agent is configured to",
		Description: "Runs the command and calls the webhook of [notify] in the agent's configuration\n" +
			"(docs/NOTIFY.md), once and as the user who asks. No agent has to run.",
		Flags:  []cli.Flag{&cli.StringFlag{Name: "config", Usage: "the agent's configuration `FILE`", EnvVars: []string{"HA_CONFIG"}}},
		Action: notifyTest,
	}
}

func notifyTest(c *cli.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	path := c.String("config")
	for _, usual := range locate.UsualPlaces() {
		if _, err := os.Stat(usual); path == "" && err == nil {
			path = usual
		}
	}
	if path == "" {
		return coded.Usage("there is no configuration in the usual places").WithHint("Name the agent's with --config.")
	}
	cfg, err := config.Load(path)
	if err != nil {
		return err
	}
	cfg.SetDefaults()
	if err := cfg.Validate(); err != nil {
		return err
	}
	if !cfg.Notify.On() {
		return coded.Usage("%s has no [notify], so nobody is told anything", path).WithHint("docs/NOTIFY.md shows one.")
	}
	var failed []string
	for _, w := range notify.Ways(&cfg.Notify) {
		if err := notify.Try(c.Context, w, &cfg.Notify, cfg.Name); err != nil {
			failed = append(failed, fmt.Sprintf("notify.%s: %s", w.Name(), err))
			continue
		}
		fmt.Fprintf(c.App.Writer, "notify.%s: sent, see whether it has arrived\n", w.Name())
	}
	switch {
	case c.Context.Err() != nil:
		return c.Context.Err()
	case len(failed) == 1:
		return coded.Failed("%s", failed[0])
	case len(failed) > 1:
		return coded.Failed("nobody was told:\n  - %s", strings.Join(failed, "\n  - "))
	}
	return nil
}
