// Package history names the sequences of transactions that a cluster's data have gone through. GTID sets cannot do
// that: unrelated clusters may use the same GTIDs, and after a restore two sequences continue from the same set.
//
// The replicated state has the cluster's [Line], backups and archives carry a copy, and backup/plan follows it.
package history

import (
	"fmt"
	"slices"
	"time"

	"ha/mysqlctl/gtid"
)

// Cause is what began a history. It is empty for the first history of data that were not restored.
type Cause string

// The causes of a new history.
const (
	Restore  Cause = "restore"
	Reset    Cause = "reset"    // the primary's GTIDs were reset
	Failover Cause = "failover" // a failover that may have lost data
	Rollback Cause = "rollback" // the cluster turned out to lack archived transactions, as after a return to a snapshot
)

// History is a sequence of transactions in which each GTID has one meaning.
type History struct {
	// ID is the cluster's ID with a suffix.
	ID      string    `json:"id"`
	Cluster string    `json:"cluster"`
	Parent  string    `json:"parent,omitempty"`
	Cause   Cause     `json:"cause,omitempty"`
	Began   time.Time `json:"began,omitzero"`
	// Fork has the parent's transactions that this history began with. It is empty if the parent's backups and
	// logs do not lead to this history, as after a reset.
	Fork gtid.Set `json:"fork,omitzero"`

	// RestoredTo is the moment of the parent that a restore reached, and RestoredBefore the GTID that it stopped at, if any.
	RestoredTo     time.Time `json:"restored_to,omitzero"`
	RestoredBefore string    `json:"restored_before,omitempty"`
	// Beside is true for a copy that was restored while its original was running.
	Beside bool `json:"beside,omitempty"`
	// Forgot is a later history of the same cluster that a rollback has left.
	Forgot string `json:"forgot,omitempty"`
	// Replaces lists the lost clusters whose backups and routers this cluster has taken over.
	Replaces []string `json:"replaces,omitempty"`
}

// First returns the first history of a cluster, without its origin.
func First(cluster string) History { return History{ID: cluster + "-1", Cluster: cluster} }

// Owns reports whether this history's cluster is the given one, or has replaced it.
func (h History) Owns(cluster string) bool {
	return cluster == h.Cluster || slices.Contains(h.Replaces, cluster)
}

// Origin says how the history began, or returns "" for a first history.
func (h History) Origin() string {
	at := h.Began.UTC().Format(time.RFC3339)
	switch {
	case h.Cause == Reset:
		return "began when the GTIDs were reset at " + at
	case h.Cause == Failover:
		return "began with a failover that may have lost data at " + at
	case h.Cause == Rollback:
		return "began at " + at + ", when the cluster turned out to lack archived transactions"
	case h.Cause != Restore:
		return ""
	case len(h.Replaces) > 0:
		return "restored from " + h.Parent + " at " + at + " as its replacement"
	}
	return "restored from " + h.Parent + " at " + at + " as a copy"
}

// Line is a history with its ancestors, oldest first. It is never modified.
type Line []History

// maxLine limits the size of a line. Older ancestors are still named by their own backups and archives.
const maxLine = 32

// Current returns the newest history, or the zero value if the line is empty.
func (l Line) Current() History {
	if len(l) == 0 {
		return History{}
	}
	return l[len(l)-1]
}

// With returns the line that continues with h.
func (l Line) With(h History) Line {
	h.Parent = l.Current().ID
	return append(slices.Clone(l[max(0, len(l)-maxLine+1):]), h)
}

// Forked returns the line that continues with a new history of the same cluster. The suffix must be unique in it.
func (l Line) Forked(suffix string, cause Cause, unixMilli int64, fork gtid.Set) Line {
	now := l.Current()
	h := History{
		ID:       fmt.Sprintf("%s-%s", now.Cluster, suffix),
		Cluster:  now.Cluster,
		Cause:    cause,
		Began:    time.UnixMilli(unixMilli).UTC(),
		Replaces: now.Replaces,
	}
	if !fork.IsEmpty() {
		h.Fork = fork
	}
	return l.With(h)
}

// Within reports whether the transactions in a all precede or equal those in b. A MariaDB server that began with a
// copy may know only the latest GTID of each domain.
func Within(a, b gtid.Set) bool {
	if b.Contains(a) {
		return true
	}
	latest := a.Latest()
	for _, g := range latest {
		if !b.Has(g.Parts()) {
			return false
		}
	}
	return len(latest) > 0
}
