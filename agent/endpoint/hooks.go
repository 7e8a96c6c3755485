package endpoint

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ha/agent/component"
	"ha/agent/endpoint/hook"
	"ha/internal/statefile"
	"ha/vip"
)

type hooks struct {
	*component.Env
	component.Defaults
	runner *hook.Runner
}

func (svc *hooks) Run(ctx context.Context) error          { return svc.runner.Run(ctx) }
func (svc *hooks) Promoted(epoch uint64, _ time.Duration) { svc.runner.Opened(epoch) }
func (svc *hooks) Demoted(bool)                           { svc.runner.Closed() }

// NewHooks returns the component that runs on_promote and on_demote, or nil if neither is configured.
func NewHooks(env *component.Env) component.Component {
	svc := &hooks{Env: env}
	h := svc.Config.Hooks
	if len(h.OnPromote)+len(h.OnDemote) == 0 {
		return nil
	}
	svc.runner = hook.New(hook.Config{
		Commands: map[hook.Kind][]string{hook.Promote: h.OnPromote, hook.Demote: h.OnDemote},
		Timeout:  h.Timeout, State: filepath.Join(svc.Config.DataDir, statefile.Hooks.Name),
		Env: func(e hook.Event) []string { return hookEnv(env, e) }, Ended: svc.hookEnded, Log: svc.Log,
	})
	return svc
}

// hookEnv returns the environment variables for a hook. docs/reference/configuration.md describes them.
func hookEnv(env *component.Env, e hook.Event) []string {
	role := "replica"
	if e.Kind == hook.Promote {
		role = "primary"
	}
	var vips []string
	for _, v := range env.Config.VIPAddresses() {
		if v.Role == vip.Primary {
			vips = append(vips, v.Addr.String())
		}
	}
	m := env.Config.MySQL
	return []string{
		"HA_EVENT=" + string(e.Kind), "HA_ROLE=" + role, "HA_EPOCH=" + strconv.FormatUint(e.Epoch, 10),
		"HA_NODE=" + env.Config.Name, "HA_NODE_ID=" + string(env.ID), "HA_CLUSTER=" + env.Cluster.ClusterID(),
		"HA_VIP=" + strings.Join(vips, " "),
		"HA_MYSQL_HOST=" + m.Host, "HA_MYSQL_PORT=" + strconv.Itoa(m.Port), "HA_MYSQL_SOCKET=" + m.Socket,
	}
}

func (svc *hooks) hookEnded(r hook.Result) {
	took := r.Took.Round(time.Millisecond)
	text := fmt.Sprintf("on_%s for epoch %d ended after %s", r.Kind, r.Epoch, took)
	if r.Err != nil {
		text = fmt.Sprintf("on_%s for epoch %d failed after %s: %s", r.Kind, r.Epoch, took, r.Err)
		svc.Log.Warn("hook failed", "hook", r.Kind, "epoch", r.Epoch, "took", took, "err", r.Err, "output", r.Output)
	} else {
		svc.Log.Info("hook ended", "hook", r.Kind, "epoch", r.Epoch, "took", took, "output", r.Output)
	}
	svc.Cluster.Record(text + r.Excerpt())
}
