package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/coordinator"
	"ha/api"
	"ha/api/local"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/raftnode"
)

// newCoordinator returns a coordinator that is connected to Raft and can send orders.
func (cn *Conn) newCoordinator(step func(string)) *coordinator.Coordinator {
	return coordinator.New(coordinator.Config{
		Self:          cn.ID,
		FSM:           cn.FSM,
		Raft:          cn.Raft,
		Servers:       cn.RaftServers,
		Change:        cn.changeVoters,
		Routers:       cn.routers,
		Order:         cn.sendOrder,
		Answers:       cn.responds,
		RequestReport: cn.requestReport,
		FindDuplicate: cn.duplicateAgent,
		Log:           cn.Log,
		Now:           time.Now,
		Step:          step,
		Changed:       cn.primarySettled,
	})
}

// coordinate runs the coordinator whenever this node is the Raft leader.
func (cn *Conn) coordinate(ctx context.Context) {
	var wg sync.WaitGroup
	stop := func() {}
	defer func() { stop(); wg.Wait() }()
	for {
		select {
		case <-ctx.Done():
			return
		case leading := <-cn.Raft.Leadership():
			stop()
			wg.Wait() // one coordinator at a time
			if !leading {
				continue
			}
			lctx, cancel := context.WithCancel(ctx)
			stop = cancel
			wg.Go(func() {
				for lctx.Err() == nil && cn.Raft.IsLeader() {
					cn.Coordinator.Lead(lctx)
					_ = wait.For(lctx, 100*time.Millisecond) // Lead failed although this node is still the Raft leader, so pause and retry
				}
			})
		}
	}
}

// changeVoters carries out one change of the Raft configuration.
func (cn *Conn) changeVoters(ctx context.Context, ch raftfsm.VoterChange, s raftfsm.State) error {
	m, _ := s.Member(ch.Node)
	switch ch.Kind {
	case raftfsm.VoterAdd:
		return cn.Raft.AddNonvoter(ctx, string(ch.Node), raftAddress(m, cn.Raft.Servers()))
	case raftfsm.VoterPromote:
		return cn.Raft.Promote(ctx, string(ch.Node), raftAddress(m, cn.Raft.Servers()))
	case raftfsm.VoterDemote:
		return cn.Raft.Demote(ctx, string(ch.Node))
	case raftfsm.VoterRemove:
		return cn.Raft.Remove(ctx, string(ch.Node))
	}
	return fmt.Errorf("unknown change %q", ch.Kind)
}

// raftAddress returns the address for a member's entry in the Raft configuration. Raft requires unique addresses, and
// the entry of a member that has moved keeps its former one. Connections use [Conn.addressOf], not these entries.
func raftAddress(m raftfsm.Member, servers []raftnode.Server) string {
	if slices.ContainsFunc(servers, func(s raftnode.Server) bool { return s.Addr == m.Address && s.ID != string(m.ID) }) {
		return m.Address + "/" + string(m.ID)
	}
	return m.Address
}

// responds reports whether an agent with the member's ID responds at the member's address.
func (cn *Conn) responds(ctx context.Context, m raftfsm.Member) bool {
	p, err := rpc.CallWithin[api.Ping](ctx, rpc.StatusTimeout, cn.HTTP, m.Address, api.PathPing, nil)
	return err == nil && p.Node == m.ID
}

// duplicateAgent detects a copied data_dir when member m announces the new address now. If another agent with m's
// node ID still answers at m's recorded address, it returns that agent's address, and otherwise "".
func (cn *Conn) duplicateAgent(ctx context.Context, m raftfsm.Member, now string) string {
	p, err := rpc.CallWithin[api.Ping](ctx, rpc.StatusTimeout, cn.HTTP, m.Address, api.PathPing, nil)
	if err != nil || p.Node != m.ID || p.Address == now {
		return ""
	}
	return p.Address
}

// atCoordinator runs a request on the coordinator, which may be this agent.
func atCoordinator[In, Out any](ctx context.Context, cn *Conn, path string, do func(context.Context, In) (Out, error), in In) (out Out, err error) {
	switch id, addr := cn.Leader(); id {
	case "":
		return out, coordinator.ErrNoCoordinator
	case string(cn.ID):
		return do(ctx, in)
	default:
		return rpc.Call[Out](ctx, cn.HTTP, addr, path, in)
	}
}

// LatestState returns the coordinator's copy of the replicated state, without passwords.
func (cn *Conn) LatestState(ctx context.Context) (raftfsm.State, error) {
	return acrossElections(ctx, cn.coordinatorState)
}

func (cn *Conn) coordinatorState(ctx context.Context) (raftfsm.State, error) {
	switch id, addr := cn.Leader(); id {
	case "":
		return raftfsm.State{}, coordinator.ErrNoCoordinator
	case string(cn.ID):
		return withoutSecrets(cn.CachedState()), nil
	default:
		self, err := rpc.Call[api.Self](ctx, cn.HTTP, addr, api.PathSelf, nil)
		if err == nil && self.Leader != self.Node {
			err = coordinator.ErrNoCoordinator
		}
		return self.State, err
	}
}

// unanswered gives a code to an error that is not the coordinator's answer.
func unanswered(err error) error {
	if _, answered := errors.AsType[*coded.Error](err); err == nil || answered {
		return err
	}
	return coded.NoQuorum("the coordinator does not answer: %w", err).WithHint("%s", coordinator.ErrNoCoordinator.Hint)
}

// acrossElections repeats an idempotent request until a coordinator answers it, for at most [rpc.CoordinatorTimeout].
func acrossElections[Out any](ctx context.Context, request func(context.Context) (Out, error)) (Out, error) {
	const pause = 100 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, rpc.CoordinatorTimeout)
	defer cancel()
	for {
		attempt, cancel := context.WithTimeout(ctx, rpc.CoordinatorTimeout/2) // a lost host does not refuse connections
		out, err := request(attempt)
		cancel()
		if errors.Is(err, api.ErrUnknownPath) {
			return out, err
		}
		if err = unanswered(err); coded.ExitCode(err) != coded.ExitNoQuorum || !wait.Sleep(ctx, pause) {
			return out, err
		}
	}
}

// RequestHandOver asks the coordinator to make another node the primary.
func (cn *Conn) RequestHandOver(ctx context.Context) error {
	left := time.Minute
	if end, ok := ctx.Deadline(); ok {
		left = time.Until(end)
	}
	req := api.HandOver{From: cn.ID, Timeout: left}
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout) // the coordinator may hang and be replaced
	defer cancel()
	_, err := atCoordinator(ctx, cn, api.PathHandOver, cn.Coordinator.RequestHandOver, req)
	return err
}

// LeaveLeadership tries to transfer Raft leadership to another node, so that stopping this agent causes no election.
func (cn *Conn) LeaveLeadership(ctx context.Context) {
	cn.transferLeadership(ctx, "this host is being stopped")
}

// transferLeadership makes another voter the Raft leader, if this node leads and a suitable voter exists.
func (cn *Conn) transferLeadership(ctx context.Context, reason string) {
	if !cn.Raft.IsLeader() {
		return
	}
	if s, v, _, leading := cn.Coordinator.Status(); leading {
		if to := coordinator.OtherVoter(&s, &v); to != "" {
			cn.Coordinator.Handover(ctx, s, to, reason)
		}
	}
}

// RecordCutover asks the coordinator to record that the cluster takes over the writes from its external source.
func (cn *Conn) RecordCutover(ctx context.Context, at api.CutoverAt) error {
	ctx, cancel := context.WithTimeout(ctx, rpc.CoordinatorTimeout)
	defer cancel()
	if _, err := atCoordinator(ctx, cn, api.PathCutoverAt, cn.Coordinator.Cutover, at); err != nil {
		return fmt.Errorf("record the cutover: %w", err) // %w preserves the error's HA- code
	}
	return nil
}

// RecordHandBack asks the coordinator to make the cluster read-only, so that the former external source can
// accept writes again. If confirm is true, it only checks that the cluster still replicates from that source.
func (cn *Conn) RecordHandBack(ctx context.Context, confirm bool) error {
	ctx, cancel := context.WithTimeout(ctx, rpc.CoordinatorTimeout)
	defer cancel()
	_, err := atCoordinator(ctx, cn, api.PathHandBack, cn.Coordinator.HandBack, api.CutoverAt{Node: cn.ID, Confirm: confirm})
	if errors.Is(err, coordinator.ErrNoCoordinator) {
		return coded.NoQuorum("no coordinator is elected").WithHint("nothing has changed: try again")
	}
	return err
}
