package scheduler

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ha/backup"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/internal/history"
	"ha/raftfsm"
)

// needs decides when to take an extra backup, which is needed when no existing backup can be rolled forward to now.
// A new reason triggers a backup at once. While the reason persists, the backup is repeated every restoreTestPause.
type needs struct {
	served    map[string]time.Time // time of the last extra backup for each reason
	badLogs   time.Time            // when a restore test last failed on the logs
	redated   time.Time            // when a backup was last taken for misdatedReason, which an application can cause at will
	hadBackup bool
	others    raftfsm.Problem // which other clusters use the store

	// checked is when the stores last showed no reason, and events is what had happened by then.
	checked time.Time
	events  events
}

// events are the last times at which something happened that calls for a new backup.
type events struct {
	unlogged, repaired, upgraded, badLogs time.Time
	tableVariables                        string // their present values
}

// recheckEvery is how often the stores are listed although nothing has happened.
const recheckEvery = 5 * time.Minute

const misdatedReason = "commits or backups are dated in the future, so a restore needs a GTID until a new backup is taken"

// find returns the reasons why an extra backup is needed. It ignores listing errors, which the scheduler reports separately.
func (n *needs) find(ctx context.Context, cfg *Config, store backup.Store) []string {
	var variables map[string]string
	if cfg.TableVariables != nil {
		variables = cfg.TableVariables(ctx)
	}
	now := events{cfg.Unlogged(), cfg.Repaired(), cfg.Upgraded(), n.badLogs, fmt.Sprint(variables)}
	if now == n.events && time.Since(n.checked) < recheckEvery && (cfg.Stuck == nil || !cfg.Stuck()) {
		return nil
	}
	from := cfg.Safe // a backup in the directory is about to be uploaded
	if from.Stores[0] != store {
		from.Stores = []backup.Store{store, from.Stores[0]}
	}
	c := from.Read(ctx)
	own := backup.Own(c.Stored, cfg.history().Cluster)
	reasons := append(missingBackupReasons(c.Stored, cfg.history(), now), missingKeyReasons(own, cfg.Recipients)...)
	reasons = append(reasons, changedVariableReasons(own, variables)...)
	if len(reasons) == 0 && c.Unread == nil {
		if len(own) == 0 && n.hadBackup {
			reasons = append(reasons, "the cluster's backups have disappeared from "+store.String())
		} else if _, why := plan.RecoveryPoint(&c.Contents, cfg.history().ID); why != "" && cfg.Archiving != nil {
			reasons = append(reasons, "point-in-time recovery up to the present is impossible until a new backup is taken")
		} else if cfg.Archiving != nil && time.Since(n.redated) >= restoreTestPause && plan.Misdated(&c.Contents, cfg.history().ID) != "" {
			reasons = append(reasons, misdatedReason)
		}
	}
	n.others = foreignBackups(c, from.Running)
	n.events = now
	n.checked = time.Time{}
	n.hadBackup = n.hadBackup || len(own) > 0
	if len(reasons) == 0 && c.Unread == nil {
		n.checked = time.Now()
	}
	maps.DeleteFunc(n.served, func(reason string, _ time.Time) bool { return c.Unread == nil && !slices.Contains(reasons, reason) })
	return reasons
}

// foreignBackups describes the backups of other clusters. The text is empty if there are none.
func foreignBackups(c *backup.Catalog, own history.Line) raftfsm.Problem {
	p := raftfsm.Problem{Code: coded.CodeBackupForeign, Text: backup.DescribeOthers(c.Stored, own)}
	if p.Text != "" && plan.CoversOthers(&c.Contents, own.Current().ID) {
		p.Next = "by its GTIDs this cluster already has their data: delete their backups once you no longer need them, or use another store"
	}
	return p
}

// urgent reports whether any reason for an extra backup is new, or last caused a backup at least restoreTestPause ago.
func (n *needs) urgent(reasons []string) bool {
	return slices.ContainsFunc(reasons, func(reason string) bool { return time.Since(n.served[reason]) >= restoreTestPause })
}

// taken records a backup that was taken for the given reasons.
func (n *needs) taken(reasons []string) {
	n.checked, n.served = time.Time{}, map[string]time.Time{}
	for _, reason := range reasons {
		n.served[reason] = time.Now()
		if reason == misdatedReason {
			n.redated = time.Now()
		}
	}
}

// missingBackupReasons returns the reasons why no backup can be rolled forward to the present.
func missingBackupReasons(all []backup.Stored, h history.History, last events) (reasons []string) {
	cluster, unlogged, repaired := h.Cluster, last.unlogged, last.repaired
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
	if noneSince(unlogged) {
		reasons = append(reasons,
			"data bypassed the binary log at "+unlogged.UTC().Format(time.RFC3339)+", so no later point in time can be restored until a new backup is taken")
	}
	if noneSince(repaired) {
		reasons = append(reasons,
			"the rows of a replica differed until "+repaired.UTC().Format(time.RFC3339)+", so earlier backups and logs from that replica may be wrong")
	}
	if noneSince(last.upgraded) {
		reasons = append(reasons, "the last backup is from before the upgrade, and older releases do not check that the logs after it can be replayed")
	}
	if noneSince(last.badLogs) {
		reasons = append(reasons, "the restore test could not replay the logs after the last backup")
	}
	if !slices.ContainsFunc(own, func(b backup.Stored) bool {
		return b.History().ID == h.ID || b.History().ID == "" && !b.Began.Before(h.Began)
	}) {
		reasons = append(reasons, "there is no backup yet of the history that "+h.Origin())
	}
	return reasons
}

// changedVariableReasons returns a reason for each variable that shapes tables and has changed since the last backup.
// Later logs would be replayed with its former value.
func changedVariableReasons(own []backup.Stored, now map[string]string) (reasons []string) {
	if len(own) == 0 {
		return nil
	}
	last := slices.MaxFunc(own, func(a, b backup.Stored) int { return a.Began.Compare(b.Began) })
	for _, change := range backup.ChangedVariables(last.TableVariables(), now) {
		reasons = append(reasons, change+" since the last backup")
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
