package commands

import (
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"ha/agent/restart/shutdown"
	"ha/api"
	"ha/config"
)

// stepDownTimeout is the default time to wait for a switchover. The timeout in the systemd
// unit must be longer.
const stepDownTimeout = 20 * time.Second

func stepDownCommand() *cli.Command {
	return &cli.Command{
		Name:  "step-down",
		Usage: "prepare this host for a shutdown",
		Description: "Moves the primary's role to another node. If that takes too long, mysqld is killed and\n" +
			"stays down. deploy/systemd/ha-step-down.service calls this with --stop-mysqld.\n" +
			"Exit codes: 0 the host may stop, 1 both the switchover and the kill failed.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "the agent's configuration `FILE`", EnvVars: []string{"HA_CONFIG"}},
			&cli.DurationFlag{Name: "timeout", Usage: "`TIME` to wait for another primary", Value: stepDownTimeout},
			&cli.BoolFlag{Name: "stop-mysqld", Usage: "then shut mysqld down cleanly; it stays down until the agent starts again"},
		},
		Action: stepDown,
	}
}

func stepDown(c *cli.Context) error {
	if err := checkTimeout(c); err != nil {
		return err
	}
	// An invalid file must not prevent the switchover, as the agent still runs with the configuration it loaded earlier.
	cfg, faulty := config.LoadWithEnvironment(configPath(c))
	if faulty != nil {
		fmt.Fprintln(c.App.ErrWriter, "ha:", faulty)
	}
	cfg.SetDefaults()
	stop := c.Bool("stop-mysqld") && !cfg.Witness
	if stop {
		if why := shutdown.StopWithCluster(c.Context, cfg, c.Duration("timeout")); why != "" {
			return printText(c, "mysqld is stopped; "+why+"\n")
		}
	}
	r, err := shutdown.StepDown(c.Context, cfg, c.Duration("timeout"))
	// The file is invalid, so the command may have looked for the agent in the wrong place.
	if faulty != nil && (err != nil || r.Done == api.StepDownNothing && r.Primary == "") {
		return faulty
	}
	if err != nil {
		return err
	}
	if _, err = fmt.Fprintln(c.App.Writer, steppedDown(r)); err != nil || !stop || r.Done == api.StepDownKilled {
		return err
	}
	if err := shutdown.StopMysqld(c.Context, cfg); err != nil {
		return err
	}
	return printText(c, "mysqld is stopped\n")
}

func steppedDown(r api.StepDownReply) string {
	switch r.Done {
	case api.StepDownSwitched:
		return "stepped down: " + r.Primary + " is the primary"
	case api.StepDownKilled:
		return "mysqld was killed and stays down: " + r.Why
	}
	if r.Primary != "" {
		return "no switchover is needed: " + r.Primary + " is the primary"
	}
	return "no switchover is needed: this node is not the primary"
}
