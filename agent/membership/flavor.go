// This file finds out whether the installed mysqld is MySQL or MariaDB, and keeps it from starting in a cluster of the
// other flavor.

package membership

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/component"
	"ha/agent/node/observer"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	// installationInterval is the interval between checks that the mysqld binary has not been replaced.
	installationInterval = 10 * time.Second
	// probeTimeout limits mysqld --version. It is generous, because a new cluster's flavor depends on the answer.
	probeTimeout = time.Minute
)

// Installation compares the flavor of the installed mysqld binary with the cluster's.
type Installation struct {
	Env *component.Env
	// Version returns the version of a mysqld binary. It is nil for a simulated server.
	Version func(ctx context.Context, mysqld string) (string, error)

	mu     sync.Mutex  // held while the binary is inspected
	binary os.FileInfo // the file whose flavor is known
	known  atomic.Pointer[raftfsm.Flavor]
}

// flavor returns the binary's flavor, and runs the binary only if it has changed. It returns nil on a witness, and
// if the binary does not run or is not supported, which the start of mysqld reports.
func (in *Installation) flavor(ctx context.Context) *raftfsm.Flavor {
	if in.Env.Config.Witness || in.Version == nil {
		return nil
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	path := in.Env.Config.MySQL.Mysqld
	binary, err := os.Stat(path)
	if err == nil && in.binary != nil && os.SameFile(binary, in.binary) && binary.ModTime().Equal(in.binary.ModTime()) {
		return in.known.Load()
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var found *raftfsm.Flavor
	in.binary = nil
	if version, err := in.Version(ctx, path); err == nil {
		if f, err := observer.FlavorOf(version); err == nil {
			found, in.binary = &f, binary
		}
	}
	in.known.Store(found)
	return found
}

// Check returns an error if the installed mysqld is of another flavor than the cluster. Such a server must not be
// started, because it could damage the data.
func (in *Installation) Check(ctx context.Context) error {
	in.flavor(ctx)
	if refusal := in.refusal(); refusal.Code != "" {
		return coded.Refused(refusal.Code, "%s", refusal.Text)
	}
	return nil
}

// refusal is like Check, but relies on the last inspection and does not block.
func (in *Installation) refusal() raftfsm.Refusal {
	f := in.known.Load()
	if f == nil {
		return raftfsm.Refusal{}
	}
	s := in.Env.Cluster.CachedState()
	return s.CheckServer(in.Env.Config.Name, *f)
}

// watch notices a binary that is replaced while mysqld runs.
func (in *Installation) watch(ctx context.Context) {
	for in.flavor(ctx); wait.Idle(ctx, installationInterval) == nil; {
		in.flavor(ctx)
	}
}
