package commands

import (
	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
)

func pauseCommand() *cli.Command {
	return switchCommand("pause", "true", "pause automatic failover",
		"Use it during maintenance. Manual switchovers and failovers still work.",
		"paused: automatic failover is off", "already paused")
}

func resumeCommand() *cli.Command {
	return switchCommand("resume", "false", "resume automatic failover",
		"",
		"resumed: failover is automatic", "already resumed: automatic failover is not paused")
}

func switchCommand(name, paused, usage, description, done, already string) *cli.Command {
	return &cli.Command{
		Name: name, Usage: usage, Description: description,
		Flags: timeoutFlags(locate.DefaultTimeout, outputFlag("text", "json")),
		Action: func(c *cli.Context) error {
			return setPolicy(c, []string{"paused=" + paused}, func(p api.Policy) string {
				if len(p.Changed) == 0 {
					return already + "\n"
				}
				return done + "\n"
			})
		},
	}
}
