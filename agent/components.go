package agent

import (
	"slices"

	"ha/agent/binlogs"
	"ha/agent/component"
	"ha/agent/container/firststart"
	"ha/agent/cutover"
	"ha/agent/endpoint"
	"ha/agent/integrity"
	"ha/agent/localdb"
	"ha/agent/membership"
	"ha/agent/membership/recovery"
	"ha/agent/monitor"
	"ha/agent/notify"
	"ha/agent/restart"
	"ha/agent/restart/pending"
	"ha/agent/restart/rolling"
	"ha/agent/routers"
	"ha/agent/secrets"
	"ha/agent/transfer"
	"ha/backup/scheduler"
	"ha/internal/api/routing"
	"ha/internal/wire"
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
	monitor   *monitor.Service
	comparer  *integrity.Comparer
	routers   *routers.Service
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
	e.monitor = monitor.New(env, conn, e.members.Status, a.components)
	e.comparer = integrity.NewComparer(env)
	e.routers = routers.New(env, server.Routers(), routers.Sources{Node: e.monitor.PublicNode, Trust: a.routerTrust, Lost: conn.GivenUp})
	e.restart = restart.NewService(env, conn)
	e.all = configured(
		vip,
		e.routers,
		endpoint.NewHooks(env),
		conn, e.members, e.recovery, e.secrets, e.monitor, e.comparer,
		cutover.New(env, conn),
		notify.NewService(env, conn),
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

// build lists the components of a node that has joined. To add a feature, add a line here.
func (a *Agent) build(s raftfsm.State, db database) []component.Component {
	env, e := a.env, &a.early
	archive := binlogs.NewArchive(env, db.admin)
	return configured(
		archive,
		binlogs.NewPurger(env, db.admin, archive),
		binlogs.NewSearch(env, db.admin),
		binlogs.NewCopy(env, db.admin),
		db.certs,
		db.witnessLog,
		endpoint.NewAddresses(env),
		localdb.NewVariables(env, db.admin),
		localdb.NewUpkeep(env, db.admin),
		pending.New(env, db.admin),
		rolling.New(env, a.conn.Coordinator),
		firststart.New(env, db.admin, a.firstStart),
		scheduler.NewService(env.Config, env.ID, env.Cluster, env.Streams, env.Log),
		component.Loop(e.members.RunAsMember),
		transfer.New(env, s),
		integrity.NewService(e.comparer, db.admin, e.members.Announce), // must come after transfer, because it adds to transfer's list of copy methods
	)
}

// configured drops the nil entries, which stand for features that are turned off.
func configured(all ...component.Component) []component.Component {
	return slices.DeleteFunc(all, func(c component.Component) bool { return c == nil })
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
