// Package killedcommits reports commits that MariaDB confirmed without an acknowledgement, because KILL QUERY ended
// their wait, and that a failover may then have lost. Start at [New].
//
// A coordinator that learns of such a commit in time prevents the loss (raftfsm/ackset_waitcount.go). This package is for
// a primary that was cut off, and can tell the cluster only after it was replaced.
package killedcommits

import (
	"context"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"ha/agent/component"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const checkEvery = time.Second

// record is what the agent remembers across restarts. An operator deletes its file to clear the problem.
type record struct {
	// Doubted is the server's position just after the last unacknowledged commit of Epoch.
	Epoch   uint64   `json:"epoch,omitempty"`
	Doubted gtid.Set `json:"doubted"`
	// Lost is the part of such positions that a later primary lacked.
	Lost gtid.Set `json:"lost"`
	// Damaged means that an earlier record could not be read.
	Damaged bool `json:"damaged,omitempty"`
}

type service struct {
	*component.Env
	path string
	// survivors returns, once, the unacknowledged transactions that crash recovery found committed.
	survivors func() gtid.Set

	counted atomic.Uint64          // the last report's count of unacknowledged commits
	seen    atomic.Pointer[record] // from a report, and not yet saved
	lost    atomic.Pointer[gtid.Set]
	damaged atomic.Bool
	wake    chan struct{}

	record record
	dirty  bool
}

// New returns the component, or nil for a node without a real server.
func New(env *component.Env, admin *mysqlctl.Server) component.Component {
	if admin == nil {
		return nil
	}
	return load(env, admin.Files.TakeKilledCommits)
}

func load(env *component.Env, survivors func() gtid.Set) *service {
	svc := &service{Env: env, path: filepath.Join(env.Config.DataDir, statefile.DoubtedCommits.Name), survivors: survivors, wake: make(chan struct{}, 1)}
	var err error
	svc.record, _, err = statefile.ReadJSON[record](statefile.DoubtedCommits.At(svc.path))
	if err != nil {
		svc.Log.Warn("cannot read the record of commits that were not acknowledged", "err", err)
		svc.record.Damaged = true
	}
	return svc
}

// FillReport adds nothing. It reads the previous report, so that none is missed before mysqld is killed.
func (svc *service) FillReport(*raftfsm.Report) { svc.observe(svc.LastReport()) }

func (svc *service) observe(r raftfsm.Report) {
	if svc.counted.Swap(r.NoTx) != r.NoTx && r.Unacked > 0 && r.Flavor.KillReleases {
		svc.seen.Store(&record{Epoch: r.Token.Epoch, Doubted: r.Executed})
		wait.Signal(svc.wake)
	}
}

func (svc *service) Run(ctx context.Context) error {
	component.RunBounded(ctx, func(ctx context.Context) {
		for ctx.Err() == nil {
			svc.step()
			select {
			case <-svc.wake:
			case <-time.After(wait.About(checkEvery)):
			case <-ctx.Done():
			}
		}
	})
	return nil
}

func (svc *service) step() {
	rec := &svc.record
	reported := rec.Damaged || !rec.Lost.IsEmpty()
	if reported && !svc.dirty && !fsutil.MayExist(svc.path) {
		rec.Damaged = false
		rec.Lost, svc.dirty = gtid.Set{}, rec.Epoch != 0
	}
	if seen := svc.seen.Swap(nil); seen != nil {
		rec.Epoch = seen.Epoch
		rec.Doubted = seen.Doubted
		svc.dirty = true
	}
	lost := svc.survivors()
	if rec.Epoch != 0 {
		if s := svc.Cluster.CachedState(); s.Epoch > rec.Epoch && s.Phase == raftfsm.PhaseSettled {
			lost = lost.Union(rec.Doubted.Beyond(s.Floor))
			rec.Epoch = 0
			rec.Doubted = gtid.Set{}
			svc.dirty = true
		}
	}
	if !rec.Lost.Contains(lost) {
		rec.Lost, svc.dirty = rec.Lost.Union(lost), true
		svc.Log.Warn("confirmed commits may be lost", "what", describe(lost))
		svc.Cluster.Record(describe(lost) + " (" + coded.CodeKilledCommit + ")")
	}
	svc.damaged.Store(rec.Damaged)
	svc.lost.Store(new(rec.Lost))
	if svc.dirty {
		svc.dirty = svc.save() != nil // a full disk has its own problem
	}
}

func (svc *service) save() error {
	return statefile.DoubtedCommits.At(svc.path).WriteJSON(svc.record)
}

func describe(lost gtid.Set) string {
	return fmt.Sprintf("a failover may have lost confirmed commits: "+
		"KILL QUERY or KILL ended their wait for an acknowledgement on this former primary, and its successor lacks %s", lost)
}

func (svc *service) Problems() []raftfsm.Problem {
	lost := svc.lost.Load()
	var text string
	switch {
	case lost != nil && !lost.IsEmpty():
		text = describe(*lost)
	case svc.damaged.Load():
		text = "a failover may have lost confirmed commits, whose record is damaged: look for them in `ha events`"
	default:
		return nil
	}
	return []raftfsm.Problem{{Code: coded.CodeKilledCommit, Text: text + "; when you have checked them: rm " + svc.path}}
}
