package commands

import (
	"context"
	"os"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/coded"
)

// removableCommand is asked by the packages before they are removed from a host.
func removableCommand() *cli.Command {
	return &cli.Command{Name: "removable", Hidden: true, Usage: "say whether clients would notice that ha is removed from this host", Action: removable}
}

func removable(c *cli.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	found, err := locate.Find(locate.Options{Config: os.Getenv("HA_CONFIG")})
	if err != nil || len(found.Addrs) == 0 {
		return nil //nolint:nilerr // no agent has run with that
	}
	found.Addrs = found.Addrs[:1] // that of this host; the others do not know who asks
	client, err := found.Client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, askBound)
	defer cancel()
	var self api.Self
	if _, err := client.Get(ctx, api.PathSelf, &self); err != nil || self.State.Primary != self.Node {
		return nil //nolint:nilerr // an agent that does not run keeps no role
	}
	return coded.Refused(coded.CodeIsPrimary, "the primary is on this host, and loses its role without an agent: clients would wait").
		WithHint("first give the role to another node: ha switchover. If clients may wait: systemctl stop ha")
}
