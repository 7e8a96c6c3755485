package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ha/backup/objects"
	"ha/backup/pack"
	"ha/internal/coded"
	"ha/internal/schedule"
	"ha/xtra"
)

// Store is a backup store: a directory or an object store.
type Store interface {
	fmt.Stringer // returns the location in the form used on the command line
	// Backups lists the backups, oldest first.
	Backups(ctx context.Context) ([]Stored, error)
	Remove(ctx context.Context, name string) error
	// Mark records the result of a restore test.
	Mark(ctx context.Context, name string, t RestoreTest) error
	// Objects returns the store's files. Each backup is a directory in it.
	Objects() objects.Store
}

// Stored is a backup in a store.
type Stored struct {
	xtra.Backup
	Where    string       // the location that `ha restore` accepts
	At       time.Time    // when the backup was completed, by the store's clock
	LastTest *RestoreTest // nil if the backup has had no restore test
}

// RestoreTestFile holds the result of a backup's last restore test. It is next to the manifest.
const RestoreTestFile = "trial.json"

// RestoreTest is the result of a restore test.
type RestoreTest struct {
	At time.Time `json:"at"`
	// Damage is why the backup cannot be restored, or "" if it can.
	Damage string `json:"damage,omitempty"`
	// ChecksumsOnly is true if the backup was not restored, because the host has no mysqld or no private key.
	ChecksumsOnly bool `json:"checksums_only,omitempty"`
}

// SetTestResult sets k.LastTest from the contents of RestoreTestFile, and marks k as broken if the test failed.
func (k *Stored) SetTestResult(text []byte) {
	var t RestoreTest
	if json.Unmarshal(text, &t) != nil {
		return
	}
	k.LastTest = &t
	if k.State == xtra.BackupWhole && t.Damage != "" {
		k.State, k.Why = xtra.BackupBroken, "it could not be restored: "+t.Damage
	}
}

// CheckParts marks the packed backup k as broken unless the given files have the names and sizes of its objects.
func (k *Stored) CheckParts(files []objects.Info) {
	sizes := make(map[string]int64, len(files))
	for _, f := range files {
		sizes[f.Name] = f.Size
	}
	if err := pack.CheckSizes(k.Packed, sizes); err != nil {
		k.State, k.Why = xtra.BackupBroken, err.Error()
	}
}

// Dir is a directory of backups.
type Dir string

func (d Dir) String() string { return string(d) }

// Path returns the directory of the named backup.
func (d Dir) Path(name string) string { return filepath.Join(string(d), name) }

// Objects returns the directory's files.
func (d Dir) Objects() objects.Store { return objects.Dir(d) }

// Backups lists the backups, oldest first.
func (d Dir) Backups(ctx context.Context) ([]Stored, error) {
	all, err := xtra.ListBackups(string(d))
	if err != nil {
		return nil, coded.Failed("list backups: %w", err)
	}
	out := make([]Stored, len(all))
	for i, b := range all {
		out[i] = Stored{Backup: b, Where: d.Path(b.Name), At: b.Ended}
		if info, err := os.Stat(filepath.Join(d.Path(b.Name), xtra.ManifestFile)); err == nil && info.ModTime().After(b.Ended) {
			out[i].At = info.ModTime()
		}
		if b.State == xtra.BackupWhole && b.Packed != nil {
			files, err := objects.Dir(d.Path(b.Name)).List(ctx, "")
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, coded.Failed("list backups: %w", err)
			}
			out[i].CheckParts(files)
		}
		if text, err := os.ReadFile(filepath.Join(d.Path(b.Name), RestoreTestFile)); err == nil {
			out[i].SetTestResult(text)
		}
	}
	CheckChains(out)
	return out, nil
}

// Remove deletes a backup gradually, so that the deletion does not stall other I/O on the disk.
func (d Dir) Remove(ctx context.Context, name string) error {
	return remove(d.Path(name), func(path string) error { return xtra.RemoveGently(ctx, path) })
}

// Mark records the result of a restore test in RestoreTestFile.
func (d Dir) Mark(_ context.Context, name string, t RestoreTest) error {
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	part := filepath.Join(d.Path(name), RestoreTestFile+".part")
	if err := os.WriteFile(part, append(text, '\n'), 0o640); err != nil {
		return err
	}
	return os.Rename(part, filepath.Join(d.Path(name), RestoreTestFile))
}

// Tidy removes what interrupted backups left in a directory, unless they can still be resumed.
func (d Dir) Tidy(ctx context.Context) error {
	left, err := Leftovers(string(d))
	for _, name := range left {
		if readCheckpoint(ctx, d, name) == nil {
			err = errors.Join(err, remove(d.Path(name), os.RemoveAll))
		}
	}
	return err
}

// Own returns a cluster's complete backups, except those that an operator has renamed.
func Own(all []Stored, cluster string) []Stored {
	return slices.DeleteFunc(slices.Clone(all), func(k Stored) bool {
		return k.State != xtra.BackupWhole || k.Cluster != cluster || k.Backup.Name != k.Manifest.Name
	})
}

// Copies converts backups to the form that package schedule uses.
func Copies(all []Stored) []schedule.Backup {
	out := make([]schedule.Backup, len(all))
	for i, k := range all {
		out[i] = schedule.Backup{Name: k.Backup.Name, Set: k.Executed, At: k.At}
	}
	return out
}

// Prune removes the cluster's backups that are not needed for point-in-time recovery within the retention period keep.
// left lists the backups whose binary logs must be kept: those that have not expired, and those that ancestors returns.
func Prune(ctx context.Context, s Store, cluster string, now time.Time, keep time.Duration) (removed, left []schedule.Backup, err error) {
	all, err := s.Backups(ctx)
	if err != nil {
		return nil, nil, err
	}
	left = Copies(Own(all, cluster))
	before := ancestors(all, left, now, keep)
	expired := schedule.Expired(left, now, keep)
	isExpired := func(b *Stored) bool {
		return slices.ContainsFunc(expired, func(c schedule.Backup) bool { return c.Name == b.Name })
	}
	for _, c := range Copies(deletable(all, isExpired)) {
		if err := s.Remove(ctx, c.Name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return removed, nil, coded.Failed("delete %s: %w", c.Name, err)
		}
		removed = append(removed, c)
	}
	return removed, append(except(left, expired), before...), nil
}

// ancestors returns the unexpired backups of the cluster from which this cluster was restored. They
// are still useful, because the operator may have restored to the wrong point in time.
func ancestors(all []Stored, own []schedule.Backup, now time.Time, keep time.Duration) []schedule.Backup {
	complete := slices.DeleteFunc(slices.Clone(all), func(k Stored) bool { return k.State != xtra.BackupWhole })
	out := slices.DeleteFunc(Copies(complete), func(c schedule.Backup) bool {
		later := func(o schedule.Backup) bool { return !c.At.Before(o.At) } // also excludes the cluster's own backups
		related := func(o schedule.Backup) bool { return !o.Set.Intersect(c.Set).IsEmpty() }
		return slices.ContainsFunc(own, later) || !slices.ContainsFunc(own, related)
	})
	return except(out, schedule.Expired(slices.Concat(own, out), now, keep))
}

// except filters the slice all, removing each backup whose name appears in drop.
func except(all, drop []schedule.Backup) []schedule.Backup {
	return slices.DeleteFunc(all, func(c schedule.Backup) bool {
		return slices.ContainsFunc(drop, func(d schedule.Backup) bool { return d.Name == c.Name })
	})
}
