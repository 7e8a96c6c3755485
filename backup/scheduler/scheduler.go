// Package scheduler takes scheduled backups, deletes expired backups and binary logs, and runs
// periodic restore tests.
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
	"ha/backup/archive"
	"ha/backup/s3"
	"ha/coded"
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
	// Dir is the backup directory. If it is "", backups go to Store only.
	Dir string
	// Store, if set, receives copies of the backups and binary logs.
	Store *s3.Store
	// Archive is the directory of the binary log archive, or "".
	Archive string
	Cluster func() string
	// Last reads the start time of this node's last backup from the cluster state, or returns zero. Took writes that time.
	Last func() time.Time
	Took func(ctx context.Context, began time.Time)
	// Unlogged returns when data was last written without the binary log, or a time long ago if that never happened.
	Unlogged func() time.Time
	// WithLock calls run while holding the cluster-wide backup lock.
	WithLock func(ctx context.Context, run func(context.Context) error) error
	// Donor returns an error if no node can be backed up now.
	Donor func(ctx context.Context) error
	// Take takes a backup into Dir, or else into Store.
	Take func(ctx context.Context) (xtra.Manifest, error)
	// Try tests that the backup b can be restored.
	Try func(ctx context.Context, b backup.Stored) error
	Log *slog.Logger
}

// Scheduler schedules the backups of one node. Create it with New and call Run once.
type Scheduler struct {
	cfg      Config
	location backup.Store
	began    time.Time // when New was called

	take, prunes, try, copy, logs task

	// Only Run uses these fields.
	copied  bool      // true if all backups have been uploaded to the object store
	nextTry time.Time // when the next restore test is due
	needs   needs

	mu      sync.Mutex
	missing string // why the backup location is unavailable
	known   bool   // true once the time of the last backup has been loaded
	last    time.Time
	waiting bool     // waiting for the backup lock
	reasons []string // why a backup is needed outside the schedule
	noDonor string   // why no node can be backed up although a backup is due
}

// New returns a scheduler without accessing the disk or the store.
func New(cfg Config) *Scheduler {
	k := &Scheduler{cfg: cfg, location: cfg.Store, began: time.Now()}
	if cfg.Dir != "" {
		k.location = backup.Dir(cfg.Dir)
	}
	return k
}

// Run runs the schedule until ctx is done.
func (k *Scheduler) Run(ctx context.Context) {
	if k.cfg.Store != nil && k.cfg.Archive != "" {
		go k.copyLogs(ctx)
	}
	for ctx.Err() == nil {
		k.round(ctx)
		_ = wait.For(ctx, k.pause())
	}
}

// pause returns the time until the next round.
func (k *Scheduler) pause() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.known {
		return pollInterval
	}
	if left := time.Until(k.cfg.Plan.Next(k.last)); left > 0 && left < pollInterval {
		return left
	}
	return pollInterval
}

func (k *Scheduler) round(ctx context.Context) {
	if !k.checkLocation(ctx) {
		return
	}
	k.takeIfDue(ctx)
	if k.prunes.text() != "" && k.prunes.ready() {
		k.clean(ctx)
	}
	if k.cfg.Store != nil && !k.copied && k.copy.ready() {
		err := k.copyAll(ctx)
		k.copied = err == nil
		k.copy.done(ctx, err, k.cfg.Log, "backups not copied to the object store")
	}
	if k.cfg.Verify > 0 && !time.Now().Before(k.nextTry) && k.try.ready() {
		k.try.done(ctx, k.testRestore(ctx), k.cfg.Log, "backup not verified")
	}
}

// takeIfDue takes a backup if one is scheduled, or needed outside the schedule.
func (k *Scheduler) takeIfDue(ctx context.Context) {
	reasons := k.findNeeds(ctx)
	if !k.hasDonor(ctx, (k.due() || k.needs.urgent(reasons)) && k.take.ready()) {
		return
	}
	err := k.takeOne(ctx)
	k.take.done(ctx, err, k.cfg.Log, "backup failed")
	if err == nil {
		k.needs.taken(reasons)
		k.findNeeds(ctx)
	}
}

func (k *Scheduler) findNeeds(ctx context.Context) []string {
	reasons := k.needs.find(ctx, &k.cfg, k.location)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reasons = reasons
	return reasons
}

// hasDonor reports whether a backup is wanted and a donor is available. The check is cheap and runs
// in every round, so the problem clears and the backup starts as soon as there is a donor.
func (k *Scheduler) hasDonor(ctx context.Context, wanted bool) bool {
	var err error
	if wanted {
		err = k.cfg.Donor(ctx)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	was := k.noDonor
	if k.noDonor = ""; err != nil && ctx.Err() == nil && time.Since(k.began) >= startGrace {
		k.noDonor = textOf(err)
	}
	if was == "" && k.noDonor != "" {
		k.cfg.Log.Warn("backup failed", "err", err)
	}
	return wanted && err == nil
}

// checkLocation reports whether the backup location is usable, and loads the time of the last backup.
func (k *Scheduler) checkLocation(ctx context.Context) bool {
	var err error
	if k.cfg.Dir != "" {
		err = checkDir(k.cfg.Dir)
	}
	if err == nil && !k.isKnown() {
		err = k.loadLast(ctx)
	}
	if ctx.Err() != nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	was := k.missing
	if k.missing = ""; err != nil {
		k.missing, k.known = textOf(err), false
	}
	if k.missing != was && err != nil {
		k.cfg.Log.Warn("backup location unavailable", "err", err)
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

func (k *Scheduler) isKnown() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.known
}

// loadLast finds the time of the last backup. If there is none, a backup is due at once.
func (k *Scheduler) loadLast(ctx context.Context) error {
	all, err := k.location.Backups(ctx)
	if err != nil {
		return err
	}
	var last time.Time
	for _, b := range backup.Own(all, k.cfg.Cluster()) {
		if b.At.After(last) {
			last = b.At
		}
	}
	if begun := k.cfg.Last(); !last.IsZero() && begun.After(last) {
		last = begun
	}
	k.setLast(last)
	return nil
}

func (k *Scheduler) setLast(at time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.last, k.known = at.Round(0), true // drop the monotonic clock reading, so that corrections of the system clock affect the schedule
}

// due reports whether it is time for a backup. If several scheduled times were missed, only one backup is taken.
func (k *Scheduler) due() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now().Round(0)
	if k.last.After(now) { // the last backup is dated in the future, so the clock was or is wrong
		k.last = now
	}
	return !now.Before(k.cfg.Plan.Next(k.last))
}

// takeOne takes a backup while holding the backup lock. It deletes expired backups both first, to free space, and afterwards.
func (k *Scheduler) takeOne(ctx context.Context) error {
	k.setWaiting(true)
	defer k.setWaiting(false)
	return k.cfg.WithLock(ctx, func(ctx context.Context) error {
		k.setWaiting(false)
		k.clean(ctx)
		began := time.Now()
		m, err := k.cfg.Take(ctx)
		if err != nil {
			return err
		}
		k.setLast(began)
		k.copied = false
		k.cfg.Took(ctx, began)
		k.cfg.Log.Info("backup taken", "name", m.Name, "donor", m.Donor, "bytes", m.Bytes, "took", time.Since(began).Round(time.Millisecond))
		k.clean(ctx)
		return nil
	})
}

// clean deletes interrupted backups, expired backups and expired binary logs. A failure here does not prevent a backup.
func (k *Scheduler) clean(ctx context.Context) {
	var err error
	if k.cfg.Dir != "" {
		err = backup.Dir(k.cfg.Dir).Tidy()
	}
	k.prunes.done(ctx, errors.Join(err, k.prune(ctx)), k.cfg.Log, "old backups or binary logs not deleted")
}

func (k *Scheduler) setWaiting(waits bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.waiting = waits
}

// prune deletes the backups and logs that the retention window does not need.
func (k *Scheduler) prune(ctx context.Context) error {
	if k.cfg.Keep == 0 {
		return nil
	}
	gone, left, err := backup.Prune(ctx, k.location, k.cfg.Cluster(), time.Now(), k.cfg.Keep)
	for _, c := range gone {
		k.cfg.Log.Info("old backup deleted", "name", c.Name)
	}
	if err != nil || k.cfg.Archive == "" {
		return err
	}
	logs, err := archive.Prune(ctx, k.prunableLogs(ctx), left)
	if errors.Is(err, errNotCopied) {
		err = nil
	}
	if len(logs) > 0 {
		k.cfg.Log.Info("old binary logs deleted from the archive", "first", logs[0], "last", logs[len(logs)-1])
	}
	if err != nil {
		return coded.Failed("delete old binary logs: %w", err)
	}
	return nil
}

// testRestore tests the newest backup, unless a backup was tested within the Verify interval.
func (k *Scheduler) testRestore(ctx context.Context) error {
	all, err := k.location.Backups(ctx)
	if err != nil {
		return err
	}
	own := backup.Own(all, k.cfg.Cluster())
	if len(own) == 0 {
		return nil
	}
	newest := own[0]
	for _, b := range own {
		if b.LastTest != nil && time.Since(b.LastTest.At).Abs() < k.cfg.Verify { // use the absolute value, because a wrong clock may have dated the test in the future
			k.nextTry = b.LastTest.At.Add(k.cfg.Verify)
			return nil
		}
		if schedule.Earlier(schedule.Backup{Set: newest.Executed, At: newest.At}, schedule.Backup{Set: b.Executed, At: b.At}) {
			newest = b
		}
	}
	began := time.Now()
	err = k.cfg.Try(ctx, newest)
	damaged := coded.Word(err) == coded.CodeBadBackup
	if ctx.Err() != nil || err != nil && !damaged {
		if coded.Word(err) != coded.CodeNoSpace || errors.Is(err, backup.ErrStopped) { // a test that was refused for lack of space copied nothing, so it can be retried soon
			k.nextTry = time.Now().Add(restoreTestPause)
		}
		return err
	}
	t := backup.RestoreTest{At: time.Now()}
	if damaged {
		t.Damage = err.Error()
		k.needs.enough = nil
	} else {
		k.nextTry = t.At.Add(k.cfg.Verify)
		k.cfg.Log.Info("backup verified", "name", newest.Name, "took", time.Since(began).Round(time.Millisecond))
	}
	return errors.Join(err, k.location.Mark(ctx, newest.Name, t))
}

// Problems returns the backup problems for the node's status report. It does no I/O, because the backup directory may hang.
func (k *Scheduler) Problems() []raftfsm.Problem {
	var out []raftfsm.Problem
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.missing != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: k.missing})
	} else if text := cmp.Or(k.noDonor, k.take.text()); text != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: "no backup could be taken: " + text})
	}
	if text := k.prunes.text(); text != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: "old backups or binary logs are not deleted: " + text})
	}
	if text := k.copy.text(); text != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: "backups are not copied to the object store: " + text})
	}
	if text := k.logs.text(); text != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: "binary logs are not copied to the object store: " + text})
	}
	if text := k.overdue(time.Now()); text != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupOld, Text: text})
	}
	for _, reason := range k.reasons {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupOld, Text: reason})
	}
	if text := k.try.text(); text != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupUnverified, Text: text})
	}
	return out
}

// overdue returns a problem text if a whole schedule interval was missed. k.mu must be held.
func (k *Scheduler) overdue(now time.Time) string {
	since, text := k.last, "the last scheduled backup was begun at "+k.last.UTC().Format(time.RFC3339)
	if since.IsZero() {
		since, text = k.began, "there is no scheduled backup yet"
	}
	if now.Before(k.cfg.Plan.Next(k.cfg.Plan.Next(since))) {
		return ""
	}
	if k.waiting {
		text += ", and this node is waiting for the backup lock"
	}
	return text
}
