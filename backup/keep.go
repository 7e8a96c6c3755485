package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/coded"
	"ha/xtra"
)

// Deleted is what Delete removed.
type Deleted struct {
	Name string `json:"name"`
	Why  string `json:"why"`
}

// Delete keeps the newest whole backups of each cluster in dir, keep of them, and removes
// the older ones, and what interrupted backups left. Broken ones are left for a person to
// look at. The newest whole one of a cluster stays whatever keep is.
func Delete(dir string, keep int) ([]Deleted, error) {
	all, err := Dir(dir).Backups(context.Background())
	if err != nil {
		return nil, err
	}
	// A person may have given one another name.
	slices.SortStableFunc(all, func(a, b Kept) int { return b.Began.Compare(a.Began) })
	out := []Deleted{}
	whole := map[string]int{} // by cluster
	for _, b := range all {
		path := filepath.Join(dir, b.Name)
		why := ""
		switch {
		case b.State == xtra.BackupPartial && !xtra.DirLocked(path):
			why = "it was never finished"
		case b.State == xtra.BackupWhole:
			if whole[b.Cluster]++; whole[b.Cluster] > max(keep, 1) {
				why = "it is older than those that are kept"
			}
		}
		if why == "" {
			continue
		}
		if err := remove(path, os.RemoveAll); err != nil {
			return out, coded.Failed("delete %s: %w", b.Name, err)
		}
		out = append(out, Deleted{b.Name, why})
	}
	return out, nil
}

// remove takes the good name away first: half a backup must not have it.
func remove(path string, all func(path string) error) error {
	if !strings.HasSuffix(path, xtra.Partial) {
		if err := os.Rename(path, path+xtra.Partial); err != nil {
			return err
		}
		path += xtra.Partial
		if err := xtra.SyncDir(filepath.Dir(path)); err != nil {
			return err
		}
	}
	return all(path)
}

// Leftovers names what interrupted backups left in dir; none if there is no such
// directory.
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
