// Package scheduler takes backups when they are due, deletes those that are no longer needed
// together with their binary logs, and restores one now and then to see that it can be.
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
	lookEvery  = 10 * time.Second
	firstPause = 30 * time.Second // before what failed is tried again
	mostPause  = 30 * time.Minute
	// startGrace is how long the nodes of a cluster that starts may take until one can give a backup.
	startGrace = 2 * time.Minute
	// tryPause is between two trials that failed: each copies all data.
	tryPause = 6 * time.Hour
)

// Config is what a Keeper is made from.
type Config struct {
	Plan   schedule.Plan
	Keep   time.Duration // 0: nothing is deleted
	Verify time.Duration // 0: nothing is restored to see that it can be
	// Dir is the directory of the backups; "": they go to Store only.
	Dir string
	// Store gets copies of the backups and of their logs; nil: there is none.
	Store *s3.Store
	// Archive is the directory of the binary logs that follow on them; "": there is none.
	Archive string
	Cluster func() string
	// Last is when this node's last backup was begun, as the cluster knows; zero: it does
	// not. Took tells the cluster.
	Last func() time.Time
	Took func(ctx context.Context, began time.Time)
	// Unlogged is when data last reached the cluster without the binary log; long ago if none have.
	Unlogged func() time.Time
	// Turn runs something while no other node of the cluster does so.
	Turn func(ctx context.Context, run func(context.Context) error) error
	// Donor returns why no node can give a backup now, or nil.
	Donor func(ctx context.Context) error
	// Take takes a backup into Dir, or else into Store.
	Take func(ctx context.Context) (xtra.Manifest, error)
	// Try restores one from there on a throw-away server.
	Try func(ctx context.Context, b backup.Kept) error
	Log *slog.Logger
}

// Keeper looks after the backups of one node. Make it with New and run it once.
type Keeper struct {
	cfg   Config
	shelf backup.Shelf
	began time.Time // when it was made

	take, prunes, try, copy, logs task

	// These are for Run alone.
	copied  bool      // all backups are in the store
	nextTry time.Time // when the next trial is due
	needs   needs

	mu      sync.Mutex
	missing string // why there is no place for backups
	known   bool   // last is
	last    time.Time
	waits   bool     // for its turn
	reasons []string // for a backup outside the schedule
	noDonor string   // why the backup that is due has to wait
}

// New makes a keeper and touches nothing.
func New(cfg Config) *Keeper {
	k := &Keeper{cfg: cfg, shelf: cfg.Store, began: time.Now()}
	if cfg.Dir != "" {
		k.shelf = backup.Dir(cfg.Dir)
	}
	return k
}

// Run keeps backups until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	if k.cfg.Store != nil && k.cfg.Archive != "" {
		go k.copyLogs(ctx)
	}
	for ctx.Err() == nil {
		k.round(ctx)
		_ = wait.For(ctx, k.pause())
	}
}

// pause is until something may be due.
func (k *Keeper) pause() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.known {
		return lookEvery
	}
	if left := time.Until(k.cfg.Plan.Next(k.last)); left > 0 && left < lookEvery {
		return left
	}
	return lookEvery
}

func (k *Keeper) round(ctx context.Context) {
	if !k.look(ctx) {
		return
	}
	k.takeIfDue(ctx)
	if k.prunes.text() != "" && k.prunes.ready() {
		k.clean(ctx)
	}
	if k.cfg.Store != nil && !k.copied && k.copy.ready() {
		err := k.copyAll(ctx)
		k.copied = err == nil
		k.copy.done(ctx, err, k.cfg.Log, "backups not copied")
	}
	if k.cfg.Verify > 0 && !time.Now().Before(k.nextTry) && k.try.ready() {
		k.try.done(ctx, k.tryOne(ctx), k.cfg.Log, "backup not verified")
	}
}

// takeIfDue takes a backup that the schedule or a need asks for.
func (k *Keeper) takeIfDue(ctx context.Context) {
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

func (k *Keeper) findNeeds(ctx context.Context) []string {
	reasons := k.needs.find(ctx, &k.cfg, k.shelf)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reasons = reasons
	return reasons
}

// hasDonor says that a backup is wanted and a node can give it. Asking is cheap, so it is repeated
// in each round: the problem ends, and the backup begins, as soon as there is a donor.
func (k *Keeper) hasDonor(ctx context.Context, wanted bool) bool {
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

// look sees that the place is there, and when the last backup was taken to it.
func (k *Keeper) look(ctx context.Context) bool {
	var err error
	if k.cfg.Dir != "" {
		err = placeIs(k.cfg.Dir)
	}
	if err == nil && !k.isKnown() {
		err = k.learn(ctx)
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
		k.cfg.Log.Warn("no place for backups", "err", err)
	}
	return err == nil
}

// placeIs says whether backups can be written to a directory. It is never made: where a
// disk is not mounted they would fill another one.
func placeIs(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("there is no directory %s for backups: mount its disk, or make it", dir)
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s, which is for backups, is no directory", dir)
	}
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("%s, which is for backups, cannot be written: %w", dir, err)
	}
	return nil
}

func (k *Keeper) isKnown() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.known
}

// learn finds out when the last backup was taken; where there is none one is due.
func (k *Keeper) learn(ctx context.Context) error {
	all, err := k.shelf.Backups(ctx)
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

func (k *Keeper) setLast(at time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.last, k.known = at.Round(0), true // a clock that is put right has to show
}

// due says whether it is time for a backup. One that was missed is made up for once.
func (k *Keeper) due() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now().Round(0)
	if k.last.After(now) { // the clock was wrong, then or now
		k.last = now
	}
	return !now.Before(k.cfg.Plan.Next(k.last))
}

// takeOne takes a backup when it is this node's turn, and deletes what is no longer needed:
// before, to make room, and after.
func (k *Keeper) takeOne(ctx context.Context) error {
	k.wait(true)
	defer k.wait(false)
	return k.cfg.Turn(ctx, func(ctx context.Context) error {
		k.wait(false)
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

// clean deletes what is no longer needed. What is wrong with that keeps no backup from
// being taken.
func (k *Keeper) clean(ctx context.Context) {
	var err error
	if k.cfg.Dir != "" {
		err = backup.Dir(k.cfg.Dir).Tidy()
	}
	k.prunes.done(ctx, errors.Join(err, k.prune(ctx)), k.cfg.Log, "old backups or binary logs not deleted")
}

func (k *Keeper) wait(waits bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.waits = waits
}

// prune deletes the backups and the logs that no moment needs.
func (k *Keeper) prune(ctx context.Context) error {
	if k.cfg.Keep == 0 {
		return nil
	}
	gone, left, err := backup.Prune(ctx, k.shelf, k.cfg.Cluster(), time.Now(), k.cfg.Keep)
	for _, c := range gone {
		k.cfg.Log.Info("old backup deleted", "name", c.Name)
	}
	if err != nil || k.cfg.Archive == "" {
		return err
	}
	logs, err := archive.Prune(ctx, k.spareLogs(ctx), left)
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

// tryOne restores the newest backup if none was for long enough.
func (k *Keeper) tryOne(ctx context.Context) error {
	all, err := k.shelf.Backups(ctx)
	if err != nil {
		return err
	}
	own := backup.Own(all, k.cfg.Cluster())
	if len(own) == 0 {
		return nil
	}
	newest := own[0]
	for _, b := range own {
		if b.Trial != nil && time.Since(b.Trial.At).Abs() < k.cfg.Verify { // or the clock was wrong
			k.nextTry = b.Trial.At.Add(k.cfg.Verify)
			return nil
		}
		if schedule.Earlier(schedule.Copy{Set: newest.Executed, At: newest.At}, schedule.Copy{Set: b.Executed, At: b.At}) {
			newest = b
		}
	}
	began := time.Now()
	err = k.cfg.Try(ctx, newest)
	damaged := coded.Word(err) == coded.CodeBadBackup
	if ctx.Err() != nil || err != nil && !damaged {
		if coded.Word(err) != coded.CodeNoSpace || errors.Is(err, backup.ErrStopped) { // a refusal up front costs nothing
			k.nextTry = time.Now().Add(tryPause)
		}
		return err
	}
	t := backup.Trial{At: time.Now()}
	if damaged {
		t.Damage = err.Error()
		k.needs.enough = nil
	} else {
		k.nextTry = t.At.Add(k.cfg.Verify)
		k.cfg.Log.Info("backup verified", "name", newest.Name, "took", time.Since(began).Round(time.Millisecond))
	}
	return errors.Join(err, k.shelf.Mark(ctx, newest.Name, t))
}

// Problems go into the node's reports. They wait for nothing: a directory may hang.
func (k *Keeper) Problems() []raftfsm.Problem {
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
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: "backups are not copied: " + text})
	}
	if text := k.logs.text(); text != "" {
		out = append(out, raftfsm.Problem{Code: coded.CodeBackupFailed, Text: "binary logs are not copied: " + text})
	}
	if text := k.old(time.Now()); text != "" {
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

// old says that a whole time was left out. k.mu is held.
func (k *Keeper) old(now time.Time) string {
	since, text := k.last, "the last scheduled backup was begun at "+k.last.UTC().Format(time.RFC3339)
	if since.IsZero() {
		since, text = k.began, "there is no scheduled backup yet"
	}
	if now.Before(k.cfg.Plan.Next(k.cfg.Plan.Next(since))) {
		return ""
	}
	if k.waits {
		text += ", and this node waits for its turn to take one"
	}
	return text
}
