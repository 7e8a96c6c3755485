package takeover

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/api/locate"
	"ha/coded"
	"ha/config"
	"ha/internal/wait"
)

// clusterPoll is how often a takeover asks for the cluster that it is to join.
const clusterPoll = time.Second

// lacksCluster reports whether this host is to join a cluster, and none answers. Its agent would
// not start mysqld then.
func lacksCluster(ctx context.Context, c *config.Config) (bool, error) {
	if _, err := os.Stat(filepath.Join(c.DataDir, locate.PeersFile)); len(c.Join) == 0 || err == nil { // a peers file means that it is a member already
		return false, nil
	}
	answers, err := pingAll(ctx, c, c.Join)
	return !slices.ContainsFunc(answers, func(p api.Ping) bool { return p.Cluster != "" && p.Leader != "" }), err
}

// checkCluster records that the takeover has to wait for its cluster. With bootstrap_expect it refuses
// instead, because that cluster cannot bootstrap without this host's agent.
func (t *Takeover) checkCluster(ctx context.Context) (err error) {
	if t.lacksCluster, err = lacksCluster(ctx, t.cfg); err != nil || !t.lacksCluster || t.cfg.BootstrapExpect == 0 {
		return err
	}
	return coded.Refused(coded.CodeNotReady, "no host in join belongs to a cluster that has a coordinator, and mysqld would stay down until a cluster is bootstrapped").
		WithHint("nothing has changed: take the first server over without join and bootstrap_expect, and add them afterwards")
}

// WaitsFor returns what has to happen before mysqld may be stopped, or "".
func (t *Takeover) WaitsFor() string {
	if !t.lacksCluster {
		return ""
	}
	return "mysqld keeps running until a cluster answers at " + strings.Join(t.cfg.Join, ", ")
}

// AwaitCluster waits until the cluster answers. The plan is out of date afterwards.
func (t *Takeover) AwaitCluster(ctx context.Context) error {
	for wait.For(ctx, clusterPoll) == nil {
		if lacks, err := lacksCluster(ctx, t.cfg); err != nil || !lacks {
			return err
		}
	}
	return coded.Timeout("no cluster answers at %s", strings.Join(t.cfg.Join, ", ")).
		WithHint("nothing has changed: start the agent there, and check join and the secret")
}
