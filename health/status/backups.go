// This file compares the backup work that the cluster remembers with the work that its members report.

package status

import (
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// dutyGrace is how long a member may take to begin the backup work after the store or the worker has changed.
const dutyGrace = 30 * time.Second

// backupJob is one of the two parts of the backup work.
type backupJob struct {
	code string
	what string // completes "no node ..."
	// host has had the job in its own ha.toml. It is nil if none has, or if the cluster's settings define the job.
	host *api.BackupHost
	done func(*raftfsm.Report) bool
}

func backupJobs(d api.BackupDuty) (schedule, archive backupJob) {
	covers := func(places []string) bool {
		return d.Store == "" && len(places) > 0 || slices.Contains(places, d.Store)
	}
	schedule = backupJob{coded.CodeBackupOld, "takes scheduled backups", d.Scheduled, func(r *raftfsm.Report) bool {
		if r.Backups == nil { // release 0.3.0
			return d.Store == "" && r.RecoveryPoint != nil
		}
		return covers(r.Backups.Schedules)
	}}
	archive = backupJob{coded.CodeRecoveryPoint, "archives the binary logs", d.Archived, func(r *raftfsm.Report) bool {
		switch {
		case archiveStuck(r):
			return false
		case r.Backups == nil:
			return d.Store == "" && (r.RecoveryPoint != nil || !r.Archived.IsZero())
		}
		return covers(r.Backups.Archives)
	}}
	return schedule, archive
}

// archiveStuck reports whether a node's archive cannot go on without an operator.
func archiveStuck(r *raftfsm.Report) bool {
	return raftfsm.HasProblem(r, coded.CodeArchiveGap) || raftfsm.HasProblem(r, coded.CodeArchiveDiverged)
}

func backupsLate(r *raftfsm.Report) bool { return r.Backups != nil && r.Backups.Late }

// stuckArchives returns the members whose archives cannot go on, unless another member archives.
func (b *statusBuilder) stuckArchives(archive backupJob) []raftfsm.Member {
	if len(b.liveMembers(archive.done)) > 0 {
		return nil
	}
	return b.liveMembers(archiveStuck)
}

// backupIssues reports backups that are late, and backup work that no member does.
func (b *statusBuilder) backupIssues() {
	if !b.Quorum { // the members that this agent cannot reach may be doing the work
		return
	}
	for _, m := range b.liveMembers(backupsLate) {
		if !raftfsm.HasProblem(b.Reports[m.ID].Report, coded.CodeBackupOld) {
			b.issue(api.Warning, coded.CodeBackupOld, m.Name, "", "%s has missed two scheduled backups in a row", m.Name)
		}
	}
	duty := api.BackupDutyOf(&b.State)
	schedule, archive := backupJobs(duty)
	b.jobIssue(duty, schedule)
	if stuck := b.stuckArchives(archive); len(stuck) > 0 {
		b.issue(api.Warning, archive.code, stuck[0].Name, "follow the advice in the HA-ARCHIVE issue of "+stuck[0].Name,
			"no node %s: the archive of %s cannot continue", archive.what, stuck[0].Name)
		return
	}
	b.jobIssue(duty, archive)
}

// liveMembers returns the members that have a recent report which matches.
func (b *statusBuilder) liveMembers(match func(*raftfsm.Report) bool) []raftfsm.Member {
	return slices.DeleteFunc(slices.Clone(b.members), func(m raftfsm.Member) bool { return !b.up(m.ID) || !match(b.Reports[m.ID].Report) })
}

func (b *statusBuilder) dutyJustChanged(duty api.BackupDuty) bool {
	return !duty.Since.IsZero() && b.Now.Sub(duty.Since).Abs() < dutyGrace // Since may come from another host's clock
}

// isUndone reports whether the cluster has had a job, and no member does it now.
func (b *statusBuilder) isUndone(duty api.BackupDuty, job backupJob) bool {
	wanted := duty.Store != "" || job.host != nil
	return wanted && !b.dutyJustChanged(duty) && !b.workIsMoving(duty) && len(b.liveMembers(job.done)) == 0
}

func (b *statusBuilder) jobIssue(duty api.BackupDuty, job backupJob) {
	if !b.isUndone(duty, job) {
		return
	}
	var why, next string
	if duty.Store != "" {
		why, next = b.whyNoWorker(duty)
	} else {
		why, next = b.whyHostStopped(job.host)
	}
	b.issue(api.Warning, job.code, "", next+"; to do without backups, run `ha backup config --off`", "no node %s: %s", job.what, why)
}

// workIsMoving reports whether the worker was lost a moment ago, and another member can take its place.
func (b *statusBuilder) workIsMoving(duty api.BackupDuty) bool {
	last := b.Reports[duty.Worker]
	return last.Report != nil && !b.up(duty.Worker) && last.Age < b.deadAfter+dutyGrace &&
		len(b.liveMembers(func(r *raftfsm.Report) bool { return r.Backups != nil && r.Backups.Able })) > 0
}

func (b *statusBuilder) whyNoWorker(duty api.BackupDuty) (why, next string) {
	switch worker := b.name(duty.Worker); {
	case worker == "":
		why, next = "no member can do that for "+duty.Store, "let a healthy data node reach the store, or correct the settings with `ha backup config`"
	case !b.up(duty.Worker):
		why, next = worker+" is to do that for "+duty.Store+", but does not answer", "start the agent on "+worker+", or let another data node reach the store"
	default:
		why, next = worker+" is to do that for "+duty.Store+", but has not begun", "read the log of the agent on "+worker+
			", and check the settings with `ha backup config`"
	}
	causes := []string{why}
	for _, m := range b.liveMembers(func(r *raftfsm.Report) bool { return r.Backups != nil && r.Backups.Unable != "" }) {
		causes = append(causes, m.Name+": "+b.Reports[m.ID].Report.Backups.Unable)
	}
	return strings.Join(causes, "; "), next
}

// defineBackups is the advice for backups that depend on one host.
const defineBackups = "define the backups for the whole cluster with `ha backup config`"

func (b *statusBuilder) whyHostStopped(host *api.BackupHost) (why, next string) {
	did := host.Node + " did that for " + host.Place
	switch i := slices.IndexFunc(b.members, func(m raftfsm.Member) bool { return m.Name == host.Node }); {
	case i < 0:
		return did + ", but is no longer a member", defineBackups
	case !b.up(b.members[i].ID):
		return did + ", but does not answer", "start the agent on " + host.Node + ", or " + defineBackups
	}
	return did + ", but no longer does", "check [backup] and [archive] in the ha.toml of " + host.Node + ", or " + defineBackups
}

// RemovalWarnings warns of the backup work that would end with a member's removal.
func RemovalWarnings(s *raftfsm.State, v *raftfsm.View, removed raftfsm.Member) []api.Issue {
	another := func(match func(*raftfsm.Report) bool) bool {
		return slices.ContainsFunc(s.Members, func(m raftfsm.Member) bool {
			n := v.Node(m.ID)
			return m.ID != removed.ID && !m.Leaving && n.Live(s) && match(n.Report)
		})
	}
	warn := func(what, next string) []api.Issue {
		return []api.Issue{{Code: coded.CodeRecoveryPoint, Severity: api.Warning, Node: removed.Name,
			Text: removed.Name + " is the only node that " + what, Next: "later writes cannot be restored unless you " + next}}
	}
	duty, last := api.BackupDutyOf(s), v.Node(removed.ID).Report
	if duty.Store != "" {
		able := func(r *raftfsm.Report) bool { return r != nil && r.Backups != nil && r.Backups.Able }
		if duty.Worker != removed.ID && !able(last) || another(able) {
			return nil
		}
		return warn("can take the backups for "+duty.Store, "let another data node reach that store")
	}
	var ending []string
	schedule, archive := backupJobs(duty)
	for _, job := range []backupJob{schedule, archive} {
		if had := job.host != nil && job.host.Node == removed.Name || last != nil && job.done(last); had && !another(job.done) {
			ending = append(ending, job.what)
		}
	}
	if len(ending) == 0 {
		return nil
	}
	return warn(strings.Join(ending, " and "), defineBackups+" (on "+removed.Name+", --adopt takes them from its ha.toml)")
}
