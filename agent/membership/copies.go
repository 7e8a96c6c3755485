// This file keeps an agent with a copy of another host's data_dir out of the Raft group, where it would vote a second
// time for that host.

package membership

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/internal/coded"
	"ha/internal/statefile"
)

// copyFile, in data_dir, says why this agent was refused as a copy. Without it, a copy that is restarted would be
// taken for a host that has moved as soon as the original does not answer.
var copyFile = statefile.RefusedAsCopy.Name

// CheckNotCopy fails if another agent with this node's ID answers, or has answered at an earlier start. Call it
// before Raft starts. It asks other agents only if this one's address has changed.
func (svc *Service) CheckNotCopy(ctx context.Context) error {
	if why, marked := statefile.RefusedAsCopy.At(svc.copyPath()).Mark(); marked {
		return svc.copyError(why)
	}
	peers, err := svc.savedPeers()
	if err != nil {
		svc.Log.Warn("cannot read the addresses of the other agents", "err", err)
	}
	if slices.Contains(peers, svc.Config.Advertise) {
		return nil
	}
	original := cmp.Or(rpc.FanOut(peers, func(addr string) string {
		p, err := rpc.CallWithin[api.Ping](ctx, rpc.StatusTimeout, svc.HTTP, addr, api.PathPing, nil)
		if err != nil || p.Node != svc.ID {
			return ""
		}
		return addr
	})...)
	if original == "" {
		return nil
	}
	return svc.refuseAsCopy("the agent at " + original + " has the same node id: this host has a copy of its data_dir")
}

func (svc *Service) refuseAsCopy(why string) error {
	if err := statefile.RefusedAsCopy.At(svc.copyPath()).Write([]byte(why + "\n")); err != nil {
		svc.Log.Error("cannot record that this host is a copy: do not start its agent again", "err", err)
	}
	return svc.copyError(why)
}

func (svc *Service) copyError(why string) error {
	return coded.Refused(coded.CodeSameID, "%s", why).
		WithHint("to add this host, give it a new data_dir and a name of its own; if it replaces the other host, switch that off for good and delete %s",
			svc.copyPath())
}

func (svc *Service) copyPath() string { return filepath.Join(svc.Config.DataDir, copyFile) }
