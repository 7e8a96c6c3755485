// This file reads what the stores contain, for the planner.

package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"

	"ha/backup/archive"
	"ha/backup/pack"
	"ha/backup/plan"
	"ha/internal/crypt"
	"ha/internal/history"
	"ha/xtra"
)

// Locations are the places that have backups and archived logs.
type Locations struct {
	Stores []Store
	// ArchiveDir is an archive on this host, or "". Its logs are preferred to their copies in a store.
	ArchiveDir string
	Keys       crypt.IdentityFile
	// Running is the line of the running cluster that the caller acts for, if any.
	Running history.Line
	// Indexer, if set, spares repeated readings the headers of the logs.
	Indexer *archive.Indexer
}

// Catalog is what some locations contained when they were read.
type Catalog struct {
	plan.Contents
	// Stored has all backups, including unfinished ones.
	Stored []Stored

	stores  map[string]Store         // by Stored.Where
	logs    map[string]archive.Logs  // by Index.Where
	records map[string]ClusterRecord // the newest of each cluster
}

func (l *Locations) newCatalog() *Catalog {
	c := &Catalog{stores: map[string]Store{}, logs: map[string]archive.Logs{}, records: map[string]ClusterRecord{}}
	if len(l.Running) > 0 {
		c.Clusters = []plan.Cluster{{Line: l.Running}}
	}
	return c
}

// Read lists the locations. Its first error is in Unread, because the other locations may suffice.
func (l *Locations) Read(ctx context.Context) *Catalog {
	c := l.newCatalog()
	l.readBackups(ctx, c)
	l.readArchives(ctx, c)
	c.Now = time.Now()
	return c
}

// bucket returns the first store that is not a directory, or nil.
func (l *Locations) bucket() Store {
	for _, s := range l.Stores {
		if _, isDir := s.(Dir); !isDir {
			return s
		}
	}
	return nil
}

func (l *Locations) readBackups(ctx context.Context, c *Catalog) {
	for i, s := range l.Stores {
		all, err := s.Backups(ctx)
		if _, isDir := s.(Dir); isDir && errors.Is(err, fs.ErrNotExist) && i < len(l.Stores)-1 { // a new host lacks it, and the last store has the same backups
			continue
		}
		for _, b := range all {
			c.addBackup(s, b)
		}
		if err == nil {
			err = c.addRecords(ctx, s)
		}
		c.Unread = cmp.Or(c.Unread, err)
	}
}

func (l *Locations) readArchives(ctx context.Context, c *Catalog) {
	var all []archive.Logs
	var local error
	if l.ArchiveDir != "" {
		found, err := archive.All(l.ArchiveDir, l.Keys)
		all, local = found, err
	}
	for _, s := range l.Stores {
		found, err := s.Archives(ctx, l.Keys)
		c.Unread = cmp.Or(c.Unread, err)
		all = append(all, found...)
	}
	if len(all) == 0 && l.bucket() == nil || !errors.Is(local, fs.ErrNotExist) { // a new host lacks the directory
		c.Unread = cmp.Or(c.Unread, local)
	}
	indexer := cmp.Or(l.Indexer, new(archive.Indexer))
	for _, logs := range all {
		switch x, err := indexer.Read(ctx, logs); {
		case err != nil:
			c.Unread = cmp.Or(c.Unread, fmt.Errorf("binary logs in %s: %w", logs, err))
		case len(x.Logs) > 0 || len(x.Line) > 0:
			c.Archives, c.logs[x.Where] = append(c.Archives, x), logs
		}
	}
}

func (c *Catalog) addRecords(ctx context.Context, s Store) error {
	all, err := readRecords(ctx, s)
	for _, r := range all {
		c.addRecord(r)
	}
	return err
}

func (c *Catalog) addRecord(r ClusterRecord) {
	if len(r.Line) == 0 {
		return
	}
	c.Clusters = append(c.Clusters, plan.Cluster{Line: r.Line, Seen: r.At, Archived: r.Archived, Ended: r.Ended})
	id := r.Line.Current().Cluster
	other := c.records[id]
	if other.At.After(r.At) {
		r, other = other, r
	}
	if r.HostBackup == nil { // a donor does not know them
		r.HostBackup = other.HostBackup
	}
	r.Differed = r.Differed.with(other.Differed)
	c.records[id] = r
}

// nameParts matches the time and the cluster in a backup's name.
var nameParts = regexp.MustCompile(`^(\d{8}T\d{6}Z)-([^-.]+)`)

// clusterAndTime returns the cluster and the beginning of a backup, from its name if it has no manifest that fits.
func (k *Stored) clusterAndTime() (cluster string, began time.Time) {
	parts := nameParts.FindStringSubmatch(k.Name)
	if k.State == xtra.BackupWhole || parts == nil || parts[2] == k.Cluster {
		return k.Cluster, k.Began
	}
	began, _ = time.Parse("20060102T150405Z", parts[1])
	return parts[2], began
}

// Owner returns the cluster that a backup belongs to, or "" if neither its manifest nor its name tells.
func (k *Stored) Owner() string {
	cluster, _ := k.clusterAndTime()
	return cluster
}

func (c *Catalog) addBackup(s Store, b Stored) {
	c.Stored, c.stores[b.Where] = append(c.Stored, b), s
	record := decodeRecord(b.ClusterRecord)
	k := plan.Backup{Where: b.Where, Line: record.Line, Set: b.Executed, Stored: b.At, Renamed: b.Name != b.Manifest.Name}
	k.Cluster, k.Began = b.clusterAndTime()
	k.Copied = cmp.Or(b.Copied, b.Ended, k.Began)
	switch {
	case b.State == xtra.BackupWhole:
		c.addRecord(record)
	case b.State == xtra.BackupPartial || k.Cluster == "":
		return
	default:
		k.Damage = b.Why
	}
	c.Backups = append(c.Backups, k)
}

// breakChain marks a backup in a store as damaged, and every backup that builds on it.
func (c *Catalog) breakChain(s Store, damage *pack.DamageError) {
	index := byName(c.In(s).Stored)
	for _, b := range index {
		i := slices.IndexFunc(c.Backups, func(k plan.Backup) bool { return k.Where == b.Where })
		if i >= 0 && (b.Name == damage.Backup || slices.Contains(basesOf(b, index), damage.Backup)) {
			c.Backups[i].Damage = damage.Error()
		}
	}
}

// Logs returns the archive with the given location.
func (c *Catalog) Logs(where string) archive.Logs { return c.logs[where] }

// Listed returns the logs of the archive with the given location.
func (c *Catalog) Listed(where string) []archive.Log {
	for _, x := range c.Archives {
		if x.Where == where {
			return x.Logs
		}
	}
	return nil
}

// In returns the catalog with the backups of only one store.
func (c *Catalog) In(s Store) *Catalog {
	out := *c
	out.Backups = slices.DeleteFunc(slices.Clone(c.Backups), func(b plan.Backup) bool { return c.stores[b.Where] != s })
	out.Stored = slices.DeleteFunc(slices.Clone(c.Stored), func(b Stored) bool { return c.stores[b.Where] != s })
	return &out
}

// History returns the history that a backup names, or the zero value.
func (k *Stored) History() history.History { return decodeRecord(k.ClusterRecord).Line.Current() }

// LastTested returns the intact backup whose restore test is the newest, or nil.
func LastTested(all []Stored) (last *Stored) {
	for i, b := range all {
		if b.State == xtra.BackupWhole && b.LastTest != nil && (last == nil || b.LastTest.At.After(last.LastTest.At)) {
			last = &all[i]
		}
	}
	return last
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// DescribeOthers says which other clusters have backups next to those of the given line, or returns "".
func DescribeOthers(all []Stored, own history.Line) string {
	var others []string
	where := ""
	for _, b := range all {
		switch {
		case b.State != xtra.BackupWhole || own.Current().Owns(b.Cluster):
		case b.History().Owns(own.Current().Cluster): // see Rivals
		case !slices.Contains(others, b.Cluster):
			others, where = append(others, b.Cluster), LocationOf(b.Where)
		}
	}
	if len(others) == 0 {
		return ""
	}
	return where + " also has backups of another cluster (" + strings.Join(others, ", ") + "), which this one never changes or deletes"
}
