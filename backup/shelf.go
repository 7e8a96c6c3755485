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

	"ha/coded"
	"ha/internal/schedule"
	"ha/xtra"
)

// Shelf is where backups are kept: a directory, or a store of objects.
type Shelf interface {
	fmt.Stringer // as people name it
	// Backups are those that are there, the oldest first.
	Backups(ctx context.Context) ([]Kept, error)
	Remove(ctx context.Context, name string) error
	// Mark notes how the trial of a backup went.
	Mark(ctx context.Context, name string, t Trial) error
}

// Kept is a backup on a shelf.
type Kept struct {
	xtra.Backup
	Where string    // as `ha restore` takes it
	At    time.Time // when it was whole, by the clock of that place
	Trial *Trial    // nil: there was none
}

// TrialFile is beside a backup's manifest once it was restored on a throw-away server.
const TrialFile = "trial.json"

// Trial is how that went.
type Trial struct {
	At time.Time `json:"at"`
	// Damage: it cannot be restored. "": it can.
	Damage string `json:"damage,omitempty"`
}

// Judge has a backup count as broken whose trial found it damaged.
func (k *Kept) Judge(text []byte) {
	var t Trial
	if json.Unmarshal(text, &t) != nil {
		return
	}
	k.Trial = &t
	if k.State == xtra.BackupWhole && t.Damage != "" {
		k.State, k.Why = xtra.BackupBroken, "it could not be restored: "+t.Damage
	}
}

// Dir is a directory of backups.
type Dir string

func (d Dir) String() string { return string(d) }

// Path is where one is.
func (d Dir) Path(name string) string { return filepath.Join(string(d), name) }

// Backups lists them.
func (d Dir) Backups(context.Context) ([]Kept, error) {
	all, err := xtra.ListBackups(string(d))
	if err != nil {
		return nil, coded.Failed("list backups: %w", err)
	}
	out := make([]Kept, len(all))
	for i, b := range all {
		out[i] = Kept{Backup: b, Where: d.Path(b.Name), At: b.Ended}
		if info, err := os.Stat(filepath.Join(d.Path(b.Name), xtra.ManifestFile)); err == nil && info.ModTime().After(b.Ended) {
			out[i].At = info.ModTime()
		}
		if text, err := os.ReadFile(filepath.Join(d.Path(b.Name), TrialFile)); err == nil {
			out[i].Judge(text)
		}
	}
	return out, nil
}

// Remove removes one.
func (d Dir) Remove(ctx context.Context, name string) error {
	return remove(d.Path(name), func(path string) error { return xtra.RemoveGently(ctx, path) })
}

// Mark writes a file beside the manifest.
func (d Dir) Mark(_ context.Context, name string, t Trial) error {
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	part := filepath.Join(d.Path(name), TrialFile+".part")
	if err := os.WriteFile(part, append(text, '\n'), 0o640); err != nil { //nolint:gosec // no secret; as the manifest
		return err
	}
	return os.Rename(part, filepath.Join(d.Path(name), TrialFile))
}

// Tidy removes what interrupted backups left in a directory.
func (d Dir) Tidy() error {
	left, err := Leftovers(string(d))
	for _, name := range left {
		err = errors.Join(err, remove(d.Path(name), os.RemoveAll))
	}
	return err
}

// Own are the backups that ha has made of a cluster, and that are whole. One that a person
// has given another name is that person's.
func Own(all []Kept, cluster string) []Kept {
	return slices.DeleteFunc(slices.Clone(all), func(k Kept) bool {
		return k.State != xtra.BackupWhole || k.Cluster != cluster || k.Backup.Name != k.Manifest.Name
	})
}

// Copies are backups as the schedule sees them.
func Copies(all []Kept) []schedule.Copy {
	out := make([]schedule.Copy, len(all))
	for i, k := range all {
		out[i] = schedule.Copy{Name: k.Backup.Name, Set: k.Executed, At: k.At}
	}
	return out
}

// Prune removes a cluster's backups that are not needed to restore any moment since now
// minus keep, and gives what it removed and whose logs are needed: what is left, and what a
// restore has made another cluster's.
func Prune(ctx context.Context, s Shelf, cluster string, now time.Time, keep time.Duration) (removed, left []schedule.Copy, err error) {
	all, err := s.Backups(ctx)
	if err != nil {
		return nil, nil, err
	}
	left = Copies(Own(all, cluster))
	before := ancestors(all, left, now, keep)
	for _, c := range schedule.Old(left, now, keep) {
		if err := s.Remove(ctx, c.Name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return removed, nil, coded.Failed("delete %s: %w", c.Name, err)
		}
		removed = append(removed, c)
	}
	left = slices.DeleteFunc(left, func(c schedule.Copy) bool {
		return slices.ContainsFunc(removed, func(r schedule.Copy) bool { return r.Name == c.Name })
	})
	return removed, append(left, before...), nil
}

// ancestors are the backups from before a cluster's own that a moment since now minus keep
// needs. After a restore all are: the moment that was chosen may prove to be the wrong one.
func ancestors(all []Kept, own []schedule.Copy, now time.Time, keep time.Duration) []schedule.Copy {
	out := slices.DeleteFunc(Copies(slices.DeleteFunc(slices.Clone(all), func(k Kept) bool { return k.State != xtra.BackupWhole })), func(c schedule.Copy) bool {
		later := func(o schedule.Copy) bool { return !c.At.Before(o.At) } // its own are, too
		kin := func(o schedule.Copy) bool { return !o.Set.Intersect(c.Set).IsEmpty() }
		return slices.ContainsFunc(own, later) || !slices.ContainsFunc(own, kin)
	})
	old := schedule.Old(slices.Concat(own, out), now, keep)
	return slices.DeleteFunc(out, func(c schedule.Copy) bool {
		return slices.ContainsFunc(old, func(o schedule.Copy) bool { return o.Name == c.Name })
	})
}
