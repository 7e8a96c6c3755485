package agent

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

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
func (a *Agent) takeKnown(_ context.Context, k api.Known) (struct{}, error) {
	a.raft.Called(k.Address)
	return struct{}{}, nil
}

// tellStrangers tells hosts that are members by their address, but came back as other
// nodes, where their cluster is. Raft finds them while somebody leads.
func (a *Agent) tellStrangers(ctx context.Context) {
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
			tctx, cancel := context.WithTimeout(ctx, statusBound)
			defer cancel()
			if first(tctx) {
				_, err := call[struct{}](tctx, a.client, addr, api.PathKnown, api.Known{Address: a.cfg.Advertise})
				a.log.Debug("another node answers at a member's address", "addr", addr, "err", err)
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
		case s := <-a.raft.Strangers():
			tell(s.Addr, func(context.Context) bool { return true })
		case <-tick.C:
			if id, _ := a.raft.Leader(); id != "" && a.raft.LastContact() < unledAfter || a.isRemoved() {
				continue
			}
			if led.Swap(false) {
				tell("", func(ctx context.Context) bool {
					a.askRemoved(ctx)
					return false
				})
			}
			for _, m := range a.fsm.State().Members {
				if m.ID == a.id {
					continue
				}
				tell(m.Address, func(ctx context.Context) bool {
					p, err := call[api.Ping](ctx, a.client, m.Address, api.PathPing, nil)
					if err == nil && p.Leader != "" {
						led.Store(true)
					}
					return err == nil && p.Node != m.ID && p.Cluster == ""
				})
			}
		}
	}
}
