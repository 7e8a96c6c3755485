// Package privileged reports the applications that write to the primary with an account that ignores read_only, which
// is possible on MariaDB. Start at [New]. A switchover stops such accounts in mysqlctl/source_privileged.go.
package privileged

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ha/agent/component"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	checkEvery = 5 * time.Second
	// reportFor is how long a user is reported after its last write.
	reportFor = 10 * time.Minute
	maxNamed  = 5
)

type service struct {
	*component.Env
	monitor *mysqlctl.Monitor
	found   atomic.Pointer[[]string]
}

// New returns the component, or nil for a node without a real server.
func New(env *component.Env, admin *mysqlctl.Server) component.Component {
	if admin == nil {
		return nil
	}
	return &service{Env: env, monitor: admin.Monitor}
}

func (svc *service) Run(ctx context.Context) error {
	var checked gtid.Set
	for seen := (writers{}); wait.Idle(ctx, checkEvery) == nil; {
		if r := svc.LastReport(); svc.atRisk() && !r.Executed.Equal(checked) {
			if changed, err := svc.monitor.PrivilegedWrites(ctx); err != nil {
				svc.Log.Debug("cannot list the writers that ignore read_only", "err", err)
			} else {
				seen.update(changed, time.Now())
				checked = r.Executed
			}
		}
		svc.found.Store(new(seen.active(time.Now())))
	}
	return nil
}

// atRisk reports whether this node is the primary, and another could take its place.
func (svc *service) atRisk() bool {
	s := svc.Cluster.CachedState()
	return s.Primary == svc.ID && len(s.DataMembers()) > 1
}

func (svc *service) Problems() []raftfsm.Problem {
	found := svc.found.Load()
	if found == nil || len(*found) == 0 || !svc.atRisk() {
		return nil
	}
	names := strings.Join((*found)[:min(len(*found), maxNamed)], ", ")
	if len(*found) > maxNamed {
		names += " and others"
	}
	return []raftfsm.Problem{{Code: coded.CodeIgnoresReadOnly, Text: "clients that ignore read_only write over TCP (" + names +
		"): if one connects to a replica or a former primary, its writes succeed there but never reach the primary, and that server is rebuilt"}}
}

// writers holds the last change of each user's row count.
type writers map[string]write

type write struct {
	rows int64
	at   time.Time
}

// update forgets the users that are missing from changed, because they have lost the privilege.
func (w writers) update(changed map[string]int64, now time.Time) {
	maps.DeleteFunc(w, func(name string, _ write) bool { return changed[name] == 0 })
	for name, rows := range changed {
		if w[name].rows != rows {
			w[name] = write{rows, now}
		}
	}
}

func (w writers) active(now time.Time) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w)), func(name string) bool { return now.Sub(w[name].at) >= reportFor })
}
