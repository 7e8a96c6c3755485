package backup

import (
	"cmp"
	"context"
	"time"

	"ha/xtra"
)

// Entry describes a backup, without the list of its files.
type Entry struct {
	Name     string    `json:"name"`
	State    string    `json:"state"` // whole, partial, being made, broken
	Why      string    `json:"why,omitempty"`
	Cluster  string    `json:"cluster,omitempty"`
	History  string    `json:"history,omitempty"`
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
	// ChecksumsOnly is true if that test compared the checksums but did not restore the backup.
	ChecksumsOnly bool `json:"checksums_only,omitempty"`
	// The remaining fields are set for a packed backup.
	Stored     int64    `json:"stored_bytes,omitempty"`
	Base       string   `json:"base,omitempty"` // the backup that an incremental backup builds on
	Recipients []string `json:"recipients,omitempty"`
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
			e.Began, e.Ended, e.Bytes, e.Files, e.Keys = b.Began, b.Ended, b.Bytes, b.FileCount(), b.Keys
			e.History = b.History().ID
			if b.LastTest != nil {
				e.Verified, e.ChecksumsOnly = b.LastTest.At, b.LastTest.ChecksumsOnly
			}
			if p := b.Packed; p != nil {
				e.Stored = p.Stored
				e.Base = p.Base
				e.Recipients = p.Recipients
			}
		}
		out = append(out, e)
	}
	return out
}
