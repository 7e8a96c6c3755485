package endpoint

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/vip"
)

// connectedEvery is how often changes to the list of virtual IP clients are sent to the other agents.
const connectedEvery = time.Second

// shareConnected sends the list of clients connected to a virtual IP to the other agents. If this host fails, the
// next holder of the address can then notify those clients, which would otherwise wait for a timeout or forever.
func (svc *VIP) shareConnected(ctx context.Context) {
	type known struct {
		node raftfsm.NodeID
		addr netip.Addr
	}
	sent, port := map[known]vip.Clients{}, uint16(svc.Config.MySQL.Port)
	for wait.Idle(ctx, connectedEvery) == nil {
		for _, v := range svc.vip.Status() {
			if !v.Held {
				maps.DeleteFunc(sent, func(k known, _ vip.Clients) bool { return k.addr == v.Addr })
				continue
			}
			now, err := vip.ClientsOf(v.Addr, port)
			if err != nil {
				svc.Log.Debug("cannot list the clients of the virtual IP", "vip", v.Addr, "err", err)
				continue
			}
			s := svc.Cluster.CachedState()
			behind := slices.DeleteFunc(s.DataMembers(), func(m raftfsm.Member) bool {
				was, ok := sent[known{m.ID, v.Addr}]
				return m.ID == svc.ID || ok && maps.EqualFunc(was, now, slices.Equal[[]uint16])
			})
			delivered := rpc.FanOut(behind, func(m raftfsm.Member) bool {
				_, err := rpc.CallWithin[struct{}](ctx,
					connectedEvery, svc.HTTP, m.Address, api.PathConnected, api.Connected{VIP: v.Addr, Port: port, Clients: now})
				return err == nil || errors.Is(err, api.ErrUnknownPath) // an earlier release lacks the route
			})
			for i, m := range behind {
				if delivered[i] {
					sent[known{m.ID, v.Addr}] = now
				}
			}
		}
	}
}

// receiveConnected stores the list of clients that another agent has sent for a virtual IP.
func (svc *VIP) receiveConnected(_ context.Context, c api.Connected) (struct{}, error) {
	if svc.vip != nil {
		svc.vip.Remember(c.VIP, c.Port, c.Clients)
	}
	return struct{}{}, nil
}

// servedEvery is the interval for checking that mysqld listens on the virtual IPs.
const servedEvery = 10 * time.Second

// watchServed periodically checks that mysqld listens on the virtual IPs. A mysqld that was started before a
// virtual IP was configured listens only on its host's own address.
func (svc *VIP) watchServed(ctx context.Context) {
	for {
		var bad []raftfsm.Problem
		if on := host.Listeners(svc.Config.MySQL.Port); len(on) > 0 {
			for _, v := range svc.Config.VIPAddresses() {
				if !host.Accepts(on, v.Addr) {
					bad = append(bad, raftfsm.Problem{Code: coded.CodeVIPNotServed, Text: fmt.Sprintf(
						"mysqld does not listen on the virtual IP %s because it was started before the address was configured: restart mysqld", v.Addr)})
				}
			}
		}
		svc.unserved.Store(&bad)
		if wait.Idle(ctx, servedEvery) != nil {
			return
		}
	}
}
