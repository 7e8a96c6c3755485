package agent

import (
	"context"
	"slices"

	"ha/agent/api"
	"ha/agent/config"
	"ha/coded"
)

// refuseWithoutCluster refuses a takeover with bootstrap_expect while there is no cluster to join.
// mysqld would be shut down, and stay down while the agent waits for a founder.
func refuseWithoutCluster(ctx context.Context, c *config.Config) error {
	if c.BootstrapExpect == 0 || len(c.Join) == 0 {
		return nil
	}
	answers, err := pingAll(ctx, c, c.Join)
	if err != nil || slices.ContainsFunc(answers, func(p api.Ping) bool { return p.Cluster != "" }) {
		return err
	}
	return coded.Refused(codeNotReady, "no host in join belongs to a cluster, and mysqld would stay down until one is founded").
		WithHint("nothing has changed: take the first server over without join and bootstrap_expect, and add them afterwards")
}
