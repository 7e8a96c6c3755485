package membership

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/rpc"
	"ha/api"
	"ha/internal/wait"
)

const (
	// unledAfter is for how long a node has not heard its leader when it looks for hosts that were
	// emptied. Raft itself goes on naming a dead leader for up to three times the heartbeat.
	unledAfter = 400 * time.Millisecond
	// toldEvery is how often a host is told that it was a member, and how often it is looked for such hosts
	// where nobody leads.
	toldEvery = 600 * time.Millisecond
)

// takeKnown hears of a cluster that has this host as a member.
func (svc *Service) takeKnown(_ context.Context, k api.Known) (struct{}, error) {
	svc.conn.Raft.Called(k.Address)
	return struct{}{}, nil
}

// inviteWipedHosts tells hosts that have a member's address but a new node ID where their cluster is.
// While there is a leader, Raft finds them.
func (svc *Service) inviteWipedHosts(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	var busy sync.Map   // addresses
	var led atomic.Bool // others have a leader, of which nothing is heard here
	tell := func(addr string, first func(context.Context) bool) {
		if _, is := busy.LoadOrStore(addr, true); is {
			return
		}
		calls.Go(func() {
			defer busy.Delete(addr)
			tctx, cancel := context.WithTimeout(ctx, rpc.StatusTimeout)
			defer cancel()
			if first(tctx) {
				_, err := rpc.Call[struct{}](tctx, svc.HTTP, addr, api.PathKnown, api.Known{Address: svc.Config.Advertise})
				svc.Log.Debug("another node answers at a member's address", "addr", addr, "err", err)
			}
			_ = wait.For(ctx, toldEvery)
		})
	}
	tick := time.NewTimer(0)
	defer tick.Stop()
	for {
		tick.Reset(wait.About(toldEvery))
		select {
		case <-ctx.Done():
			return
		case s := <-svc.conn.Raft.Strangers():
			tell(s.Addr, func(context.Context) bool { return true })
		case <-tick.C:
			if id, _ := svc.conn.Raft.Leader(); id != "" && svc.conn.Raft.LastContact() < unledAfter || svc.Cluster.Removed() {
				continue
			}
			if led.Swap(false) {
				tell("", func(ctx context.Context) bool {
					svc.askRemoved(ctx)
					return false
				})
			}
			for _, m := range svc.Cluster.State().Members {
				if m.ID == svc.ID {
					continue
				}
				tell(m.Address, func(ctx context.Context) bool {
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
