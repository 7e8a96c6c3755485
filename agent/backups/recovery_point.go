package backups

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/binlogs"
	"ha/backup"
	"ha/backup/archive"
	"ha/backup/plan"
	"ha/config"
	"ha/internal/history"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	pointEvery = 2 * time.Second
	// pointValid is how long the finding that nothing would be lost is reported without being confirmed.
	pointValid = 5 * pointEvery
	// pointGrace is how much more than archive.interval the recovery point may be behind before that is a problem.
	pointGrace = 5 * time.Minute
	// The backups are listed every listEvery. While none can be rolled forward, they are listed every listSoon,
	// or less often if a listing takes more than 1/listShare of that time.
	listEvery   = 5 * time.Minute
	listSoon    = 10 * time.Second
	maxRanges   = 20 // in a report
	listShare   = 20
	listTimeout = 5 * time.Minute
)

// recoveryPoint tracks the newest moment that could be restored from one place if all hosts were lost.
type recoveryPoint struct {
	history history.History
	list    func(context.Context) *backup.Catalog
	logs    func(context.Context) (archive.Reach, error)
	primary func(context.Context) *raftfsm.Report
	log     *slog.Logger

	// Only update uses these fields.
	listed   plan.Contents
	base     archive.Reach // the end of this node's archive before the listing
	ranges   []raftfsm.TimeRange
	lastTest *raftfsm.RestoreTest
	listedAt time.Time
	took     time.Duration
	toEnd    bool
	// openEnded is true if the last range reached the recovery point, and was not cut short by a wrong clock.
	openEnded bool

	stale atomic.Bool // the store has changed since the listing
	// unreachable is true while the store cannot be written. Even an idle cluster then falls behind.
	unreachable atomic.Bool

	mu    sync.Mutex
	point raftfsm.RecoveryPoint
	began time.Time
	// level is the last time at which the primary was seen with only transactions that a restore now has.
	level   time.Time
	isLevel bool
	backlog backlog
	moved   time.Time // when the recovery point last changed
}

func newRecoveryPoint(cfg *config.Config, from backup.Locations, logs *binlogs.Archiver, log *slog.Logger) *recoveryPoint {
	return &recoveryPoint{history: from.Running.Current(), list: from.Read, logs: logs.Reach, primary: logs.Source, log: log, began: time.Now(),
		point: raftfsm.RecoveryPoint{Place: cfg.Backup.Place(), OffHost: cfg.Backup.S3 != "", Limit: cfg.Archive.Every() + pointGrace}}
}

// refresh makes the next update list the store.
func (p *recoveryPoint) refresh() { p.stale.Store(true) }

// stuck reports whether the recovery point cannot advance without a new backup.
func (p *recoveryPoint) stuck() bool {
	r := p.report()
	return r.NeedsBackup != "" || r.Time.IsZero()
}

func (p *recoveryPoint) run(ctx context.Context) {
	for wait.Idle(ctx, pointEvery) == nil {
		p.update(ctx)
	}
}

// relist reads the store, and reports whether it could. Otherwise, what was listed before is probably still there.
func (p *recoveryPoint) relist(ctx context.Context, logs archive.Reach) bool {
	began := time.Now()
	c := p.list(ctx)
	p.listedAt, p.took = time.Now(), time.Since(began)
	if c.Unread != nil && len(c.Backups) == 0 {
		p.log.Debug("cannot list the backups for the recovery point", "err", c.Unread)
		return false
	}
	p.listed = c.Contents
	p.base = logs
	p.ranges = nil
	p.lastTest = nil
	for _, h := range plan.Histories(&p.listed, p.history.ID) {
		for _, r := range h.Ranges[max(0, len(h.Ranges)-maxRanges):] {
			if h.Chosen {
				p.ranges = append(p.ranges, raftfsm.TimeRange{From: r.From.UTC(), To: r.To.UTC()})
			}
		}
	}
	end, _ := plan.RecoveryPoint(&p.listed, p.history.ID)
	p.openEnded = len(p.ranges) > 0 && !p.ranges[len(p.ranges)-1].To.Before(end)
	if b := backup.LastTested(backup.Own(c.Stored, p.history.Cluster)); b != nil {
		p.lastTest = &raftfsm.RestoreTest{Backup: b.Name, At: b.LastTest.At.UTC(), ChecksumsOnly: b.LastTest.ChecksumsOnly}
	}
	return true
}

// contents returns the last listing, with what this node has stored since.
func (p *recoveryPoint) contents(logs archive.Reach) *plan.Contents {
	c := p.listed
	c.Now = time.Now()
	if logs.ID != "" && logs.ID == p.base.ID {
		since := archive.Log{Before: p.base.End.Union(logs.Begin), After: logs.End, Last: logs.Last}
		c.Archives = append(slices.Clip(c.Archives),
			archive.Index{Where: p.point.Place, Line: history.Line{p.history}, Logs: []archive.Log{since}, Complete: logs.Complete, Unlogged: logs.Unlogged})
	}
	return &c
}

func (p *recoveryPoint) update(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	logs, err := p.logs(ctx)
	if err != nil {
		logs = archive.Reach{}
	}
	age := time.Since(p.listedAt)
	// The newest range grows between listings, but only once it exists.
	growing := p.toEnd && len(p.ranges) > 0 && !p.ranges[len(p.ranges)-1].To.Before(p.backupAt())
	due := age >= listEvery || age >= listShare*p.took && (logs.ID != p.base.ID || !growing && age >= listSoon)
	justListed := (p.stale.Swap(false) || due) && p.relist(ctx, logs)
	at, why := plan.RecoveryPoint(p.contents(logs), p.history.ID)
	p.toEnd = why == "" && !at.IsZero()
	asked, level := time.Now(), false
	var r *raftfsm.Report
	if p.toEnd && !p.unreachable.Load() && logs.ID != "" && logs.ID == p.base.ID {
		r = p.primary(ctx)
		level = r != nil && logs.End.Equal(r.Executed)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if r != nil {
		p.backlog.add(asked, r.Executed)
	}
	if stored := p.backlog.remove(logs.End); r != nil && !stored.IsZero() {
		p.level = stored
	}
	if !at.Equal(p.point.Time) {
		p.moved = asked
	}
	p.point.Logs = logs.End
	p.point.Time, p.isLevel = at.UTC(), level
	if level {
		p.level = asked
	} else if !p.toEnd {
		p.level = time.Time{}
	}
	if why == "" || justListed { // an older list may lack the backup that the logs follow
		p.point.NeedsBackup = why
	}
	p.point.Ranges, p.point.LastTest = slices.Clone(p.ranges), p.lastTest
	if growing && p.toEnd && !justListed && p.openEnded && at.After(p.ranges[len(p.ranges)-1].To) {
		p.point.Ranges[len(p.ranges)-1].To = at.UTC()
	}
}

// backupAt returns when the cluster's newest listed backup was copied.
func (p *recoveryPoint) backupAt() (at time.Time) {
	for _, b := range p.listed.Backups {
		if b.Cluster == p.history.Cluster && b.Copied.After(at) && !plan.Future(b.Copied, time.Now()) {
			at = b.Copied
		}
	}
	return at
}

// report does no I/O. If the updates hang, the recovery point falls behind.
func (p *recoveryPoint) report() *raftfsm.RecoveryPoint {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := p.point
	if !p.isLevel || time.Since(p.level) >= pointValid {
		out.Behind = max(p.behind().Round(time.Second), time.Second)
	}
	return &out
}

// behind returns the age of the recovery point. Its date is from another clock, so the result is kept within what
// this process has timed itself.
func (p *recoveryPoint) behind() time.Duration {
	if p.point.Time.IsZero() {
		return time.Since(p.began)
	}
	age := max(time.Since(p.point.Time), time.Since(p.moved), p.backlog.age())
	return min(age, time.Since(p.level))
}
