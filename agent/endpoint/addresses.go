package endpoint

import (
	"path/filepath"

	"ha/agent/component"
	"ha/agent/endpoint/address"
	"ha/agent/endpoint/hook"
	"ha/agent/node"
	"ha/raftfsm"
)

type addresses struct {
	*component.Env
	component.Defaults
	mover *address.Mover
}

func (svc *addresses) Problems() []raftfsm.Problem { return svc.mover.Problems() }

func (svc *addresses) ConfigureNode(c *node.Config) {
	c.Lead, c.Leave = svc.mover.Take, svc.mover.Leave
	c.Background = append(c.Background, svc.mover.Run) // starts once the node has adopted mysqld
}

// addressState is the file in the agent's data_dir that records which client addresses point to this node.
const addressState = "addresses.json"

// NewAddresses returns the component that runs the operator's commands to point addresses at the primary,
// or nil if no addresses are configured.
func NewAddresses(env *component.Env) component.Component {
	svc := &addresses{Env: env}
	if len(svc.Config.Addresses) == 0 {
		return nil
	}
	svc.mover = address.New(address.Config{Addresses: svc.Config.Addresses, Env: svc.addressEnv, State: filepath.Join(svc.Config.DataDir, addressState),
		Record: svc.Cluster.Record, Changed: svc.ReportNow, Log: svc.Log})
	return svc
}

// addressEnv returns the environment variables for an address command: those of a hook, plus the address's name.
func (svc *addresses) addressEnv(name string, e address.Event, epoch uint64) []string {
	role := hook.Promote
	if e == address.Demote {
		role = hook.Demote
	}
	return append(hookEnv(svc.Env, hook.Event{Kind: role, Epoch: epoch}), "HA_EVENT="+string(e), "HA_ADDRESS="+name)
}
