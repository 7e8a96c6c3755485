package agent

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"ha/api"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/vip"
)

// connectedEvery is how often the others are told who is connected to a virtual IP here, if that is not
// what they know.
const connectedEvery = time.Second

// shareConnected has the others know whom to tell if this host is lost: its clients would wait for answers
// for as long as their own time-outs are, or for ever.
func (a *Agent) shareConnected(ctx context.Context) {
	if a.vip == nil {
		return
	}
	type known struct {
		node raftfsm.NodeID
		addr netip.Addr
	}
	told, port := map[known]vip.Clients{}, uint16(a.cfg.MySQL.Port) //nolint:gosec // it is one
	for wait.Idle(ctx, connectedEvery) == nil {
		for _, v := range a.vip.Status() {
			if !v.Held {
				maps.DeleteFunc(told, func(k known, _ vip.Clients) bool { return k.addr == v.Addr })
				continue
			}
			now, err := vip.ClientsOf(v.Addr, port)
			if err != nil {
				a.log.Debug("clients of the virtual IP not known", "vip", v.Addr, "err", err)
				continue
			}
			s := a.fsm.State()
			behind := slices.DeleteFunc(s.DataMembers(), func(m raftfsm.Member) bool {
				was, ok := told[known{m.ID, v.Addr}]
				return m.ID == a.id || ok && maps.EqualFunc(was, now, slices.Equal[[]uint16])
			})
			for _, m := range a.tellConnected(ctx, behind, api.Connected{VIP: v.Addr, Port: port, Clients: now}) {
				told[known{m, v.Addr}] = now
			}
		}
	}
}

// tellConnected gives those to whom that need not be said again.
func (a *Agent) tellConnected(ctx context.Context, members []raftfsm.Member, c api.Connected) (know []raftfsm.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, connectedEvery)
	defer cancel()
	done := make(chan raftfsm.NodeID)
	for _, m := range members {
		go func() {
			_, err := call[struct{}](ctx, a.client, m.Address, api.PathConnected, c)
			if err != nil && !errors.Is(err, errNotFound) { // that one is of an earlier release
				m.ID = ""
			}
			done <- m.ID
		}()
	}
	for range members {
		if id := <-done; id != "" {
			know = append(know, id)
		}
	}
	return know
}

// takeConnected answers api.PathConnected.
func (a *Agent) takeConnected(_ context.Context, c api.Connected) (struct{}, error) {
	if a.vip != nil {
		a.vip.Remember(c.VIP, c.Port, c.Clients)
	}
	return struct{}{}, nil
}
