package scheduler

import (
	"context"
	"errors"
	"slices"
	"time"

	"ha/backup"
	"ha/internal/schedule"
)

// copyAll uploads the backups that the store lacks, newest first but each after its base, and prunes the store.
func (s *Scheduler) copyAll(ctx context.Context) error {
	store, cluster := s.cfg.Store, s.cfg.history().Cluster
	there, err := store.Backups(ctx)
	if err == nil && s.cfg.Dir != "" {
		var here []backup.Stored
		if here, err = s.location.Backups(ctx); err != nil {
			return err
		}
		uploaded := backup.Own(there, cluster)
		wanted := notUploaded(backup.Own(here, cluster), uploaded, s.cfg.Clock(ctx, s.cfg.Keep), s.cfg.Keep)
		wanted = slices.DeleteFunc(wanted, func(b backup.Stored) bool { // taken before encryption was turned on
			return len(s.cfg.Recipients) > 0 && (b.Packed == nil || len(b.Packed.Recipients) == 0)
		})
		slices.Reverse(wanted)
		for _, b := range backup.WithBases(wanted, here) {
			if slices.ContainsFunc(uploaded, func(t backup.Stored) bool { return t.Name == b.Name }) {
				continue
			}
			began := time.Now()
			if err := store.Copy(ctx, b.Where, s.cfg.Throttle); err != nil {
				return err
			}
			s.cfg.Log.Info("backup copied", "name", b.Name, "to", store.String(), "took", time.Since(began).Round(time.Millisecond))
		}
	}
	if err != nil {
		return err
	}
	if s.cfg.Dir != "" { // otherwise the bucket is pruned with each backup
		err = s.prune(ctx, s.cfg.Safe)
	}
	return errors.Join(err, store.Tidy(ctx, s.cfg.history(), s.cfg.Clock(ctx, backup.AbandonedAfter)))
}

// notUploaded returns the local backups that still have to be uploaded. It omits those that would expire
// at once because the object store has newer backups from other nodes.
func notUploaded(here, there []backup.Stored, now time.Time, keep time.Duration) []backup.Stored {
	var old []schedule.Backup
	if keep > 0 {
		byHistory := map[string][]backup.Stored{}
		for _, b := range slices.Concat(there, here) {
			byHistory[b.History().ID] = append(byHistory[b.History().ID], b)
		}
		for _, all := range byHistory {
			old = append(old, schedule.Expired(backup.Copies(all), now, keep)...)
		}
	}
	return slices.DeleteFunc(slices.Clone(here), func(b backup.Stored) bool {
		return slices.ContainsFunc(there, func(t backup.Stored) bool { return t.Name == b.Name }) ||
			slices.ContainsFunc(old, func(c schedule.Backup) bool { return c.Name == b.Name })
	})
}
