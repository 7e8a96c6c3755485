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

	"ha/backup/archive"
	"ha/backup/objects"
	"ha/backup/pack"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/internal/schedule"
	"ha/internal/statefile"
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
	// Archives returns the archives of binary logs in the store, and Logs the one with the given ID.
	Archives(ctx context.Context, keys crypt.IdentityFile) ([]archive.Logs, error)
	Logs(id string, keys crypt.IdentityFile) *archive.Stored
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
var RestoreTestFile = statefile.RestoreTest.Name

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

// Archives returns the archives that cluster-wide settings have put next to the backups.
func (d Dir) Archives(_ context.Context, keys crypt.IdentityFile) (all []archive.Logs, err error) {
	entries, err := os.ReadDir(d.Path(archive.PiecesDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.IsDir() {
			all = append(all, d.Logs(e.Name(), keys))
		}
	}
	return all, err
}

// Logs returns the archive with the given ID.
func (d Dir) Logs(id string, keys crypt.IdentityFile) *archive.Stored {
	return archive.InStore(string(d), id, keys)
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
	return statefile.RestoreTest.In(d.Path(name)).Write(append(text, '\n'))
}

// Tidy removes what interrupted backups left in a directory, unless they can still be resumed.
func (d Dir) Tidy(ctx context.Context, now time.Time) error {
	left, err := Leftovers(string(d))
	for _, name := range left {
		if readCheckpoint(ctx, d, name, now) == nil {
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
