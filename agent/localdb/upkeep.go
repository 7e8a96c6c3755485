// This file periodically applies binary log compression and a follower's delay, maintains ha's files in the data
// directory, and drops accounts that an earlier release left open.

package localdb

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"ha/agent/component"
	"ha/api/local"
	"ha/backup"
	"ha/config/host"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

// NewUpkeep returns the component that maintains mysqld's marker files, replication delay and binary log
// compression. It returns nil for a witness. admin is nil for a simulated server.
func NewUpkeep(env *component.Env, admin *mysqlctl.Server) component.Component {
	if env.Config.Witness {
		return nil
	}
	return &upkeep{Env: env, admin: admin}
}

type upkeep struct {
	*component.Env
	component.Defaults
	admin *mysqlctl.Server
}

func (svc *upkeep) Run(ctx context.Context) error {
	component.RunBounded(ctx, svc.maintainFiles, svc.maintainDelay, svc.dropOpenAccounts)
	return nil
}

func (svc *upkeep) RunWithMysqld(ctx context.Context) error {
	if svc.admin == nil {
		return nil
	}
	return svc.compress(ctx)
}

const (
	compressInterval = time.Second
	compressTimeout  = 2 * time.Second
)

// compress turns binary log compression on or off as the cluster's policy requires, unless the operator has set it.
func (svc *upkeep) compress(ctx context.Context) error {
	type setting struct {
		pid int
		on  bool
	}
	var last setting
	for wait.Idle(ctx, compressInterval) == nil {
		s := svc.Cluster.CachedState()
		now := setting{svc.Node().Mysqld.Process.PID(), s.Policy.CompressLog}
		if now.pid == 0 || now == last || svc.InMaintenance() || !svc.MysqldRuns() {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, compressTimeout)
		err := svc.admin.Monitor.CompressLog(limited, now.on)
		cancel()
		if err != nil {
			svc.Log.Debug("cannot set binary log compression yet", "err", err)
			continue
		}
		last = now
	}
	return ctx.Err()
}

// delayInterval is the interval between checks of a follower's delay.
const delayInterval = 10 * time.Second

// maintainDelay periodically sets a follower's replication delay to the value in the agent's configuration.
func (svc *upkeep) maintainDelay(ctx context.Context) {
	for svc.Config.Delay != 0 && svc.admin != nil && wait.Idle(ctx, delayInterval) == nil {
		if svc.InMaintenance() || !svc.Node().Mysqld.Process.Alive() {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, local.AskTimeout)
		if err := svc.admin.Replica.KeepDelay(limited); err != nil {
			svc.Log.Debug("cannot set the replication delay", "err", err)
		}
		cancel()
	}
}

// accountsInterval is the interval between attempts to drop the accounts without a password.
const accountsInterval = time.Minute

// dropOpenAccounts drops the accounts without a password that former members have left, once this node is the primary.
// The coordinator repairs those of present members.
func (svc *upkeep) dropOpenAccounts(ctx context.Context) {
	for svc.admin != nil && wait.Idle(ctx, accountsInterval) == nil {
		s := svc.Cluster.CachedState()
		if s.Primary != svc.ID || s.Phase != raftfsm.PhaseSettled || s.Request != nil {
			continue
		}
		var keep []string
		for _, m := range s.LogMembers() {
			keep = append(keep, m.ReplicationUser())
		}
		limited, cancel := context.WithTimeout(ctx, local.AskTimeout)
		err := svc.admin.Accounts.DropWithoutPassword(limited, keep)
		cancel()
		if err == nil {
			return
		}
		svc.Log.Debug("cannot check the replication accounts of former members", "err", err)
	}
}

// markInterval is the interval between checks of the cluster ID file and of the persisted super_read_only.
const markInterval = 2 * time.Second

func (svc *upkeep) maintainFiles(ctx context.Context) {
	failing := false
	for wait.Idle(ctx, markInterval) == nil {
		svc.writeClusterFile()
		err := svc.persistReadOnly()
		if err != nil && !failing {
			svc.Log.Warn("super_read_only is not persisted: mysqld would be writable if it were started without the agent", "err", err)
		}
		failing = err != nil
	}
}

// writeClusterFile writes the cluster ID to mysqld's data directory once that is initialized, and again after a
// rebuild has replaced it.
func (svc *upkeep) writeClusterFile() {
	dir := svc.Config.MySQL.DataDir
	path := filepath.Join(dir, host.ClusterFile)
	if !svc.MysqldRuns() {
		return
	}
	if id, _, err := statefile.Cluster.In(dir).Read(); err != nil || id != svc.Cluster.ClusterID() {
		if err := statefile.Cluster.In(dir).Write([]byte(svc.Cluster.ClusterID() + "\n")); err != nil {
			svc.Log.Warn("cannot write the cluster ID to MySQL's data directory", "path", path, "err", err)
			return
		}
	}
	_ = os.Remove(filepath.Join(dir, backup.RestoredFile)) // the data belong to this cluster now, and must not bootstrap another
	_ = os.Remove(filepath.Join(dir, backup.OriginFile))
}

// persistReadOnly makes sure that super_read_only is persisted for a running server. The setting is missing
// after RESET PERSIST, and on servers that an earlier release of ha set up.
func (svc *upkeep) persistReadOnly() error {
	if !svc.MysqldRuns() || svc.InMaintenance() || svc.Cluster.Removed() {
		return nil
	}
	return datadir.PersistReadOnly(svc.Config.MySQL.DataDir)
}
