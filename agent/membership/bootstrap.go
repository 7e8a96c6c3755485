package membership

import (
	"cmp"
	"context"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/agent/cluster"
	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/backup"
	"ha/config/host"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/external"
	"ha/mysqlctl/process"
	"ha/mysqlctl/temporary"
	"ha/raftfsm"
)

// bootstrapCluster creates a new cluster with this node as its only member.
func (svc *Service) bootstrapCluster(ctx context.Context) error {
	if svc.conn.Raft.LastIndex() > 0 { // the MySQL data may belong to the cluster in that log
		if found, err := svc.findClusterInLog(ctx); found || err != nil {
			return err
		}
	}
	if id, named := host.ClusterOfData(svc.Config.MySQL.DataDir); named {
		return coded.Refused(coded.CodeNotEmpty,
			"%s holds the data of cluster %s, and this agent's data_dir is new: refusing to bootstrap another cluster on these data",
			svc.Config.MySQL.DataDir, cmp.Or(id, "(ID unknown until mysqld runs)")).
			WithHint("start this agent with --join and the address of an agent of that cluster")
	}
	if s := host.UserSchemas(svc.Config.MySQL.DataDir); len(s) > 0 && !svc.bootstrapRequested() {
		return coded.Refused(coded.CodeNotEmpty, "%s holds schemas (%s) that do not belong to an ha cluster", svc.Config.MySQL.DataDir, strings.Join(s, ", ")).
			WithHint("use --found to bootstrap a cluster on these data, or --join to join one")
	}
	if !svc.conn.Raft.HasState() {
		if err := svc.conn.Raft.Bootstrap(); err != nil {
			return coded.Failed("bootstrap the Raft group: %w", err)
		}
	}
	if found, err := svc.findClusterInLog(ctx); found || err != nil {
		return err
	}
	// An earlier bootstrap was interrupted.
	if svc.Config.Found && !svc.inspected && (len(host.UserSchemas(svc.Config.MySQL.DataDir)) > 0 || mayBeReplica(svc.Config.MySQL.DataDir, true)) {
		if err := svc.checkExistingData(ctx); err != nil {
			return err
		}
	}
	policy := raftfsm.DefaultPolicy()
	m := svc.member()
	c := raftfsm.Command{
		Kind:          raftfsm.CmdBootstrap,
		Cluster:       host.RandomHex(8),
		Policy:        &policy,
		AgentPassword: host.RandomHex(16),
		Member:        &m,
		External:      svc.external,
		Level:         raftfsm.LevelCurrent,
		At:            time.Now().UnixMilli(),
	}
	if f := svc.installed.flavor(ctx); f != nil {
		c.Flavor = *f
	}
	if dir := svc.Config.MySQL.DataDir; restored(dir) {
		if err := backup.Inherit(dir, &c); err != nil {
			return err
		}
	} else if err := svc.shareInherited(&c); err != nil {
		return err
	}
	if _, _, err := svc.conn.Raft.Apply(ctx, c.Encode()); err != nil {
		return coded.Failed("bootstrap the cluster: %w", err)
	}
	svc.Log.Info("cluster bootstrapped", "cluster", svc.Cluster.ClusterID(), "node", svc.Config.Name)
	return nil
}

// findClusterInLog waits until the Raft log has been applied, and reports whether it has created a cluster. An agent that
// dies within a second of its bootstrap has not saved the commit index, and so starts without that cluster.
func (svc *Service) findClusterInLog(ctx context.Context) (found bool, err error) {
	for !svc.conn.Raft.IsLeader() && svc.Cluster.ClusterID() == "" {
		if err := wait.For(ctx, 10*time.Millisecond); err != nil {
			return false, err
		}
	}
	if svc.Cluster.ClusterID() != "" {
		return true, nil
	}
	applied := svc.conn.Raft.Barrier(ctx) == nil
	return applied && svc.Cluster.ClusterID() != "", nil
}

// shareInherited gives a new cluster the settings that a takeover has chosen for it.
func (svc *Service) shareInherited(c *raftfsm.Command) error {
	in, err := host.ReadInheritance(svc.Config)
	if err == nil {
		c.Records, err = settings.FirstHosts(in.Shared)
	}
	if err != nil {
		return coded.Failed("read the settings of the takeover: %w", err)
	}
	return nil
}

// restored reports whether `ha restore` prepared the data for a new cluster.
func restored(dir string) bool { return statefile.Restored.In(dir).Marked() }

// An agent without --join bootstraps a cluster unless it already belongs to one. A host whose disks were wiped
// no longer knows its cluster, but the cluster contacts the host within a second. The host records that contact
// and never bootstraps automatically afterwards.

// bootstrapDelay is how long an agent waits to be contacted by an existing cluster before it bootstraps a
// new one. A Raft leader makes contact immediately, and an agent without a leader does so after leaderlessAfter.
const bootstrapDelay = 1500 * time.Millisecond

// bootstrapUnlessMember creates a cluster, unless this host turns out to belong to one.
func (svc *Service) bootstrapUnlessMember(ctx context.Context) error {
	if joined, err := svc.checkBeforeBootstrap(ctx); joined || err != nil {
		return err
	}
	return svc.bootstrapCluster(ctx)
}

// bootstrapRequested reports whether an operator asked for a new cluster on this host's data.
func (svc *Service) bootstrapRequested() bool {
	return svc.Config.Found || restored(svc.Config.MySQL.DataDir)
}

// savedPeers returns the addresses of the cluster's agents that this host saved in earlier runs.
func (svc *Service) savedPeers() ([]string, error) {
	addrs, _, err := statefile.ReadJSON[[]string](statefile.Peers.In(svc.Config.DataDir))
	return addrs, err
}

// knownPeers returns the other agents through which this host is to rejoin its cluster.
func (svc *Service) knownPeers() []string {
	if svc.bootstrapRequested() {
		return nil
	}
	peers, _ := svc.savedPeers() // checkBeforeBootstrap refuses after an error
	return slices.DeleteFunc(peers, func(addr string) bool { return addr == svc.Config.Advertise })
}

// checkBeforeBootstrap returns an error if it is unsafe to create a cluster on this host. If a running cluster
// already has this host as a member, it joins that cluster instead.
func (svc *Service) checkBeforeBootstrap(ctx context.Context) (joined bool, err error) {
	if svc.conn.Raft.LastIndex() > 0 {
		return false, nil // bootstrap has finished or begun
	}
	dir := svc.Config.MySQL.DataDir
	id, named := host.ClusterOfData(dir)
	hasData := !named && len(host.UserSchemas(dir)) > 0
	switch {
	case hasData && !svc.bootstrapRequested():
		return false, nil // bootstrapCluster refuses these data
	case hasData && svc.Config.Found, !named && !restored(dir) && mayBeReplica(dir, svc.Config.Found):
		if err := svc.checkExistingData(ctx); err != nil {
			return false, err
		}
	}
	if known := svc.knownPeers(); len(known) > 0 && !named {
		return true, svc.joinBack(ctx, known...)
	}
	addr, p, err := svc.awaitContact(ctx)
	switch {
	case err != nil:
		return false, err
	case addr != "" && (svc.bootstrapRequested() || id != "" && p.Cluster != "" && id != p.Cluster):
		return false, coded.Refused(coded.CodeClusterLives, "cluster %s is running and has this host as a member, according to %s at %s",
			cmp.Or(p.Cluster, "(unknown)"), cmp.Or(p.Name, "the agent"), addr).
			WithHint("to rejoin that cluster, start the agent with --join %s; "+
				"to bootstrap a new cluster, first remove this host from the running one (ha remove NODE --gone)", addr)
	case addr != "":
		svc.Log.Info("this host is a member of a running cluster: joining it instead of bootstrapping", "cluster", p.Cluster, "seed", addr)
		return true, svc.joinBack(ctx, addr)
	case named:
		return false, nil // bootstrapCluster refuses these data
	case svc.conn.Raft.HasState(): // an agent of an earlier release voted in an election after its disk was wiped
		return false, coded.Refused(coded.CodeTorn, "%s holds Raft election state but no log entries", svc.Config.DataDir).
			WithHint("start the agent with --join; or, to bootstrap a cluster, move node-id, token and raft.db out of that directory")
	}
	if _, err := svc.savedPeers(); err != nil && !svc.bootstrapRequested() {
		return false, coded.Refused(coded.CodeTorn, "this host has been in a cluster, but %w", err)
	}
	return false, svc.checkVIP(ctx)
}

// joinBack saves the addresses of known agents, and then joins their cluster.
func (svc *Service) joinBack(ctx context.Context, known ...string) error {
	if err := svc.writePeers(known); err != nil {
		return cluster.DataDirError("save the members' addresses", err)
	}
	svc.candidate.Store(nil)
	return svc.join(ctx, known...)
}

// awaitContact waits up to bootstrapDelay for a call from a cluster that has this host as a member. It returns the
// calling agent's address, or "" if there was no call. p is that agent's reply to a ping, or empty if it gave none.
func (svc *Service) awaitContact(ctx context.Context) (addr string, p api.Ping, err error) {
	enough := time.NewTimer(bootstrapDelay)
	defer enough.Stop()
	for {
		select {
		case addr = <-svc.conn.Raft.Callers():
		case <-enough.C:
			return addr, api.Ping{}, nil
		case <-ctx.Done():
			return "", p, ctx.Err()
		}
		p, err = rpc.CallWithin[api.Ping](ctx, seedTimeout, svc.HTTP, addr, api.PathPing, nil)
		if err == nil && p.Cluster != "" && p.Node != svc.ID {
			return addr, p, nil
		}
	}
}

// checkExistingData fails if a cluster cannot be bootstrapped on the existing MySQL data, for example because
// a mysqld is still running on them.
func (svc *Service) checkExistingData(ctx context.Context) error {
	c := svc.Config.MySQL
	if pid, running := process.DataLockedBy(c.DataDir); running {
		return coded.Refused(coded.CodeMysqldRunning, "a mysqld (process %d) is running on %s", pid, c.DataDir).
			WithHint("the agent starts mysqld itself: stop this mysqld, make sure that nothing restarts it (systemctl disable mysql), " +
				"and start the agent again")
	}
	if addr, err := netip.ParseAddr(c.Host); err == nil && host.Accepts(host.Listeners(c.Port), addr) {
		return coded.Refused(coded.CodeMysqldRunning, "port %d of %s is already in use, probably by another mysqld", c.Port, c.Host).
			WithHint("stop that process, or give this server another port (mysql.port)")
	}
	return svc.detectSource(ctx)
}

// detectSource briefly starts mysqld, closed to clients, because only a running server can tell whether it is a
// replica. With --follow, it saves the replica's source as the cluster's external source.
func (svc *Service) detectSource(ctx context.Context) error {
	if err := host.PrepareDirs(svc.Config); err != nil {
		return coded.Failed("prepare directories for mysqld's socket: %w", err)
	}
	svc.Log.Info("starting mysqld briefly to check whether the existing server is a replica", "dir", svc.Config.MySQL.DataDir)
	c := svc.MysqldConfig(host.RandomHex(16))
	md := temporary.New(c, c.DataDir, c.LogFile, ".scratch", svc.Log)
	var st mysqlctl.Status
	var src mysqlctl.Source
	var replicates bool
	err := temporary.Run(ctx, md, svc.Config.MySQL.StartTimeout, func(ctx context.Context) (err error) {
		st, err = md.Monitor.Status(ctx)
		replicates = st.Replica != nil && st.Replica.SourceHost != ""
		if err == nil && replicates && svc.Config.Follow {
			if src, err = md.Replica.Origin(ctx); err == nil {
				err = md.Replica.CheckGTIDs(ctx, src)
			}
		}
		return err
	})
	svc.inspected = err == nil
	switch {
	case host.IsSourceRefusal(err):
		return host.SourceError(err)
	case err != nil:
		return coded.Failed("start mysqld on the existing data: %w", err).WithHint("see %s", c.LogFile)
	}
	switch r := st.Replica; {
	case replicates && svc.Config.Follow:
		ctx, cancel := context.WithTimeout(ctx, svc.Config.MySQL.StartTimeout)
		defer cancel()
		waits, err := sourceWaits(ctx, src)
		if err != nil {
			return coded.Refused(coded.CodeNotReady, "the source of this replica does not answer: %w", err).
				WithHint("start the source, or check that it accepts this replica's replication user and password")
		}
		svc.external = &raftfsm.ExternalSource{
			Host:     src.Host,
			Port:     src.Port,
			User:     src.User,
			Password: src.Password,
			Plain:    src.NoTLS,
			Acks:     waits,
			Receiver: svc.ID,
		}
	case replicates:
		return coded.Refused(coded.CodeIsReplica,
			"the server on %s is a replica of %s:%d: as a cluster's primary it would accept writes that never reach its source",
			c.DataDir, r.SourceHost, r.SourcePort).
			WithHint("to take over from its source, start the agent with --follow (docs/start/migrate.md); " +
				"to detach it from its source permanently, start mysqld manually, run STOP REPLICA; RESET REPLICA ALL; stop mysqld, and start the agent again")
	case svc.Config.Follow:
		return coded.Refused(coded.CodeNoReplica, "the server on %s has no replication source that a cluster could follow", c.DataDir).
			WithHint("start the agent with --follow on a replica, or with --found on a server that is to be the primary")
	}
	return nil
}

// sourceWaits logs in to the replication source src, and reports whether its commits wait for semi-sync replicas.
func sourceWaits(ctx context.Context, src mysqlctl.Source) (bool, error) {
	f, err := external.Connect(ctx, src)
	if err != nil {
		return false, err
	}
	defer f.Close()
	acks, _, err := f.RequiredAcks(ctx)
	return acks > 0, err
}

// mayBeReplica reports whether the data directory might belong to a replica, even if it has no user schemas. It
// returns true for an initialized directory that contains relay logs, or whose server ha is taking over.
func mayBeReplica(dir string, takenOver bool) bool {
	if !fsutil.MayExist(filepath.Join(dir, "auto.cnf")) && !fsutil.MayExist(filepath.Join(dir, "master.info")) { // MariaDB has only the second
		return false
	}
	relayLogs, _ := fs.Glob(os.DirFS(dir), "*relay*.[0-9]*")
	return takenOver || len(relayLogs) > 0
}
