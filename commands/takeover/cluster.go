package takeover

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/api/local"
	"ha/api/locate"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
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
	// A peers file means that this host has already joined a cluster.
	if _, err := os.Stat(filepath.Join(c.DataDir, locate.PeersFile)); len(c.Join) == 0 || err == nil {
		return false, nil
	}
	answers, err := pingAll(ctx, c, c.Join)
	return !slices.ContainsFunc(answers, func(p api.Ping) bool { return p.Cluster != "" && p.Leader != "" }), err
}

// checkCluster records whether the takeover must wait for the cluster that this host will join.
// If bootstrap_expect is set, waiting would never end, because the cluster cannot bootstrap
// without this host's agent, so checkCluster returns an error.
func (t *Takeover) checkCluster(ctx context.Context) (err error) {
	t.lacksCluster, err = lacksCluster(ctx, t.cfg)
	if err != nil || !t.lacksCluster || t.cfg.BootstrapExpect == 0 {
		return err
	}
	return coded.Refused(coded.CodeNotReady,
		"no host in the join list belongs to a running cluster, so after the takeover mysqld would stay down until a cluster is bootstrapped").
		WithHint("nothing has changed: run `ha takeover` on the first server without join and bootstrap_expect in its configuration, " +
			"and add those keys afterwards")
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

// pingAll pings the agents at addrs, except this host's own, and returns the replies that arrive.
func pingAll(ctx context.Context, c *config.Config, addrs []string) (answers []api.Ping, err error) {
	own := *c
	if err := own.ReadSecret(); err != nil {
		return nil, coded.Failed("check whether the cluster is running: %w", err)
	}
	id, err := wire.NewIdentity(wire.DeriveKeys(own.Secret), "client")
	if err != nil {
		return nil, coded.Failed("check whether the cluster is running: %w", err)
	}
	client := wire.HTTPClient(id)
	defer client.CloseIdleConnections()
	for _, addr := range addrs {
		if addr == c.Advertise {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
		p, err := rpc.Call[api.Ping](ctx, client, addr, api.PathPing, nil)
		cancel()
		if err == nil {
			answers = append(answers, p)
		}
	}
	return answers, nil
}

// refuseUnrelated refuses to join a cluster with a server that has data, but none of the cluster's transactions.
func (t *Takeover) refuseUnrelated(ctx context.Context, st mysqlctl.Status) error {
	schemas := host.UserSchemas(t.cfg.MySQL.DataDir)
	hasNoGTIDsYet := t.before.Source != nil && (t.before.RepairGTIDs || st.Executed.IsEmpty())
	if len(t.cfg.Join) == 0 || t.lacksCluster || len(schemas) == 0 || hasNoGTIDsYet {
		return nil
	}
	cluster, err := askCluster[api.Status](ctx, t.cfg, api.PathStatus)
	if err != nil {
		return err
	}
	if isRelated(st.Executed, &cluster) {
		return nil
	}
	return coded.Refused(coded.CodeOtherCluster, "this server holds other data (%s): it has none of the cluster's transactions", strings.Join(schemas, ", ")).
		WithHint("nothing has changed: use another host, or move these data away. To make them a cluster of their own, leave out join")
}

// askCluster asks the cluster that this host will join.
func askCluster[T any](ctx context.Context, c *config.Config, path string) (answer T, err error) {
	own := *c
	if err := own.ReadSecret(); err != nil {
		return answer, err
	}
	if answer, err = locate.Ask[T](ctx, locate.Cluster{Secret: own.Secret, Addrs: own.Join}, path, api.SettingsTimeout); err != nil {
		return answer, coded.Refused(coded.CodeNotReady, "cannot compare this server with the cluster: %w", err).
			WithHint("nothing has changed: see `ha status`")
	}
	return answer, nil
}

// isRelated reports whether a server shares a transaction with the cluster, or with a source from which that has had none yet.
func isRelated(executed gtid.Set, cluster *api.Status) bool {
	var all gtid.Set
	for _, n := range cluster.Nodes {
		if set, err := gtid.Parse(n.GTIDExecuted); err == nil {
			all = all.Union(set)
		}
	}
	return all.IsEmpty() || !all.Intersect(executed).IsEmpty()
}
