package commands

import (
	"context"
	"os"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/coded"
)

// removableCommand is run by the package scripts before ha is removed from a host.
func removableCommand() *cli.Command {
	return &cli.Command{Name: "removable", Hidden: true, Usage: "check whether removing ha from this host would affect clients", Action: removable}
}

func removable(c *cli.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	found, err := locate.Find(locate.Options{Config: os.Getenv("HA_CONFIG")})
	if err != nil || len(found.Addrs) == 0 {
		return nil //nolint:nilerr // no agent has run with this configuration
	}
	found.Addrs = found.Addrs[:1] // only the local agent can identify this host
	client, err := found.Client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, pollTimeout)
	defer cancel()
	var self api.Self
	if _, err := client.Get(ctx, api.PathSelf, &self); err != nil || self.State.Primary != self.Node {
		return nil //nolint:nilerr // a stopped agent holds no role
	}
	return coded.Refused(coded.CodeIsPrimary, "the primary is on this host, and loses its role without an agent: clients would wait").
		WithHint("first give the role to another node: ha switchover. If an outage is acceptable: systemctl stop ha")
}
