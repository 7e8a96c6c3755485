package takeover

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/internal/api"
	"ha/internal/api/locate"
	"ha/internal/coded"
	"ha/internal/config"
	"ha/internal/statefile"
	"ha/internal/wait"
)

// clusterPoll is how often a takeover checks whether the cluster that this host will join answers.
const clusterPoll = time.Second

// JoinRequestFile returns the file in which `ha setup` records a --join that is not in the configuration at path.
func JoinRequestFile(path string) string { return path + ".join" }

// CheckJoinRequest refuses to bootstrap a cluster on a host that the operator wanted to join one. path is the file of c.
func CheckJoinRequest(c *config.Config, path string) error {
	file := JoinRequestFile(path)
	hosts, marked := statefile.JoinRequest.At(file).Mark()
	if !marked || len(c.Join) > 0 {
		return nil
	}
	return coded.Refused(coded.CodeNotReady, "`ha setup --join %s` did not put join into %s, so the takeover would start a second cluster", hosts, path).
		WithHint("run that command again and follow its advice; if you want a new cluster, remove %s", file)
}

// lacksCluster reports whether this host is configured to join a cluster but no running cluster
// answers at the join addresses. In that case the agent would not start mysqld.
func lacksCluster(ctx context.Context, c *config.Config) (bool, error) {
	if _, err := os.Stat(filepath.Join(c.DataDir, locate.PeersFile)); len(c.Join) == 0 || err == nil { // a peers file means that this host has already joined a cluster
		return false, nil
	}
	answers, err := pingAll(ctx, c, c.Join)
	return !slices.ContainsFunc(answers, func(p api.Ping) bool { return p.Cluster != "" && p.Leader != "" }), err
}

// checkCluster records whether the takeover must wait for the cluster that this host will join.
// If bootstrap_expect is set, waiting would never end, because the cluster cannot bootstrap
// without this host's agent, so checkCluster returns an error.
func (t *Takeover) checkCluster(ctx context.Context) (err error) {
	if t.lacksCluster, err = lacksCluster(ctx, t.cfg); err != nil || !t.lacksCluster || t.cfg.BootstrapExpect == 0 {
		return err
	}
	return coded.Refused(coded.CodeNotReady, "no host in the join list belongs to a running cluster, so after the takeover mysqld would stay down until a cluster is bootstrapped").
		WithHint("nothing has changed: run `ha takeover` on the first server without join and bootstrap_expect in its configuration, and add those keys afterwards")
}

// WaitsFor describes what the takeover must wait for before it stops mysqld, or returns "".
func (t *Takeover) WaitsFor() string {
	if !t.lacksCluster {
		return ""
	}
	return "the takeover waits, and mysqld keeps running, until a cluster answers at " + strings.Join(t.cfg.Join, ", ")
}

// AwaitCluster waits until the cluster that this host will join answers. Call [Plan] again
// afterwards, because the server's state may have changed.
func (t *Takeover) AwaitCluster(ctx context.Context) error {
	for wait.For(ctx, clusterPoll) == nil {
		if lacks, err := lacksCluster(ctx, t.cfg); err != nil || !lacks {
			return err
		}
	}
	return coded.Timeout("no cluster answers at %s", strings.Join(t.cfg.Join, ", ")).
		WithHint("nothing has changed: start the agents at those addresses, and check the join list and the secret in this host's configuration")
}
