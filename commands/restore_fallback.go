package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"ha/backup"
	"ha/backup/archive"
	"ha/internal/coded"
	"ha/xtra"
)

// withEarlier returns the backup directory that r names, followed by the cluster's earlier backups next to it, newest first.
func withEarlier(ctx context.Context, r *backup.Restore) (found []backupChoice, err error) {
	place := backupLocation{Store: backup.Dir(backup.LocationOf(r.Backup))}
	all, err := place.Backups(ctx)
	if err != nil {
		return nil, err
	}
	var logs archive.Logs
	if r.Logs != "" {
		logs = archive.Dir(r.Logs)
	}
	named := backup.Stored{Backup: xtra.Backup{Name: filepath.Base(r.Backup)}, Where: r.Backup}
	if i := slices.IndexFunc(all, func(b backup.Stored) bool { return b.Name == named.Name }); i >= 0 {
		named = all[i]
	}
	found = []backupChoice{{place, named, logs}}
	for _, b := range backup.Find(all, nil, r.Until) {
		if b.Name < named.Name && sameCluster(&named, &b) {
			found = append(found, backupChoice{place, b, logs})
		}
	}
	return found, nil
}

// sameCluster reports whether b belongs to the cluster of the intact backup whole. If b's manifest is unreadable, its name decides.
func sameCluster(b, whole *backup.Stored) bool {
	return b.Cluster == whole.Cluster || b.Cluster == "" && strings.Contains(b.Name, "-"+whole.Cluster)
}

// skipDamaged returns an HA-BAD-BACKUP error if the restore would have used a backup that the listing shows as damaged: the
// named one, or a packed backup that is newer than the first choice. If another location has an intact copy of
// such a backup, it makes that the first choice instead.
func skipDamaged(ctx context.Context, places []backupLocation, found []backupChoice, named string, until backup.Until) ([]backupChoice, error) {
	for _, p := range places {
		all, _ := p.Backups(ctx) // the search for suitable backups has reported the error
		for _, b := range slices.Backward(all) {
			if b.State != xtra.BackupBroken || named != b.Name && (named != "" || !wouldBeChosen(b, found, until)) {
				continue
			}
			if i := slices.IndexFunc(found, func(f backupChoice) bool { return f.Name >= b.Name && sameCluster(&b, &f.Stored) }); i >= 0 {
				return slices.Concat(found[i:i+1], found[:i], found[i+1:]), nil
			}
			hint := "`ha backup list` shows the other backups"
			if named != "" || len(found) > 0 {
				hint = "add --fallback to restore the newest moment that is intact; " + hint
			}
			return found, coded.Refused(coded.CodeBadBackup, "%s is damaged: %s", b.Where, b.Why).WithHint("%s", hint)
		}
	}
	return found, nil
}

// wouldBeChosen reports whether the damaged packed backup b would come before the first of the found backups if it were intact.
func wouldBeChosen(b backup.Stored, found []backupChoice, until backup.Until) bool {
	b.State = xtra.BackupWhole
	if len(backup.Find([]backup.Stored{b}, nil, until)) == 0 {
		return false
	}
	if len(found) == 0 {
		return b.Packed != nil
	}
	first := &found[0].Stored
	return (b.Packed != nil || first.Packed != nil) && b.Name > first.Name && sameCluster(&b, first)
}

// checkNewest warns if a restore to the end of the logs may not reach the newest moment. failed is the first error of the
// search for backups and archives. If that error has left the restore without any logs, it needs --fallback.
func checkNewest(w io.Writer, chosen backupChoice, failed error, fallback bool) error {
	unreadable := failed != nil && coded.Word(failed) != coded.CodeNoBackup
	switch archives := chosen.backupLocation.logs; {
	case unreadable && chosen.logs == nil && !fallback && !errors.Is(failed, fs.ErrNotExist): // a new host lacks the directories
		return coded.Failed("%w", failed).WithHint("correct that, or add --fallback to restore %s without the binary logs", chosen.Where)
	case unreadable:
		fmt.Fprintf(w, "warning: later backups or binary logs may exist: %s\n", failed)
	case chosen.logs != nil && chosen.logs != archives[0]:
		fmt.Fprintf(w, "warning: the archive %s has later transactions, but no backup can be rolled forward with it\n", archives[0])
	}
	return nil
}

// worse returns the first error, unless that only says that a location is empty or missing and the second says more.
func worse(first, second error) error {
	empty := func(err error) bool { return coded.Word(err) == coded.CodeNoBackup || errors.Is(err, fs.ErrNotExist) }
	if first == nil || empty(first) && second != nil && !empty(second) {
		return second
	}
	return first
}
