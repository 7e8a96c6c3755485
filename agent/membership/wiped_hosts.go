package membership

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/internal/wait"
)

const (
	// leaderlessAfter is how long a node may have no contact with the Raft leader before it looks for members whose
	// disks were wiped. The timer is needed because Raft reports a dead leader for up to three heartbeat timeouts.
	leaderlessAfter = 400 * time.Millisecond
	// inviteInterval is the interval at which an agent looks for hosts whose disks were wiped, and invites them to rejoin.
	inviteInterval = 600 * time.Millisecond
)

// handleInvitation notes the address of an agent whose cluster has this host as a member, so that this host can rejoin.
func (svc *Service) handleInvitation(_ context.Context, k api.Known) (struct{}, error) {
	svc.conn.Raft.Called(k.Address)
	return struct{}{}, nil
}

// inviteWipedHosts finds hosts that have a member's address but a new node ID, and sends them this agent's address
// so that they rejoin. A Raft leader detects such hosts itself; without a leader, this function polls for them.
func (svc *Service) inviteWipedHosts(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	var busy sync.Map   // addresses with a call in progress
	var led atomic.Bool // other agents have a leader that this one cannot reach
	invite := func(addr string, needed func(context.Context) bool) {
		if _, is := busy.LoadOrStore(addr, true); is {
			return
		}
		calls.Go(func() {
			defer busy.Delete(addr)
			tctx, cancel := context.WithTimeout(ctx, rpc.StatusTimeout)
			defer cancel()
			if needed(tctx) {
				_, err := rpc.Call[struct{}](tctx, svc.HTTP, addr, api.PathKnown, api.Known{Address: svc.Config.Advertise})
				svc.Log.Debug("invited a host to rejoin, because it has a member's address but a new node ID", "addr", addr, "err", err)
			}
			_ = wait.For(ctx, inviteInterval)
		})
	}
	tick := time.NewTimer(0)
	defer tick.Stop()
	for {
		tick.Reset(wait.About(inviteInterval))
		select {
		case <-ctx.Done():
			return
		case s := <-svc.conn.Raft.ReplacedPeers():
			invite(s.Addr, func(context.Context) bool { return true })
		case <-tick.C:
			if id, _ := svc.conn.Raft.Leader(); id != "" && svc.conn.Raft.LastContact() < leaderlessAfter || svc.Cluster.Removed() {
				continue
			}
			if led.Swap(false) {
				invite("", func(ctx context.Context) bool {
					svc.askRemoved(ctx)
					return false
				})
			}
			for _, m := range svc.Cluster.CachedState().Members {
				if m.ID == svc.ID {
					continue
				}
				invite(m.Address, func(ctx context.Context) bool {
					p, err := rpc.Call[api.Ping](ctx, svc.HTTP, m.Address, api.PathPing, nil)
					if err == nil && p.Leader != "" {
						led.Store(true)
					}
					return err == nil && p.Node != m.ID && p.Cluster == ""
				})
			}
		}
	}
}
