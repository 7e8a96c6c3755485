// Package scheduler takes scheduled backups, deletes expired backups and binary logs, and runs periodic restore tests.
// It also takes a backup outside the schedule when the existing ones no longer suffice (extra_backups.go), and uploads
// backups to S3. Start at scheduler.go; service.go runs it in an agent.
//
// internal/schedule computes the times and the retention, and package backup takes each backup.
package scheduler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"ha/backup"
	"ha/backup/plan"
	"ha/backup/s3"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/internal/history"
	"ha/internal/schedule"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/xtra"
)

const (
	pollInterval = 10 * time.Second
	firstPause   = 30 * time.Second // pause before the first retry of a failed job
	maxPause     = 30 * time.Minute
	// startGrace is how long after startup the scheduler waits before it reports that no node can be backed up.
	startGrace = 2 * time.Minute
	// restoreTestPause is the pause after a failed restore test. It is long because each test copies all data.
	restoreTestPause = 6 * time.Hour
)

// Config configures the scheduler.
type Config struct {
	Plan   schedule.Plan
	Keep   time.Duration // retention; 0 deletes nothing
	Verify time.Duration // interval between restore tests; 0 disables them
	// Clock gives the time by which anything is deleted for its age. The default is this host's clock.
	Clock schedule.Clock
	// Dir is the backup directory. If it is "", backups go to Store only.
	Dir string
	// Store, if set, receives copies of the backups and binary logs.
	Store *s3.Store
	// Archive is the directory of the binary log archive, or "".
	Archive string
	// Safe is what a disaster would leave: the bucket, or else the directories. It has the line of the current history.
	Safe backup.Locations
	// Archiving is set if logs are archived. It returns the directory and the ID of that archive, once they are known.
	Archiving func() (dir, id string)
	// Stuck, if set, reports whether the recovery point seems to need a backup. Changed, if set, is told of changes to the stores.
	Stuck   func() bool
	Changed func()
	// Ready, if set, fails while the store must not be used.
	Ready func() error
	// Last returns the start time of this node's last backup, or zero. Took saves that time in the cluster state.
	Last func() time.Time
	Took func(ctx context.Context, began time.Time)
	// Unlogged returns when data was last written without the binary log, or a time long ago if that never happened.
	Unlogged func() time.Time
	// Repaired returns when a replica whose rows differed was last repaired, or a time long ago if that never happened.
	Repaired func() time.Time
	// Upgraded returns until when an older release may have archived logs, or a time long ago if none has.
	Upgraded func() time.Time
	// TableVariables, if set, returns the running values of the variables that shape tables, or nil if they are unknown.
	TableVariables func(context.Context) map[string]string
	// WithLock calls run while holding the cluster-wide backup lock.
	WithLock func(ctx context.Context, run func(context.Context) error) error
	// Donor returns an error if no node can be backed up now.
	Donor func(ctx context.Context) error
	// Take writes a new backup to Dir or, if Dir is empty, to Store.
	Take func(ctx context.Context) (xtra.Manifest, error)
	// Try tests that the backup b can be restored. If the host cannot restore it, Try compares its checksums.
	Try func(ctx context.Context, b backup.Stored) error
	// ChecksumsOnly, if set, reports whether Try would only compare the checksums of b.
	ChecksumsOnly func(b backup.Stored) bool
	// Recipients are the keys that new backups are encrypted to. If there are any, no unencrypted backup is uploaded.
	Recipients crypt.Recipients
	// Throttle limits uploads to Store, in bytes per second. 0 means no limit.
	Throttle int64
	Log      *slog.Logger
}

func (c *Config) history() history.History { return c.Safe.Running.Current() }

// in returns the given stores and the archive directory.
func (c *Config) in(stores ...backup.Store) backup.Locations {
	l := c.Safe
	l.Stores, l.ArchiveDir = stores, c.Archive
	return l
}

func (c *Config) changed() {
	if c.Changed != nil {
		c.Changed()
	}
}

// Scheduler schedules the backups of one node. Create it with New and call Run once.
type Scheduler struct {
	cfg      Config
	location backup.Store
	began    time.Time // when New was called

	take, prunes, try, copy task

	// Only Run uses these fields.
	copied   bool      // true if all backups have been uploaded to the object store
	nextTest time.Time // when the next restore test is due
	needs    needs

	mu          sync.Mutex
	locationErr string // why the backup location is unavailable
	lastKnown   bool   // true once the time of the last backup has been loaded
	last        time.Time
	waiting     bool            // waiting for the backup lock
	reasons     []string        // why a backup is needed outside the schedule
	others      raftfsm.Problem // which other clusters use the store
	noDonor     string          // why no node can be backed up although a backup is due
}

// New returns a scheduler without accessing the disk or the store.
func New(cfg Config) *Scheduler {
	if cfg.Clock == nil {
		cfg.Clock = func(context.Context, time.Duration) time.Time { return time.Now() }
	}
	s := &Scheduler{cfg: cfg, location: cfg.Store, began: time.Now()}
	if cfg.Dir != "" {
		s.location = backup.Dir(cfg.Dir)
	}
	return s
}

// Run runs the schedule until ctx is done.
func (s *Scheduler) Run(ctx context.Context) {
	for ctx.Err() == nil {
		s.round(ctx)
		_ = wait.For(ctx, s.pause())
	}
}

// pause returns how long Run sleeps before it checks the schedule again.
func (s *Scheduler) pause() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if left := time.Until(s.cfg.Plan.Next(s.last)); s.lastKnown && left > 0 && left < pollInterval {
		return left
	}
	return pollInterval
}

func (s *Scheduler) round(ctx context.Context) {
	if !s.checkLocation(ctx) {
		return
	}
	s.takeIfDue(ctx)
	if s.prunes.text() != "" && s.prunes.ready() {
		s.clean(ctx)
	}
	if s.cfg.Store != nil && !s.copied && s.copy.ready() {
		err := s.copyAll(ctx)
		s.copied = err == nil
		s.cfg.changed()
		s.copy.done(ctx, err, s.cfg.Log, "backups not copied to the object store")
	}
	if s.cfg.Verify > 0 && !time.Now().Before(s.nextTest) && s.try.ready() {
		s.try.done(ctx, s.testRestore(ctx), s.cfg.Log, "backup not verified")
	}
}

// takeIfDue takes a backup if one is scheduled, or needed outside the schedule.
func (s *Scheduler) takeIfDue(ctx context.Context) {
	reasons := s.findNeeds(ctx)
	if !s.hasDonor(ctx, (s.due() || s.needs.urgent(reasons)) && s.take.ready()) {
		return
	}
	err := s.takeOne(ctx)
	if coded.ExitCode(err) == coded.ExitBusy { // an operator's backup is running; a backup that stays late is reported as such
		return
	}
	s.take.done(ctx, err, s.cfg.Log, "backup failed")
	if err == nil {
		s.needs.taken(reasons)
		s.cfg.changed()
		s.findNeeds(ctx)
	}
}

func (s *Scheduler) findNeeds(ctx context.Context) []string {
	reasons := s.needs.find(ctx, &s.cfg, s.location)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reasons, s.others = reasons, s.needs.others
	return reasons
}

// hasDonor reports whether a backup is wanted and some node can be backed up. If no node can, it saves the reason
// for Problems. The check is cheap, so Run repeats it without backoff.
func (s *Scheduler) hasDonor(ctx context.Context, wanted bool) bool {
	var err error
	if wanted {
		err = s.cfg.Donor(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.noDonor
	s.noDonor = ""
	if err != nil && ctx.Err() == nil && time.Since(s.began) >= startGrace {
		s.noDonor = textOf(err)
	}
	if was == "" && s.noDonor != "" {
		s.cfg.Log.Warn("backup failed", "err", err)
	}
	return wanted && err == nil
}

// checkLocation reports whether the backup location is usable, and loads the time of the last backup.
func (s *Scheduler) checkLocation(ctx context.Context) bool {
	var err error
	if s.cfg.Dir != "" {
		err = checkDir(s.cfg.Dir)
	}
	if err == nil && s.cfg.Ready != nil {
		err = s.cfg.Ready()
	}
	if err == nil && !s.isLastKnown() {
		err = s.loadLast(ctx)
	}
	if ctx.Err() != nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.locationErr
	s.locationErr = ""
	if err != nil {
		s.locationErr, s.lastKnown = textOf(err), false
	}
	if s.locationErr != was && err != nil {
		s.cfg.Log.Warn("backup location unavailable", "err", err)
	}
	return err == nil
}

// checkDir checks that backups can be written to dir. It never creates dir: if the disk is not
// mounted, backups would fill another disk.
func checkDir(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("there is no directory %s for backups: mount its disk, or create it", dir)
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("backup location %s is not a directory", dir)
	}
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("backup directory %s cannot be written: %w", dir, err)
	}
	return nil
}

func (s *Scheduler) isLastKnown() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastKnown
}

// loadLast finds the time of the last backup. If there is none, a backup is due at once. It ignores dates in the
// future, which would postpone the next backup at every start.
func (s *Scheduler) loadLast(ctx context.Context) error {
	all, err := s.location.Backups(ctx)
	if err != nil {
		return err
	}
	var last time.Time
	for _, b := range backup.Own(all, s.cfg.history().Cluster) {
		if b.At.After(last) && !plan.Future(b.At, time.Now()) {
			last = b.At
		}
	}
	if begun := s.cfg.Last(); !last.IsZero() && begun.After(last) && !plan.Future(begun, time.Now()) {
		last = begun
	}
	s.setLast(last)
	return nil
}

func (s *Scheduler) setLast(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.lastKnown = at.Round(0), true // drop the monotonic clock reading, so that corrections of the system clock affect the schedule
}

// due reports whether it is time for a backup. If several scheduled times were missed, only one backup is taken.
func (s *Scheduler) due() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now().Round(0)
	if s.last.After(now) { // the last backup is dated in the future, so the clock was or is wrong
		s.last = now
	}
	return !now.Before(s.cfg.Plan.Next(s.last))
}

// takeOne takes a backup under the backup lock. Expired backups are deleted before it, to free space, and after it.
func (s *Scheduler) takeOne(ctx context.Context) error {
	s.setWaiting(true)
	defer s.setWaiting(false)
	return s.cfg.WithLock(ctx, func(ctx context.Context) error {
		s.setWaiting(false)
		s.clean(ctx)
		began := time.Now()
		m, err := s.cfg.Take(ctx)
		if err != nil {
			return err
		}
		s.setLast(began)
		s.copied = false
		s.cfg.Took(ctx, began)
		s.cfg.Log.Info("backup taken", "name", m.Name, "base", m.Base(), "donor", m.Donor, "bytes", m.Bytes, "took", time.Since(began).Round(time.Millisecond))
		s.clean(ctx)
		return nil
	})
}

// clean deletes interrupted backups, expired backups and expired binary logs. A failure here does not prevent a backup.
func (s *Scheduler) clean(ctx context.Context) {
	var err error
	if s.cfg.Dir != "" {
		err = backup.Dir(s.cfg.Dir).Tidy(ctx, s.cfg.Clock(ctx, backup.ResumeWithin))
	}
	s.prunes.done(ctx, errors.Join(err, s.prune(ctx, s.cfg.in(s.location))), s.cfg.Log, "old backups or binary logs not deleted")
}

func (s *Scheduler) setWaiting(waits bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = waits
}

// Problems returns the backup problems for the node's status report. It does no I/O, because the backup directory may hang.
func (s *Scheduler) Problems() []raftfsm.Problem {
	var out []raftfsm.Problem
	add := func(code, prefix, text string) {
		if text != "" {
			out = append(out, raftfsm.Problem{Code: code, Text: prefix + text})
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.locationErr != "" {
		add(coded.CodeBackupFailed, "", s.locationErr)
	} else {
		add(coded.CodeBackupFailed, "no backup could be taken: ", cmp.Or(s.noDonor, s.take.text()))
	}
	add(coded.CodeBackupFailed, "old backups or binary logs are not deleted: ", s.prunes.text())
	add(coded.CodeBackupFailed, "backups are not copied to the object store: ", s.copy.text())
	add(coded.CodeBackupOld, "", s.overdue(time.Now()))
	for _, reason := range s.reasons {
		add(coded.CodeBackupOld, "", reason)
	}
	if s.others.Text != "" {
		out = append(out, s.others)
	}
	add(coded.CodeBackupUnverified, "", s.try.text())
	return out
}

// Late reports whether two scheduled backups in a row were missed.
func (s *Scheduler) Late() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.overdue(time.Now()) != ""
}

// overdue returns a message for the status if two scheduled backups in a row were missed. s.mu must be held.
func (s *Scheduler) overdue(now time.Time) string {
	since, text := s.last, "the last scheduled backup was begun at "+s.last.UTC().Format(time.RFC3339)
	if since.IsZero() {
		since, text = s.began, "there is no scheduled backup yet"
	}
	if now.Before(s.cfg.Plan.Next(s.cfg.Plan.Next(since))) {
		return ""
	}
	if s.waiting {
		text += ", and this node is waiting for the backup lock"
	}
	return text
}
