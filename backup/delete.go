package backup

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/schedule"
	"ha/xtra"
)

// Deleted describes a backup that Delete removed.
type Deleted struct {
	Name string `json:"name"`
	Why  string `json:"why"`
}

// AbandonedAfter is the idle time after which an unfinished backup in a bucket counts as interrupted. A bucket has no locks.
const AbandonedAfter = 48 * time.Hour

// Delete removes a cluster's interrupted and old backups from a store. cluster may be "" if the store has only one.
// keep is the number of complete backups to retain (at least one); the backups that those need stay too. Damaged
// backups are left for an operator to inspect.
func Delete(ctx context.Context, store Store, keep int, cluster string) ([]Deleted, error) {
	all, err := store.Backups(ctx)
	if err != nil {
		return nil, err
	}
	if cluster, err = oneCluster(all, cluster); err != nil {
		return nil, err
	}
	sortNewestFirst(all)
	dir, isDir := store.(Dir)
	why := map[string]string{}
	whole := 0
	for _, b := range all {
		switch {
		case cluster != "" && cmp.Or(b.Owner(), cluster) != cluster:
		case b.State == xtra.BackupPartial && (isDir && !xtra.DirLocked(b.Where) || !isDir && time.Since(b.At) > AbandonedAfter):
			why[b.Name] = "it was never finished"
		case b.State == xtra.BackupWhole:
			whole++
			if whole > max(keep, 1) {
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

// sortNewestFirst sorts by time, because an operator may have renamed a backup. Within a history the GTIDs
// overrule the time, which may be from a wrong clock.
func sortNewestFirst(all []Stored) {
	slices.SortStableFunc(all, func(a, b Stored) int { return b.Began.Compare(a.Began) })
	places := map[string][]int{}
	for i, b := range all {
		if id := b.History().ID; id != "" && b.State == xtra.BackupWhole {
			places[id] = append(places[id], i)
		}
	}
	dated := func(i int) schedule.Backup { return schedule.Backup{Set: all[i].Executed, At: all[i].Began} }
	for _, own := range places {
		for n, i := range own {
			for _, j := range own[n+1:] {
				if schedule.Earlier(dated(i), dated(j)) {
					all[i], all[j] = all[j], all[i]
				}
			}
		}
	}
}

// ErrWhichCluster means that a store has the backups of several clusters, and none was named.
var ErrWhichCluster = errors.New("the store has backups of several clusters")

// oneCluster returns the cluster of the given cluster or history. If that is "", it fails unless there is only one.
func oneCluster(all []Stored, named string) (string, error) {
	var clusters []string
	for _, b := range all {
		if b.State == xtra.BackupWhole && !slices.Contains(clusters, b.Cluster) {
			clusters = append(clusters, b.Cluster)
		}
	}
	cluster, _, _ := strings.Cut(named, "-")
	switch {
	case named == "" && len(clusters) > 1:
		return "", coded.Refused(coded.CodeNoBackup, "%w: %s", ErrWhichCluster, strings.Join(clusters, ", ")).WithHint("name one with --history")
	case named != "" && !slices.Contains(clusters, cluster):
		return "", coded.Refused(coded.CodeNoBackup, "the store has no backup of the cluster %s, only of: %s", cluster, strings.Join(clusters, ", ")).
			WithHint("name one with --history")
	}
	return cluster, nil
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
