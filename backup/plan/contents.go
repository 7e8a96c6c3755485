// Package plan decides which backup and which binary logs give the data of a moment, or why none do. Restores, the list
// of restorable ranges, the recovery point, the restore test and retention all ask it.
//
// Its functions are pure: they get the [Contents] of the stores, and read neither a store nor the clock. Start at
// restore.go. histories.go chooses the line of ancestry, and walk.go follows the logs along it. doubts.go finds
// the times that a wrong clock has made ambiguous.
package plan

import (
	"time"

	"ha/backup/archive"
	"ha/internal/history"
	"ha/internal/schedule"
	"ha/mysqlctl/gtid"
)

// Contents is what one or more stores contain. Of two copies of a backup or a log, the one listed first is used.
type Contents struct {
	Backups  []Backup
	Archives []archive.Index
	Clusters []Cluster
	// Unread is the error of a store or an archive that could not be read, and so may have newer data.
	Unread error
	// Now, if set, is the reader's time after the reading. Nothing in the stores can be later.
	Now time.Time
}

// Backup is a backup that was completed.
type Backup struct {
	Where   string // identifies the backup in a request and in a plan
	Cluster string
	Line    history.Line // empty for a backup of a release before 0.4.0, and if the manifest is unreadable
	Set     gtid.Set
	// Began and Copied are the start and the end of the copying. The backup has no transaction that was committed later.
	Began, Copied time.Time
	Stored        time.Time // when it was completed, by the store's clock
	Damage        string
	Renamed       bool // by an operator, which exempts it from retention
}

// Cluster is a cluster's own record in a store, or what a running cluster says about itself.
type Cluster struct {
	Line history.Line
	Seen time.Time // when it last wrote to the store
	// Archived has the transactions up to which it had stored its logs by then.
	Archived gtid.Set
	// Ended, if set, says that the cluster went on without this store.
	Ended string
}

func (b *Backup) scheduled() schedule.Backup {
	return schedule.Backup{Name: b.Where, Set: b.Set, At: b.Stored}
}

func within(a, b gtid.Set) bool { return history.Within(a, b) }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// earlier returns the earlier of t and limit. A zero limit is no limit.
func earlier(t, limit time.Time) time.Time {
	if !limit.IsZero() && limit.Before(t) {
		return limit
	}
	return t
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
