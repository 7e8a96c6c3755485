// Package purge removes binary logs that are no longer needed from the local server. mysqld
// expires logs by age alone, even if a replica or the archive still lacks their transactions.
//
// decide.go chooses the files, and purge.go runs the loop. The expiry of archived logs is in internal/schedule.
package purge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"ha/internal/schedule"
	"ha/internal/size"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

const (
	// Every is the default interval between checks for binary logs to purge.
	Every   = 10 * time.Second
	timeout = 5 * time.Second // time limit for one check and purge
)

// Server is the local mysqld.
type Server interface {
	TakePurging(ctx context.Context) (after time.Duration, err error)
	List() ([]mysqlctl.Binlog, error)
	BinlogSpace() (size, free int64, err error)
	BinlogBefore(ctx context.Context, name string) (gtid.Set, error)
	PurgeTo(ctx context.Context, name string) error
}

// Config configures a Purger.
type Config struct {
	Server      Server
	Clock       schedule.Clock // the default is this host's clock
	Holders     func() []Holder
	RecordEvent func(text string) // adds a cluster event when logs are purged that may still be needed
	// HandsOff, if set, reports whether the node is under maintenance, in which case nothing is purged.
	HandsOff func() bool
	Every    time.Duration // interval between checks; 0 means the constant Every
	Log      *slog.Logger
}

// Purger purges the binary logs of one server. Make it with New and run it once.
type Purger struct {
	cfg Config

	mu      sync.Mutex
	problem string
}

// New returns a Purger that has not started.
func New(cfg Config) *Purger {
	cfg.Every = cmp.Or(cfg.Every, Every)
	if cfg.Clock == nil {
		cfg.Clock = func(context.Context, time.Duration) time.Time { return time.Now() }
	}
	return &Purger{cfg: cfg}
}

// Problem returns why expired logs are kept, or "" if none are. It is safe for concurrent use.
func (p *Purger) Problem() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.problem
}

// Run periodically purges binary logs until ctx ends.
func (p *Purger) Run(ctx context.Context) {
	tick := time.NewTicker(p.cfg.Every)
	defer tick.Stop()
	last := ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if p.cfg.HandsOff != nil && p.cfg.HandsOff() {
			continue
		}
		text := ""
		if err := p.round(ctx); err != nil {
			text = err.Error()
		}
		if text != "" && text != last { // a stopped server is reported elsewhere
			p.cfg.Log.Debug("binary logs not purged", "err", text)
		}
		last = text
	}
}

// round checks the logs once and purges those that are not needed.
func (p *Purger) round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	keep, err := p.cfg.Server.TakePurging(ctx)
	if err != nil {
		return err
	}
	files, err := p.cfg.Server.List()
	if err != nil {
		p.setProblem("", err)
		return err
	}
	f := facts{now: p.cfg.Clock(ctx, keep+grace), retention: keep, holders: p.cfg.Holders()}
	f.size, f.free, err = p.cfg.Server.BinlogSpace()
	if err != nil {
		return err
	}
	v, err := decide(files, func(i int) (gtid.Set, error) {
		before, err := p.cfg.Server.BinlogBefore(ctx, files[i].Name)
		if err != nil {
			return before, err
		}
		all, err := p.cfg.Server.BinlogBefore(ctx, files[i+1].Name)
		return all.Minus(before), err
	}, f)
	p.setProblem(v.held, err)
	if v.n > 0 {
		err = errors.Join(err, p.purge(ctx, files[:v.n+1], v, f))
	}
	return err
}

func (p *Purger) setProblem(held string, err error) {
	if err != nil && held == "" {
		held = err.Error()
	}
	if held != "" {
		held = "expired binary logs are not purged: " + held
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.problem = held
}

// purge removes the given binary logs, except the last one in the list.
func (p *Purger) purge(ctx context.Context, files []mysqlctl.Binlog, v verdict, f facts) error {
	to := files[len(files)-1].Name
	if err := p.cfg.Server.PurgeTo(ctx, to); err != nil {
		return fmt.Errorf("purge binary logs before %s: %w", to, err)
	}
	left, err := p.cfg.Server.List()
	if err != nil || len(left) == 0 || left[0].Name == files[0].Name { // nothing was purged if a replica is still reading the oldest log
		return err
	}
	text := fmt.Sprintf("binary logs from %s up to but not including %s purged", files[0].Name, left[0].Name)
	if v.early {
		text += fmt.Sprintf(" early: only %s were free on their disk", size.Text(int64(f.free)))
	}
	if len(v.lack) > 0 {
		text += "; some of their transactions are missing on " + strings.Join(v.lack, ", ")
	}
	p.cfg.Log.Info("purged", "what", text)
	if v.early || len(v.lack) > 0 {
		p.cfg.RecordEvent(text)
	}
	return nil
}
