// This file continues the startup after the node has joined: it sets up mysqld or the witness's log, connects the
// components to the node, and runs them.

package agent

import (
	"context"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/acks"
	"ha/agent/certs"
	"ha/agent/component"
	"ha/agent/localdb"
	"ha/agent/node"
	"ha/agent/node/mysqld"
	"ha/agent/restart/pending"
	"ha/agent/unattended"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// serving holds the components and routes that exist only after the node has joined the cluster.
type serving struct {
	components []component.Component
	routes     *http.ServeMux
	certs      *certs.Service
}

// components returns the components that were started after the node joined, or nil before that.
func (a *Agent) components() []component.Component {
	if s := a.serving.Load(); s != nil {
		return s.components
	}
	return nil
}

// serve is the second phase of the agent's startup. It creates the node and the remaining components, and runs
// them until ctx ends.
func (a *Agent) serve(ctx context.Context) error {
	ready := newReadiness(func() {
		a.notifyInit("READY=1\nSTATUS=" + a.cfg.Name + " is a member of a cluster; see `ha status`")
	})
	defer ready.announce() // an agent that restarts within this process cannot notify the init system
	stopGossip, err := a.startGossip()
	if err != nil {
		return err
	}
	defer stopGossip()
	s, err := a.conn.AwaitMembership(ctx)
	if err != nil {
		return nil // the agent is being stopped
	}
	c := a.nodeConfig()
	c.Send = ready.observe(c.Send)
	db, err := a.openDatabase(&c, s.AgentPassword)
	if err != nil {
		return err
	}
	late := a.build(&c, s, db)
	a.connect(&c, slices.Concat(a.early.all, late))
	n, err := node.New(c)
	if err != nil {
		return coded.Failed("node: %w", err)
	}
	defer func() {
		if err := n.Close(); err != nil {
			a.env.Log.Debug("cannot release the node's resources while the agent stops", "err", err)
		}
	}()
	a.env.SetNode(&component.LocalNode{Node: n, Mysqld: c.Mysqld, Admin: db.admin})
	a.serving.Store(&serving{components: late, certs: db.certs, routes: addRoutes(http.NewServeMux(), late)})

	group, ctx := errgroup.WithContext(ctx)
	for _, c := range late {
		group.Go(func() error { return a.env.Expendable.Of(c).Run(ctx, c.Run) })
	}
	group.Go(func() error { return n.Run(ctx) })
	return group.Wait()
}

// connect makes the node call every component that implements one of the optional interfaces. Components learn of
// role changes, and their problems are reported, in the order in which they are listed.
func (a *Agent) connect(c *node.Config, all []component.Component) {
	expendable := &a.env.Expendable
	for _, each := range all {
		if w, ok := each.(component.MysqldWorker); ok {
			c.Background = append(c.Background, func(ctx context.Context) error { return expendable.Of(each).Run(ctx, w.RunWithMysqld) })
		}
	}
	listeners := only[component.RoleListener](all)
	c.Opened = func(epoch uint64, until time.Duration) {
		for _, l := range listeners {
			l.Promoted(epoch, until)
		}
	}
	c.Closed = func(succession bool) {
		for _, l := range listeners {
			l.Demoted(succession)
		}
	}
	c.FillReport = func(r *raftfsm.Report) {
		r.LastIndex = a.conn.Raft.LastIndex()
		r.Container = a.container.Enabled
		r.Pod = a.container.Pod
		r.Problems = append(r.Problems, expendable.Problems()...)
		for _, each := range all {
			expendable.Of(each).Call(func() { r.Problems = append(r.Problems, each.Problems()...) })
		}
		for _, each := range all {
			if reporter, ok := each.(component.Reporter); ok {
				expendable.Of(each).Call(func() { reporter.FillReport(r) })
			}
		}
	}
}

func (a *Agent) startGossip() (stop func(), err error) {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if a.BeforeGossipDial != nil {
			if err := a.BeforeGossipDial(); err != nil {
				return nil, err
			}
		}
		return wire.Dial(ctx, addr, wire.ProtoGossip, a.identity)
	}
	a.early.secrets.WithGossipKey(func(key []byte) { stop, err = a.conn.StartGossip(key, a.early.vip.MACs, dial) })
	return stop, err
}

// nodeConfig returns the node's basic configuration. The caller adds mysqld, and the components that exist only
// once the node has joined.
func (a *Agent) nodeConfig() node.Config {
	env := a.env
	return node.Config{ID: env.ID, Version: env.Version, DataDir: a.cfg.DataDir, RuntimeDir: a.cfg.RuntimeDir,
		StartTimeout: a.cfg.MySQL.StartTimeout, Cluster: a.conn.ClusterID, Send: a.conn.SendReport,
		Record: a.conn.RecordNow, InMaintenance: env.InMaintenance, Step: a.Step, Clock: a.sys.clock, Log: env.Log,
		CheckInstalled: a.early.installed.Check, Reader: a.early.vip.HoldForReaders,
		MayRestart: a.early.restart.MayRestart, BeginShutdown: a.early.restart.BeginShutdown,
		HangUp: func() { localdb.CloseConnections(env) },
		MayRelaxOrder: func(order raftfsm.Token, sourceUUID string) bool {
			s := a.conn.CachedState()
			return raftfsm.MayRelaxOrder(&s, order, sourceUUID)
		},
		PrimaryReport: a.conn.PrimaryReport,
		AwaitsLease: func() bool {
			s := a.conn.CachedState()
			stillPrimary := s.Primary == env.ID && s.Phase == raftfsm.PhaseSettled
			return stillPrimary && a.run.KeepsCrashing() && a.run.Uptime() < s.Policy.Lease
		},
		OnlyMember: func() bool {
			servers := a.conn.Raft.Servers()
			return len(servers) == 1 && servers[0].ID == string(env.ID)
		},
		Primary: func() raftfsm.NodeID {
			s := a.conn.CachedState()
			return s.WithReceiverAsPrimary().Primary
		},
		HasGap: func() bool {
			s := a.conn.CachedState()
			return s.HasGap(env.ID)
		},
		Alone: func() bool {
			s := a.conn.CachedState()
			data := s.DataMembers()
			return len(data) == 1 && data[0].ID == env.ID && len(s.LogMembers()) == 1
		}}
}

// database is what stores this node's transactions: a mysqld, a witness's log, or nothing.
type database struct {
	admin   *mysqlctl.Server // nil for a witness or a simulated server
	certs   *certs.Service
	acks    component.Component // nil for a witness that does not acknowledge
	pending component.Component // nil if admin is nil
}

// openDatabase sets up the node's mysqld in c or, on a witness, opens the witness's copy of the binary log.
func (a *Agent) openDatabase(c *node.Config, password string) (db database, err error) {
	if a.cfg.Witness {
		db.certs = certs.New(a.env, nil)
		db.acks, c.WitnessLog, err = acks.OpenWitness(a.env, db.certs.WitnessTLS)
		return db, err
	}
	if err := unattended.SaveLogin(a.cfg.RuntimeDir, a.env.ID, password); err != nil {
		a.env.Log.Warn("cannot save the agent's login, so mysqld could not take over acknowledging after a crash", "err", err)
	}
	run := a.env.MysqldConfig(password)
	run.Shared = a.early.settings.NextOptions
	base := a.sys.mysqld(run)
	db.admin, db.certs = base.Admin, certs.New(a.env, base.Admin)
	checked := func(b localdb.Base) *mysqld.Server { return db.certs.Verifying(a.ids.Checking(b), b.Admin) }
	c.Mysqld = localdb.NewServer(a.env, checked(base), run, a.sys.mysqld)
	c.MysqlDir = a.cfg.MySQL.DataDir
	c.ErrorLog = a.cfg.MySQL.LogFile
	c.Scratch = func(dir string) *mysqld.Server {
		return checked(a.sys.mysqld(localdb.ScratchConfig(a.env, dir, password)))
	}
	db.acks, c.Mysqld, err = acks.Attach(a.env, c.Mysqld, a.ids.Used.Load, db.certs.SourceTLS)
	if err != nil || db.admin == nil {
		return db, err
	}
	restarts, recorded := pending.Attach(a.env, c.Mysqld, db.admin)
	db.pending, c.Mysqld = restarts, a.early.settings.Attach(recorded, db.admin, restarts.Applied)
	return db, nil
}
