package setup

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"ha/api"
	"ha/api/local"
	"ha/commands/takeover"
	"ha/config"
	"ha/config/host"
	"ha/health/doctor"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/mysqlctl/process"
)

const (
	agentUnit    = "ha.service"
	stepDownUnit = "ha-step-down.service"
)

// node is the setup of a data host or a witness.
type node struct {
	*Host
	Request
	cfg     config.Config
	cluster api.Status // of the cluster to join
	// generated is the existing configuration without defaults, if it is exactly what setup writes.
	generated *config.Config
	agentRuns bool
	adopts    bool // the plan takes a server over, and starts the agent in doing so
}

func (h *Host) planNode(ctx context.Context, r Request) (*Plan, error) {
	if err := h.requireUnits(ctx, agentUnit, stepDownUnit); err != nil {
		return nil, err
	}
	n := &node{Host: h, Request: r, agentRuns: h.unit(ctx, agentUnit).running()}
	p := &Plan{finish: n.awaitMember}
	if err := n.planFiles(ctx, p); err != nil {
		return nil, err
	}
	found := h.check(ctx, n.cfg, false)
	if err := blocking(found, coded.CodeAddress, coded.CodeNotMounted, coded.CodeNoBackupTool); err != nil {
		return nil, err
	}
	if !n.cfg.Witness {
		if err := n.planServer(ctx, p, found); err != nil || p.Refusal != nil {
			return p, err
		}
	}
	if n.adopts {
		return p, nil
	}
	if len(p.Steps) > 0 || !h.started(ctx, agentUnit, stepDownUnit) {
		p.add("enable and start "+agentUnit+" and "+stepDownUnit, n.start)
	}
	return p, nil
}

// planFiles plans the secret and the configuration.
func (n *node) planFiles(ctx context.Context, p *Plan) (err error) {
	n.cfg = config.Config{Listen: n.Listen, Witness: n.Witness, SecretFile: n.path(secretFile), DataDir: n.path(dataDir)}
	configured := fsutil.MayExist(n.path(configFile))
	switch {
	case configured:
		if err = n.loadConfig(); err == nil {
			err = n.planMove(p)
		}
	case n.member():
		err = coded.Refused(coded.CodeNotEmpty, "%s belongs to a member of a cluster, but %s is missing", n.cfg.DataDir, configFile).WithHint(ownConfig)
	case !n.Witness:
		n.cfg.MySQL, err = n.findServer(ctx)
	}
	if err != nil {
		return err
	}
	if err := n.planSecret(p); err != nil {
		return err
	}
	if err := n.findCluster(ctx); err != nil {
		return err
	}
	if configured {
		err = n.planJoin(p)
	} else {
		err = n.planConfig(ctx, p)
	}
	if err != nil {
		return err
	}
	return n.cfg.Validate()
}

// planServer plans to hand the server to the agent, unless it has data that are not the cluster's.
func (n *node) planServer(ctx context.Context, p *Plan, found []api.Finding) error {
	dir, units := n.cfg.MySQL.DataDir, n.serverUnits(ctx)
	_, used := process.DataLockedBy(dir)
	for _, u := range units {
		if !used && u.active == "active" && strings.HasSuffix(u.name, ".service") {
			return coded.Refused(coded.CodeMysqldRunning, "%s runs a server on another data directory than %s", u.name, dir).
				WithHint("Name its directory in my.cnf, or as mysql.data_dir in %s. If you do not need that server: systemctl disable --now %s",
					configFile, u.name)
		}
	}
	restore, err := n.needsRestore()
	if err != nil {
		return err
	}
	contents := contentsOf(dir)
	cluster, _ := host.ClusterOfData(dir)
	unmanaged := blocking(found, coded.CodeMysqldRunning) != nil
	switch {
	case takeover.Unfinished(ctx, &n.cfg) && !restore:
		return n.planAdoption(ctx, p, contents)
	case contents == "", restore && n.restoreInterrupted(), !unmanaged && (n.member() || n.restored()):
	case restore:
		return coded.Refused(coded.CodeNotEmpty, "%s holds %s, which a restore never replaces", dir, contents).
			WithHint("Use another host, or stop the server and run: %s", n.place().MoveAwayCommand())
	case cluster == "" || unmanaged:
		return n.planAdoption(ctx, p, contents)
	case len(n.cfg.Join) == 0 || len(n.Join) > 0 && cluster != n.cluster.Cluster:
		return coded.Refused(coded.CodeOtherCluster, "%s holds the data of cluster %s", dir, cluster).
			WithHint("Give --join a host of that cluster, or move the data away: %s", n.place().MoveAwayCommand())
	}
	n.planDisable(p, units)
	if blocking(found, coded.CodeAppArmor) != nil {
		p.add("extend the server's AppArmor profile to "+filepath.Clean(dir)+"*, where copies are made", func(ctx context.Context) error {
			return blocking(n.check(ctx, n.cfg, true), coded.CodeAppArmor)
		})
	}
	if restore {
		return n.planRestore(ctx, p)
	}
	return nil
}

func (n *node) start(ctx context.Context) error {
	if !n.unit(ctx, agentUnit).running() {
		if err := blocking(n.check(ctx, n.cfg, false), coded.CodeMysqldRunning, coded.CodePort); err != nil {
			return err
		}
	}
	if err := n.switchUnits(ctx, "enable", stepDownUnit, agentUnit); err != nil {
		return err
	}
	_, err := n.systemctl(ctx, "start", "--no-block", agentUnit, stepDownUnit) // awaitMember waits, with a deadline
	return err
}

func checkHost(ctx context.Context, c config.Config, fix bool) []api.Finding {
	h := doctor.NewHost(&c, "")
	h.Agent = local.Ping(ctx, &c) == nil
	return h.CheckHost(ctx, fix)
}

// blocking returns the first unfixed finding that has one of the codes, as an error.
func blocking(found []api.Finding, codes ...string) error {
	for _, f := range found {
		if f.Fixed == "" && slices.Contains(codes, f.Code) {
			return coded.Refused(f.Code, "%s", strings.TrimSuffix(f.Text+": "+f.NotFixed, ": ")).WithHint("%s", f.Do)
		}
	}
	return nil
}
