package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/xtra"
)

// Deleted describes a backup that Delete removed.
type Deleted struct {
	Name string `json:"name"`
	Why  string `json:"why"`
}

// AbandonedAfter is the idle time after which an unfinished backup in a bucket counts as interrupted. A bucket has no locks.
const AbandonedAfter = 48 * time.Hour

// Delete removes interrupted and old backups from a store. keep is the number of complete backups to retain for each
// cluster (at least one); the backups that those need stay too. Damaged backups are left for an operator to inspect.
func Delete(ctx context.Context, store Store, keep int) ([]Deleted, error) {
	all, err := store.Backups(ctx)
	if err != nil {
		return nil, err
	}
	// Sort by time, because an operator may have renamed a backup.
	slices.SortStableFunc(all, func(a, b Stored) int { return b.Began.Compare(a.Began) })
	dir, isDir := store.(Dir)
	why := map[string]string{}
	whole := map[string]int{} // number of complete backups seen for each cluster
	for _, b := range all {
		switch {
		case b.State == xtra.BackupPartial && (isDir && !xtra.DirLocked(b.Where) || !isDir && time.Since(b.At) > AbandonedAfter):
			why[b.Name] = "it was never finished"
		case b.State == xtra.BackupWhole:
			if whole[b.Cluster]++; whole[b.Cluster] > max(keep, 1) {
				why[b.Name] = "it is older than the backups that --keep retains"
			}
		}
	}
	out := []Deleted{}
	for _, b := range deletable(all, func(b *Stored) bool { return why[b.Name] != "" }) {
		if isDir {
			err = remove(dir.Path(b.Name), os.RemoveAll)
		} else {
			err = store.Remove(ctx, b.Name)
		}
		if err != nil {
			return out, coded.Failed("delete %s: %w", b.Name, err)
		}
		out = append(out, Deleted{b.Name, why[b.Name]})
	}
	return out, nil
}

// remove renames a backup before deleting it, so that a half-deleted backup never looks complete.
func remove(path string, all func(path string) error) error {
	if !strings.HasSuffix(path, xtra.Partial) {
		if err := os.Rename(path, path+xtra.Partial); err != nil {
			return err
		}
		path += xtra.Partial
		if err := fsutil.SyncDir(filepath.Dir(path)); err != nil {
			return err
		}
	}
	return all(path)
}

// Leftovers returns the names of interrupted backups in dir. A missing directory is not an error.
func Leftovers(dir string) ([]string, error) {
	all, err := xtra.ListBackups(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	var out []string
	for _, b := range all {
		if b.State == xtra.BackupPartial && !xtra.DirLocked(filepath.Join(dir, b.Name)) {
			out = append(out, b.Name)
		}
	}
	return out, err
}
