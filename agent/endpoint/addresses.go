package endpoint

import (
	"context"
	"path/filepath"

	"ha/agent/component"
	"ha/agent/endpoint/address"
	"ha/agent/endpoint/hook"
	"ha/internal/statefile"
	"ha/raftfsm"
)

// Addresses is the component that runs the operator's commands to point addresses at the primary.
type Addresses struct {
	*component.Env
	component.Defaults
	mover *address.Mover
}

// Problems reports the addresses that could not be moved.
func (svc *Addresses) Problems() []raftfsm.Problem { return svc.mover.Problems() }

// RunWithMysqld runs the commands.
func (svc *Addresses) RunWithMysqld(ctx context.Context) error { return svc.mover.Run(ctx) }

// Lead starts to point the addresses at this node.
func (svc *Addresses) Lead(epoch uint64, held func() bool) (await func(context.Context) error) {
	return svc.mover.Take(epoch, held)
}

// Leave starts to release the addresses.
func (svc *Addresses) Leave() { svc.mover.Leave() }

// NewAddresses returns the component that runs the operator's commands to point addresses at the primary,
// or nil if no addresses are configured.
func NewAddresses(env *component.Env) *Addresses {
	svc := &Addresses{Env: env}
	if len(svc.Config.Addresses) == 0 {
		return nil
	}
	svc.mover = address.New(address.Config{
		Addresses: svc.Config.Addresses,
		Env:       svc.addressEnv,
		State:     filepath.Join(svc.Config.DataDir, statefile.Addresses.Name),
		Record:    svc.Cluster.Record,
		Changed:   svc.ReportNow,
		Log:       svc.Log,
	})
	return svc
}

// addressEnv returns the environment variables for an address command: those of a hook, plus the address's name.
func (svc *Addresses) addressEnv(name string, e address.Event, epoch uint64) []string {
	role := hook.Promote
	if e == address.Demote {
		role = hook.Demote
	}
	return append(hookEnv(svc.Env, hook.Event{Kind: role, Epoch: epoch}), "HA_EVENT="+string(e), "HA_ADDRESS="+name)
}
