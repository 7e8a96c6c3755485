// This file makes a single running server with data the primary of a new cluster.

package setup

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/commands/takeover"
	"ha/config/host"
	"ha/internal/coded"
)

// adoptionTimeout allows for a slow shutdown and start of mysqld.
const adoptionTimeout = 30 * time.Minute

// planAdoption plans the takeover of a single server. For any other, it sets the plan's refusal.
func (n *node) planAdoption(ctx context.Context, p *Plan, contents string) error {
	t, err := takeover.Plan(ctx, &n.cfg, n.Login, n.Discard)
	if err == nil {
		err = takeover.CheckJoinRequest(&n.cfg, n.path(configFile))
	}
	if coded.CodeOf(err) == coded.CodeOtherCluster && !n.onlyTestSchema() { // before this host gets the cluster's secret
		return err
	}
	if err != nil || t.Begin != takeover.BeginFound {
		p.Refusal = n.notAdopted(contents, err)
		return nil
	}
	n.adopts, p.Notices, p.Restarts = true, t.Notices, t.Stops()
	for _, text := range t.Plan {
		p.Steps = append(p.Steps, Step{Text: text, restarts: p.Restarts, do: func(context.Context) error { return nil }})
	}
	p.Steps = append(p.Steps, Step{restarts: p.Restarts,
		Text: "enable " + agentUnit + " and " + stepDownUnit + "; if mysqld does not start under the agent, go back to the old unit",
		do: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, adoptionTimeout)
			defer cancel()
			return t.Run(ctx, &agentService{Host: n.Host}, n.progress)
		}})
	return nil
}

// onlyTestSchema reports whether the server may be new: MariaDB's own packages create that schema.
func (n *node) onlyTestSchema() bool {
	return slices.Equal(host.UserSchemas(n.cfg.MySQL.DataDir), []string{"test"})
}

// notAdopted returns the refusal of a server with data. cause is why its takeover cannot be planned, or nil.
func (n *node) notAdopted(contents string, cause error) error {
	refusal := coded.Refused(coded.CodeNotEmpty, "%s holds %s, so the server is left as it is", n.cfg.MySQL.DataDir, contents)
	isPartOfTopology := cause == nil || len(n.cfg.Join) > 0 || coded.CodeOf(cause) == coded.CodeIsPrimary
	switch {
	case n.onlyTestSchema():
		return refusal.WithHint("If the server is new, start it, run DROP DATABASE test, and run `ha setup` again. Otherwise see `ha takeover`.")
	case isPartOfTopology:
		return refusal.WithHint("With this configuration and the server running, `ha takeover` keeps the data of a replica or its source; " +
			"try it with --dry-run (docs/start/migrate.md). Then run `ha setup` again.")
	case coded.CodeOf(cause) == coded.CodeMysqldDown:
		return refusal.WithHint("Start the server as usual, and run `ha setup` again. It reads the running server's settings, as `ha takeover` does.")
	}
	return coded.Refused(coded.CodeNotEmpty, "%w: %s", refusal, cause.Error()).
		WithHint("%s", strings.ReplaceAll(coded.From(cause).Hint, "ha takeover --", "ha setup --"))
}

// agentService is the agent's unit. It implements [takeover.Agent].
type agentService struct {
	*Host
	started bool
}

// maxRestarts is how often systemd may restart the agent before it counts as failed.
const maxRestarts = 2

func (a *agentService) Start(ctx context.Context) error {
	if err := a.switchUnits(ctx, "enable", stepDownUnit, agentUnit); err != nil {
		return err
	}
	a.started = true
	_, _ = a.systemctl(ctx, "reset-failed", agentUnit) // it fails if the unit has never run
	_, err := a.systemctl(ctx, "start", "--no-block", agentUnit)
	if err == nil {
		_, err = a.systemctl(ctx, "start", "--no-block", stepDownUnit)
	}
	return err
}

func (a *agentService) Failure(ctx context.Context) error {
	state, _ := a.systemctl(ctx, "is-active", agentUnit) // it fails unless the unit is active
	count, _ := a.systemctl(ctx, "show", "--value", "-p", "NRestarts", agentUnit)
	if restarts, _ := strconv.Atoi(count); state == "failed" || restarts > maxRestarts {
		return unitFailure(ctx, agentUnit, "has failed")
	}
	return nil
}

func (a *agentService) Stop(ctx context.Context) error {
	if !a.started && !a.unit(ctx, agentUnit).inUse() {
		return nil
	}
	return takeover.DisableAgent(ctx)
}
