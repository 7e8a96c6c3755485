package agent

import (
	"context"
	"slices"

	"ha/agent/backups"
	"ha/agent/binlogs"
	"ha/agent/clocks"
	"ha/agent/commits"
	"ha/agent/component"
	"ha/agent/configure"
	"ha/agent/container/firststart"
	"ha/agent/cutover"
	"ha/agent/departure"
	"ha/agent/endpoint"
	"ha/agent/integrity"
	"ha/agent/killedcommits"
	"ha/agent/localdb"
	"ha/agent/membership"
	"ha/agent/membership/recovery"
	"ha/agent/monitor"
	"ha/agent/node"
	"ha/agent/notify"
	"ha/agent/privileged"
	"ha/agent/restart"
	"ha/agent/restart/rolling"
	"ha/agent/routers"
	"ha/agent/secrets"
	"ha/agent/transfer"
	"ha/agent/witnessport"
	"ha/api/routing"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// earlyComponents holds the components that start before the node has joined a cluster. The field all lists
// them, and the other fields give direct access to some of them.
type earlyComponents struct {
	all []component.Component

	vip       *endpoint.VIP
	members   *membership.Service
	installed *membership.Installation
	recovery  *recovery.Service
	secrets   *secrets.Service
	settings  *configure.Service
	monitor   *monitor.Service
	comparer  *integrity.Comparer
	routers   *routers.Service
	commits   *commits.Service
	restart   *restart.Service
}

// buildEarly creates the components that start before the node has joined. They are notified of role changes
// in the order listed here, before the components of [Agent.build]. The virtual IP must be notified first.
func (a *Agent) buildEarly(vip *endpoint.VIP, server *wire.Server) {
	env, conn, e := a.env, a.conn, &a.early
	e.vip = vip
	e.installed = &membership.Installation{Env: env, Version: a.sys.version}
	e.members = membership.New(env, conn, e.installed, vip.CheckUnused, a.notifyInit)
	e.recovery = recovery.New(env, conn, a.sys.network, a.stopWith)
	e.secrets = secrets.New(env, a.identity, server, conn.Gossip)
	e.settings = configure.New(env, e.secrets.Valid)
	e.monitor = monitor.New(env, conn, e.secrets.Valid, e.members.Status, a.components)
	e.comparer = integrity.NewComparer(env)
	e.commits = commits.New(env, func() bool { return e.routers.Connected() })
	e.routers = routers.New(env, server.Routers(), routers.Sources{
		Node:    e.monitor.PublicNode,
		Trust:   a.routerTrust,
		Lost:    conn.GivenUp,
		Resolve: e.commits.Resolve,
	})
	e.restart = restart.NewService(env, conn)
	e.all = configured(
		vip,
		e.routers, e.commits,
		endpoint.NewHooks(env),
		conn, e.members, e.recovery, e.secrets, e.settings, e.monitor, e.comparer,
		cutover.New(env, conn, e.comparer.RecordSourceComparison),
		departure.New(env),
		a.expendable("notifications", notify.NewService(env, conn)),
		e.restart,
		transfer.NewMemoryDonor(env),
		localdb.NewDoctor(env, e.members.Status),
		localdb.NewRelay(env),
	)
}

// routerTrust asks the certificate service, which exists only once the node has joined.
func (a *Agent) routerTrust(id raftfsm.NodeID) routing.Trust {
	if s := a.serving.Load(); s != nil {
		return s.certs.RouterTrust(id)
	}
	return routing.Trust{}
}

// build lists the components of a node that has joined. To add a feature, add a line here. It also sets the
// callbacks in c that one particular component answers.
func (a *Agent) build(c *node.Config, s raftfsm.State, db database) []component.Component {
	env, e := a.env, &a.early
	var logs *mysqlctl.Binlogs
	if db.admin != nil {
		logs = db.admin.Binlogs
	}
	clock := clocks.New(env, a.sys.clock)
	stored := backups.New(env, db.admin, e.secrets.Valid, a.conn.Coordinator.Snapshot, clock.ForAge)
	a.expendable("backups and the archive", stored)
	c.AwaitArchived = func(ctx context.Context, set gtid.Set) {
		env.Expendable.Of(stored).Call(func() { stored.AwaitArchived(ctx, set) })
	}
	addresses := endpoint.NewAddresses(env)
	if addresses != nil {
		c.Lead, c.Leave = addresses.Lead, addresses.Leave
	}
	copies := transfer.New(env, s, logs)
	if copies != nil {
		c.Stream = copies.StreamCopy
		c.NoCopy = copies.NoCopy
		c.Refill = copies.RefillRows
		c.BackingUp = copies.BackingUp
	}
	return configured(
		clock,
		stored,
		a.expendable("purging binary logs", binlogs.NewPurger(env, logs, stored.Holders, clock.ForAge)),
		binlogs.NewSearch(env, logs),
		binlogs.NewCopy(env, logs),
		db.certs,
		db.acks,
		optional(addresses),
		localdb.NewVariables(env, db.admin),
		localdb.NewUpkeep(env, db.admin),
		localdb.NewConnections(env, db.admin),
		db.pending,
		privileged.New(env, db.admin),
		killedcommits.New(env, db.admin),
		witnessport.New(env, db.admin),
		rolling.New(env, a.conn.Coordinator),
		firststart.New(env, db.admin, a.firstStart),
		component.Loop(e.members.RunAsMember),
		optional(copies),
		integrity.NewService(e.comparer, db.admin, e.members.Announce),
	)
}

// expendable marks a component that safety does not need.
func (a *Agent) expendable(name string, c component.Component) component.Component {
	return a.env.Expendable.AddComponent(name, a.env.Log, c)
}

// configured drops the nil entries, which stand for features that are turned off.
func configured(all ...component.Component) []component.Component {
	return slices.DeleteFunc(all, func(c component.Component) bool { return c == nil })
}

// optional returns c as a component, or nil if c is a nil pointer.
func optional[T any, P interface {
	*T
	component.Component
}](c P) component.Component {
	if c == nil {
		return nil
	}
	return c
}

// only returns the components that implement the optional interface T.
func only[T any](all []component.Component) (out []T) {
	for _, c := range all {
		if t, ok := c.(T); ok {
			out = append(out, t)
		}
	}
	return out
}
