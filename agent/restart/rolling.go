package restart

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

// readerNotice is how long routers and load balancers get to notice that a replica is about to be restarted.
const readerNotice = time.Second

// Unsettled describes a change or fault of the cluster during which a rolling restart stops no server, or returns "".
func (c Cluster) Unsettled() string {
	s := &c.State
	switch {
	case s.Phase != raftfsm.PhaseSettled || c.primary() == nil:
		return "no primary accepts writes"
	case s.Request != nil:
		return "a " + string(s.Request.Kind) + " is in progress"
	case s.K < s.KPolicy():
		return fmt.Sprintf("commits wait for only %d of %d acknowledgements", s.K, s.KPolicy())
	}
	for _, m := range s.Members {
		if s.RebuildRequested(m.ID) || s.Rebuilding(m.ID) {
			return m.Name + " is being rebuilt"
		}
	}
	return ""
}

// Obstacle returns why a rolling restart must not stop a member's mysqld now, or "" if it may.
func (c Cluster) Obstacle(id raftfsm.NodeID) string {
	if why := c.Unsettled(); why != "" {
		return why
	}
	for _, other := range c.State.Members {
		if other.ID != id && c.Stopping[other.ID] {
			return other.Name + " is being stopped or restarted"
		}
	}
	m, _ := c.State.Member(id)
	switch r := c.Reports[id]; {
	case m.Maintained() || r == nil || r.Mysqld != raftfsm.MysqldRunning: // a former primary may be unable to replicate until it is upgraded
		return c.OutOfService(id, false)
	case r.BackupRunning:
		return m.Name + " is being backed up"
	case c.State.Intent != nil:
		return "the ack set is being changed"
	case c.MayStop(id).Code != "":
		return "too few replicas would acknowledge commits without " + m.Name
	}
	return ""
}

// lagMargin is how much more than a throttled replica one may lag that has caught up.
const lagMargin = 2 * time.Second

// CaughtUp reports whether a member is as current as a replica under load can be.
func (c Cluster) CaughtUp(id raftfsm.NodeID) bool {
	return id == c.State.Primary || c.replicates(id) && c.Reports[id].Replica.Lag <= c.State.Policy.ThrottledLag()+lagMargin
}

// NotBack describes a node that r has restarted and that is not fully in service, or returns "". It includes nodes
// that were back already, so that a change that fails after a while does not spread either.
func (c Cluster) NotBack(r api.Rolling) string {
	for _, n := range r.Nodes {
		if n.State != api.RollingRejoining && n.State != api.RollingDone {
			continue
		}
		if why := c.OutOfService(n.ID, n.Acknowledges); why != "" {
			return why
		}
		if n.Acknowledges && !c.CaughtUp(n.ID) {
			return n.Name + " has not caught up"
		}
	}
	return ""
}

// Protects reports whether a member acknowledges commits, or is a spare that would when it is needed.
func (c Cluster) Protects(id raftfsm.NodeID) bool { return raftfsm.Protects(&c.State, c.view(), id) }

// OutOfService returns why a member is neither the primary nor a working replica, or "". With acknowledge, a replica
// must also satisfy [Cluster.Protects].
func (c Cluster) OutOfService(id raftfsm.NodeID, acknowledge bool) string {
	name := c.State.Name(id)
	m, _ := c.State.Member(id)
	switch r, answered := c.Reports[id]; {
	case m.Maintained():
		return name + " is under maintenance"
	case !answered:
		return "the agent of " + name + " does not answer"
	case r == nil || r.Mysqld == "": // older agents send an empty report
		return "the agent of " + name + " is starting"
	case r.Mysqld != raftfsm.MysqldRunning:
		return "mysqld of " + name + " is " + string(r.Mysqld)
	case id == c.State.Primary:
		return ""
	case !c.replicates(id):
		return name + " does not replicate"
	case !acknowledge:
		return ""
	}
	if no := c.Fitness(id, raftfsm.UseAck); no.Code != "" { // an unfit member stays in the ack set for a moment
		return name + " does not acknowledge: " + no.Text
	}
	if !c.Protects(id) {
		return name + " does not acknowledge"
	}
	return ""
}

// replace is one node's part of a rolling restart. It stops only the process that the request names, so the request
// can be repeated even after this agent has restarted. It returns a busy error if mysqld cannot be stopped now.
func (svc *Service) replace(ctx context.Context, ask api.AskMysqld) error {
	n := svc.Node()
	if n.Admin == nil {
		return coded.Failed("cannot identify the mysqld process of %s", svc.Config.Name)
	}
	switch n.Admin.Process.ProcessID() {
	case ask.Process:
	case "": // this agent may not have adopted the process yet
		return coded.Busy("mysqld of %s is not running", svc.Config.Name)
	default:
		return nil
	}
	if err := svc.validate(ctx, n); err != nil {
		return err
	}
	defer svc.stops.announced.add()() // before asking the others, as in awaitAckers
	svc.doing("waiting for readers to move to other nodes")
	policy := svc.Cluster.CachedState().Policy
	wait.Sleep(ctx, readerNotice+policy.DrainLimit())
	c := Survey(ctx, svc.Env)
	rolling := api.RollingOf(&c.State)
	if !rolling.Restarts(svc.ID) {
		return coded.Busy("it is not the turn of %s", svc.Config.Name) // the rolling restart may have been cancelled
	}
	if why := cmp.Or(c.NotBack(rolling), c.Obstacle(svc.ID)); why != "" {
		return coded.Busy("%s", why)
	}
	if svc.isPrimary(n) {
		return coded.Busy("%s is the primary", svc.Config.Name)
	}
	if err := svc.shutDown(ctx, n, ""); err != nil {
		return coded.Failed("%w", err)
	}
	return svc.start(ctx, n)
}
