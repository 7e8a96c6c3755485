// This file implements the hidden command that makes uninstalling the package fail on the primary's host.

package commands

import (
	"context"
	"os"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/internal/coded"
)

// removableCommand returns the hidden command that the package's uninstall script runs. The command
// fails if this host has the primary.
func removableCommand() *cli.Command {
	return &cli.Command{Name: "removable", Hidden: true, Usage: "check whether removing ha from this host would affect clients", Action: removable}
}

func removable(c *cli.Context) error {
	found, err := locate.Find(locate.Options{Config: os.Getenv("HA_CONFIG")})
	if err != nil || len(found.Addrs) == 0 {
		return nil // no agent has run with this configuration
	}
	found.Addrs = found.Addrs[:1] // ask only this host's agent, which is listed first
	client, err := found.Client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, pollTimeout)
	defer cancel()
	var self api.Self
	if _, err := client.Get(ctx, api.PathSelf, &self); err != nil || self.State.Primary != self.Node {
		return nil // if the agent is stopped, uninstalling it changes nothing for clients
	}
	return coded.Refused(coded.CodeIsPrimary, "the primary is on this host and cannot accept writes without its agent: removing ha now would block clients").
		WithHint("first make another node the primary: ha switchover. To keep the servers without ha: ha uninstall. " +
			"If an outage is acceptable: systemctl stop ha")
}
