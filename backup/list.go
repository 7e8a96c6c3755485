package backup

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"time"

	"ha/coded"
	"ha/xtra"
)

// Entry describes a backup, without the list of its files.
type Entry struct {
	Name     string    `json:"name"`
	State    string    `json:"state"` // whole, partial, being made, broken
	Why      string    `json:"why,omitempty"`
	Cluster  string    `json:"cluster,omitempty"`
	Donor    string    `json:"donor,omitempty"`
	MySQL    string    `json:"mysql,omitempty"`
	Executed string    `json:"gtid_executed,omitempty"`
	Began    time.Time `json:"began,omitzero"`
	Ended    time.Time `json:"ended,omitzero"`
	Bytes    int64     `json:"bytes,omitempty"`
	Files    int       `json:"files,omitempty"`
	// Keys are the keyring keys that a restore needs.
	Keys []string `json:"keys,omitempty"`
	// Verified is the time of the last restore test.
	Verified time.Time `json:"verified,omitzero"`
}

// List describes the backups in dir, oldest first. It checks file sizes, not contents.
func List(dir string) ([]Entry, error) {
	all, err := Dir(dir).Backups(context.Background())
	if err != nil {
		return nil, err
	}
	return Entries(all), nil
}

// Entries converts stored backups to the entries that `ha backup list` shows.
func Entries(all []Stored) []Entry {
	out := []Entry{}
	for _, b := range all {
		e := Entry{Name: b.Name, State: string(b.State), Why: b.Why}
		switch b.State {
		case xtra.BackupPartial:
			e.Why = cmp.Or(b.Why, "left by an interrupted backup: ha backup delete removes it")
			if xtra.DirLocked(b.Where) {
				e.State, e.Why = "being made", ""
			}
		case xtra.BackupWhole:
			e.Cluster, e.Donor, e.MySQL, e.Executed = b.Cluster, b.Donor, b.MySQL, b.Executed.String()
			e.Began, e.Ended, e.Bytes, e.Files, e.Keys = b.Began, b.Ended, b.Bytes, len(b.Files), b.Keys
			if b.LastTest != nil {
				e.Verified = b.LastTest.At
			}
		}
		out = append(out, e)
	}
	return out
}

// Verify reads a whole backup. The error names the first file that differs from the manifest.
func Verify(ctx context.Context, path string, progress func(Progress)) (xtra.Manifest, error) {
	at := Progress{Phase: "verify"}
	if m, err := xtra.ReadManifest(path); err == nil {
		at.Total = m.Bytes
	}
	m, err := xtra.VerifyBackup(ctx, path, func(n int64) {
		at.Done += n
		progress(at)
	})
	if err != nil && !errors.Is(err, context.Canceled) {
		return m, coded.Failed("%s is damaged: %w", path, err).WithHint("`ha backup list %s` shows the other backups", filepath.Dir(filepath.Clean(path)))
	}
	return m, err
}
