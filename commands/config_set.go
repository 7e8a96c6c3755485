// This file implements `ha config set`.

package commands

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/agent/cluster/rpc"
	"ha/agent/coordinator"
	"ha/api"
	"ha/config"
	"ha/internal/coded"
)

// configChange is the result of `ha config set`. Changed covers both the policy and the other settings.
type configChange struct {
	api.Policy
	Values map[string]string  `json:"values,omitzero"`
	Hosts  []api.HostSettings `json:"hosts,omitzero"`
	DryRun bool               `json:"dry_run,omitempty"`
}

// setConfig checks the policy first and stores it last, so that a refusal of either part changes nothing.
func setConfig(c *cli.Context) error {
	policy, shared, err := settingsToSet(c)
	if err != nil {
		return err
	}
	if err := coordinator.CheckSettings(policy); err != nil {
		return err
	}
	named, err := config.ParseShared(shared)
	if err != nil {
		return err
	}
	doc := configChange{DryRun: c.Bool("dry-run")}
	if len(shared) == 0 && !doc.DryRun {
		return setPolicy(c, policy, changes)
	}
	running, err := findRunning(c)
	if err != nil {
		return err
	}
	_, doc.Policy, err = coordinator.PlanPolicy(&running.state, policy)
	if err != nil {
		return err
	}
	var reply api.SharedSettings
	if len(shared) > 0 {
		if reply, err = setShared(c, running, shared); err != nil {
			return err
		}
	}
	if len(policy) > 0 && !doc.DryRun {
		doc.Policy = api.Policy{} // the plan may come from an outdated state
		if err := withClient(c, func(ctx context.Context, client *api.Client) error {
			return client.Post(ctx, api.PathPolicy, api.SetPolicy{Set: policy}, &doc.Policy)
		}); err != nil {
			return fmt.Errorf("all settings but the policy are stored, so run the command again: %w", err)
		}
	}
	reply.Changed = slices.Concat(doc.Changed, reply.Changed)
	doc.Changed = reply.Changed
	doc.Values = reply.Values
	doc.Hosts = reply.Hosts
	text := renderSharedChange(cleaned(reply), slices.Sorted(maps.Keys(named)))
	if doc.DryRun {
		text += "Nothing was changed.\n"
	}
	return printResult(c, doc, text)
}

// settingsToSet returns the NAME=VALUE settings of the file and the arguments. The policy's names have no dot.
func settingsToSet(c *cli.Context) (policy, shared []string, err error) {
	var set []string
	if c.IsSet("file") {
		set, err = config.ReadSettings(c.String("file"))
	} else if c.NArg() == 0 {
		err = coded.Usage("ha config set: NAME=VALUE... is missing").WithHint("Usage: ha config set NAME=VALUE... [flags]")
	}
	for _, arg := range append(set, c.Args().Slice()...) {
		if name, _, _ := strings.Cut(arg, "="); strings.Contains(name, ".") {
			shared = append(shared, arg)
		} else {
			policy = append(policy, arg)
		}
	}
	return policy, shared, err
}

func setShared(c *cli.Context, running runningCluster, set []string) (api.SharedSettings, error) {
	streams, err := running.Stream()
	if err != nil {
		return api.SharedSettings{}, err
	}
	defer streams.CloseIdleConnections()
	timeout := 2*api.SettingsTimeout + rpc.CoordinatorTimeout
	if c.IsSet("timeout") {
		timeout = c.Duration("timeout")
	}
	ask := api.SetSettings{Set: set, By: operatorName(), DryRun: c.Bool("dry-run")}
	return rpc.CallWithin[api.SharedSettings](c.Context, timeout, streams, running.addr, api.PathSettings, ask)
}
