package binlogs

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"ha/backup"
	"ha/backup/archive"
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
	listShare   = 20
	listTimeout = 5 * time.Minute
)

// recoveryPoint tracks the newest moment that could be restored from one place if all hosts were lost.
type recoveryPoint struct {
	backups func(context.Context) ([]backup.Stored, error) // the cluster's complete backups
	logs    func(context.Context) (archive.Reach, error)
	primary func(context.Context) *raftfsm.Report
	log     *slog.Logger

	// Only update uses these fields.
	listed   []backup.Stored
	listedAt time.Time
	took     time.Duration
	toEnd    bool

	mu    sync.Mutex
	point raftfsm.RecoveryPoint
	began time.Time
	// level is the last time at which a restore would have had all of the primary's transactions.
	level   time.Time
	isLevel bool
}

func (p *recoveryPoint) run(ctx context.Context) {
	for wait.Idle(ctx, pointEvery) == nil {
		if err := p.update(ctx); err != nil {
			p.log.Debug("cannot determine the recovery point", "err", err)
		}
	}
}

func (p *recoveryPoint) update(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	justListed := false
	if age := time.Since(p.listedAt); age >= listEvery || !p.toEnd && age >= max(listSoon, listShare*p.took) {
		began := time.Now()
		all, err := p.backups(ctx)
		p.listedAt, p.took = time.Now(), time.Since(began)
		if p.toEnd = false; err != nil { // the backups that were listed before are probably still there
			p.log.Debug("cannot list the backups for the recovery point", "err", err)
		} else {
			p.listed, justListed = nil, true
			for _, b := range all {
				b.Files = nil // not needed, and large
				p.listed = append(p.listed, b)
			}
		}
	}
	logs, err := p.logs(ctx)
	if err != nil {
		return err
	}
	var at time.Time
	at, p.toEnd = backup.RecoveryPoint(p.listed, logs)
	asked, level := time.Now(), false
	if p.toEnd {
		r := p.primary(ctx)
		level = r != nil && logs.End.Equal(r.Executed)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.point.Time, p.isLevel = at.UTC(), level; level {
		p.level = asked
	} else if !p.toEnd {
		p.level = time.Time{}
	}
	if p.toEnd || len(p.listed) == 0 {
		p.point.NeedsBackup = ""
	} else if justListed { // an older list may lack the backup that the logs follow
		p.point.NeedsBackup = whyNotToEnd(p.listed, logs)
	}
	return nil
}

// whyNotToEnd says why none of the backups can be rolled forward to the end of the logs.
func whyNotToEnd(backups []backup.Stored, logs archive.Reach) string {
	spans := logs.Unlogged
	logs.Unlogged = nil
	if _, followed := backup.RecoveryPoint(backups, logs); !followed {
		return "the archive begins after the last backup"
	}
	return backup.DescribeLoad(spans[len(spans)-1])
}

// report does no I/O. If the updates hang, the recovery point falls behind.
func (p *recoveryPoint) report() *raftfsm.RecoveryPoint {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := p.point
	since := out.Time
	switch {
	case p.isLevel && time.Since(p.level) < pointValid:
		return &out
	case since.IsZero():
		since = p.began
	case p.level.After(since):
		since = p.level
	}
	out.Behind = max(time.Since(since).Round(time.Second), time.Second)
	return &out
}
