package scheduler

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ha/backup"
	"ha/backup/archive"
	"ha/internal/crypt"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// needs decides when to take an extra backup, which is needed when no existing backup can be rolled forward to now.
// A new reason triggers a backup at once. While the reason persists, the backup is repeated every restoreTestPause.
type needs struct {
	// sufficient caches the backup list as long as it shows that no extra backup is needed; otherwise it is nil.
	sufficient []backup.Stored
	served     map[string]time.Time // time of the last extra backup for each reason

	// These fields cache the archive's oldest log file and its Previous_gtids set, until that file is replaced.
	firstPath string
	firstFile os.FileInfo
	begin     gtid.Set
}

// find returns the reasons why an extra backup is needed. It ignores listing errors, which the scheduler reports separately.
func (n *needs) find(ctx context.Context, cfg *Config, store backup.Store) []string {
	begin, unlogged, repaired, lost := n.archiveBegin(ctx, cfg.Archive), cfg.Unlogged(), cfg.Repaired(), cfg.Lost()
	reasonsFor := func(all []backup.Stored) []string {
		return append(missingBackupReasons(all, cfg.Cluster(), begin, unlogged, repaired, lost), missingKeyReasons(backup.Own(all, cfg.Cluster()), cfg.Recipients)...)
	}
	if n.sufficient != nil && len(reasonsFor(n.sufficient)) == 0 {
		return nil
	}
	all, err := store.Backups(ctx)
	if err != nil {
		return nil
	}
	reasons := reasonsFor(all)
	if n.sufficient = nil; len(reasons) == 0 {
		n.sufficient = all
	}
	maps.DeleteFunc(n.served, func(reason string, _ time.Time) bool { return !slices.Contains(reasons, reason) })
	return reasons
}

// urgent reports whether any reason for an extra backup is new, or last caused a backup at least restoreTestPause ago.
func (n *needs) urgent(reasons []string) bool {
	return slices.ContainsFunc(reasons, func(reason string) bool { return time.Since(n.served[reason]) >= restoreTestPause })
}

// taken records a backup that was taken for the given reasons.
func (n *needs) taken(reasons []string) {
	n.sufficient, n.served = nil, map[string]time.Time{}
	for _, reason := range reasons {
		n.served[reason] = time.Now()
	}
}

// archiveBegin returns the Previous_gtids set of the archive's oldest binary log, or nil if it cannot be read.
func (n *needs) archiveBegin(ctx context.Context, dir string) *gtid.Set {
	if dir == "" {
		return nil
	}
	if now, err := os.Stat(n.firstPath); err == nil && os.SameFile(now, n.firstFile) && now.Size() >= n.firstFile.Size() {
		return &n.begin
	}
	logs := archive.Open(dir, "")
	names, err := logs.Names(ctx)
	if err != nil || len(names) == 0 {
		return nil
	}
	path := filepath.Join(dir, names[0])
	file, err := os.Stat(path)
	if err != nil {
		path = filepath.Join(dir, archive.PiecesDir, names[0])
		file, err = os.Stat(path)
	}
	if err != nil {
		return nil
	}
	head, err := archive.Head(ctx, logs, names[0])
	if err != nil {
		return nil
	}
	n.firstPath, n.firstFile, n.begin = path, file, head.Before
	return &n.begin
}

// missingBackupReasons returns the reasons why no backup can be rolled forward to the present.
func missingBackupReasons(all []backup.Stored, cluster string, begin *gtid.Set, unlogged, repaired, lost time.Time) (reasons []string) {
	own := backup.Own(all, cluster)
	noneSince := func(t time.Time) bool {
		return !slices.ContainsFunc(own, func(b backup.Stored) bool { return !b.Began.Before(t) })
	}
	for _, b := range slices.Backward(all) {
		if b.Cluster == cluster && b.LastTest != nil && b.LastTest.Damage != "" && noneSince(b.Began) {
			reasons = append(reasons, "the last backup, "+b.Name+", is damaged")
			break
		}
	}
	if len(own) == 0 { // the schedule takes the first backup at once anyway
		return reasons
	}
	if len(backup.Find(own, begin, binlog.Until{})) == 0 { // happens on a new host, or after the archive directory was moved away
		reasons = append(reasons, "the archive begins after the last backup, so point-in-time recovery is impossible until a new backup is taken")
	}
	if noneSince(unlogged) {
		reasons = append(reasons, "data bypassed the binary log at "+unlogged.UTC().Format(time.RFC3339)+", so no later point in time can be restored until a new backup is taken")
	}
	if noneSince(repaired) {
		reasons = append(reasons, "the rows of a replica differed until "+repaired.UTC().Format(time.RFC3339)+", so earlier backups and logs from that replica may be wrong")
	}
	if noneSince(lost) {
		reasons = append(reasons, "a failover may have lost data at "+lost.UTC().Format(time.RFC3339)+", so earlier backups may have transactions that the cluster lacks")
	}
	return reasons
}

// missingKeyReasons returns a reason for an extra backup if encryption has been turned on, or the keys have changed.
func missingKeyReasons(own []backup.Stored, to crypt.Recipients) []string {
	current := func(b backup.Stored) bool { return b.Packed != nil && to.Same(b.Packed.Recipients) }
	if len(to) == 0 || len(own) == 0 || slices.ContainsFunc(own, current) {
		return nil
	}
	return []string{"no backup is encrypted to the keys in backup.recipients yet"}
}
