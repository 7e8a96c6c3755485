package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/coordinator"
	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// execute carries out an order that came from a coordinator.
func (cn *Conn) execute(ctx context.Context, o raftfsm.Order) (raftfsm.Answer, error) {
	if o.To != cn.ID {
		return raftfsm.Answer{}, fmt.Errorf("an order for node %s was sent to node %s", o.To, cn.ID)
	}
	n := cn.Node()
	if n == nil {
		return raftfsm.Answer{Token: o.Token, Op: o.Op, Code: coded.CodeBusy, Err: "the agent is starting"}, nil
	}
	return n.Execute(ctx, o), nil
}

// sendOrder sends an order to its agent, which may be this agent.
func (cn *Conn) sendOrder(ctx context.Context, o raftfsm.Order) (raftfsm.Answer, error) {
	if err := cn.fromOldGroup(o.To); err != nil {
		return raftfsm.Answer{}, err
	}
	if o.To == cn.ID {
		return cn.execute(ctx, o)
	}
	addr, ok := cn.addressOf(string(o.To))
	if !ok {
		return raftfsm.Answer{}, fmt.Errorf("the address of %s is unknown", o.To)
	}
	return rpc.Call[raftfsm.Answer](ctx, cn.HTTP, addr, api.PathOrder, o)
}

// SendReport sends a report to the coordinator, which may be this agent.
func (cn *Conn) SendReport(ctx context.Context, r raftfsm.Report) (raftfsm.Grant, error) {
	r.Level = raftfsm.LevelCurrent
	id, addr := cn.Leader()
	switch {
	case id == "":
		return raftfsm.Grant{}, coordinator.ErrNotCoordinator
	case id == string(cn.ID):
		return cn.Coordinator.Report(ctx, r)
	}
	// Use the HTTP/1.1 client: it needs a third of the CPU time of HTTP/2, and a node sends five reports a second.
	return rpc.Call[raftfsm.Grant](ctx, cn.Streams, addr, api.PathReport, r)
}

// reportTimeout is how long the coordinator waits for an agent to accept a request to report immediately.
const reportTimeout = 500 * time.Millisecond

// requestReport asks a member's agent to report immediately.
func (cn *Conn) requestReport(ctx context.Context, m raftfsm.Member) {
	if m.ID == cn.ID {
		_, _ = cn.handleReportRequest(ctx, struct{}{})
		return
	}
	if _, err := rpc.CallWithin[struct{}](ctx, reportTimeout, cn.HTTP, m.Address, api.PathNews, struct{}{}); err != nil && !errors.Is(err, api.ErrUnknownPath) {
		cn.Log.Debug("cannot request a report", "name", m.Name, "err", err)
	}
}

// handleReportRequest serves api.PathNews: it makes the node report immediately.
func (cn *Conn) handleReportRequest(context.Context, struct{}) (struct{}, error) {
	if n := cn.Node(); n != nil {
		n.Alert()
	}
	return struct{}{}, nil
}

// PrimaryReport asks the primary's agent for its last report. It returns nil if there is no answer.
func (cn *Conn) PrimaryReport(ctx context.Context) *raftfsm.Report {
	s := cn.CachedState()
	primary, ok := s.Member(s.Primary)
	if !ok {
		return nil
	}
	self, err := rpc.Call[api.Self](ctx, cn.HTTP, primary.Address, api.PathSelf, nil)
	if err != nil || self.Report == nil || self.Report.Node != primary.ID {
		return nil
	}
	return self.Report
}
