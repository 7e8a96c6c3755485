package localdb

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/agent/component"
	"ha/agent/node"
	"ha/api/local"
	"ha/backup"
	"ha/config/host"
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
	component.RunBounded(ctx, svc.keepMarks, svc.keepDelay)
	return nil
}

func (svc *upkeep) ConfigureNode(c *node.Config) {
	if svc.admin != nil {
		c.Background = append(c.Background, svc.compress) // starts once the node has adopted mysqld
	}
}

const (
	compressLook  = time.Second
	compressBound = 2 * time.Second
)

// compress applies the policy on binary log compression, unless something else sets it.
func (svc *upkeep) compress(ctx context.Context) error {
	type told struct {
		pid int
		on  bool
	}
	var last told
	for wait.Idle(ctx, compressLook) == nil {
		s := svc.Cluster.State()
		now := told{svc.Node().Mysqld.PID(), s.Policy.CompressLog}
		if now.pid == 0 || now == last || svc.HandsOff() || !svc.MysqldRuns() {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, compressBound)
		err := svc.admin.CompressLog(limited, now.on)
		cancel()
		if err != nil {
			svc.Log.Debug("binary log not compressed yet", "err", err)
			continue
		}
		last = now
	}
	return ctx.Err()
}

// delayInterval is the interval between checks of a follower's delay.
const delayInterval = 10 * time.Second

// keepDelay applies a follower's configured delay, which may have changed.
func (svc *upkeep) keepDelay(ctx context.Context) {
	for svc.Config.Delay != 0 && svc.admin != nil && wait.Idle(ctx, delayInterval) == nil {
		if svc.HandsOff() || !svc.Node().Mysqld.Alive() {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, local.AskTimeout)
		if err := svc.admin.KeepDelay(limited); err != nil {
			svc.Log.Debug("delay not set", "err", err)
		}
		cancel()
	}
}

// markInterval is the interval between checks of the marker file.
const markInterval = 2 * time.Second

func (svc *upkeep) keepMarks(ctx context.Context) {
	failing := false
	for wait.Idle(ctx, markInterval) == nil {
		svc.keepMark()
		err := svc.keepReadOnlyPersisted()
		if err != nil && !failing {
			svc.Log.Warn("super_read_only is not persisted: mysqld would be writable if it were started without the agent", "err", err)
		}
		failing = err != nil
	}
}

// keepMark writes the cluster ID to mysqld's data directory once that is initialized, and again after a
// rebuild has replaced it.
func (svc *upkeep) keepMark() {
	dir := svc.Config.MySQL.DataDir
	path := filepath.Join(dir, host.ClusterFile)
	if b, err := os.ReadFile(path); err == nil && strings.TrimSpace(string(b)) == svc.Cluster.ClusterID() {
		return
	}
	if n := svc.Node(); n == nil || n.Report().Mysqld != raftfsm.MysqldRunning {
		return
	}
	if err := os.WriteFile(path, []byte(svc.Cluster.ClusterID()+"\n"), 0o644); err != nil { //nolint:gosec // no secret; people may read it
		svc.Log.Warn("cluster not named in the data dir", "path", path, "err", err)
		return
	}
	_ = os.Remove(filepath.Join(dir, backup.RestoredFile)) // they are this cluster's now, and found no other
}

// keepReadOnlyPersisted restores the persisted super_read_only of a running server: RESET PERSIST removes
// it, and an earlier release did not write it.
func (svc *upkeep) keepReadOnlyPersisted() error {
	if n := svc.Node(); n == nil || n.Report().Mysqld != raftfsm.MysqldRunning || svc.HandsOff() || svc.Cluster.Removed() {
		return nil
	}
	return datadir.PersistReadOnly(svc.Config.MySQL.DataDir)
}
