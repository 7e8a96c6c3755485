// This file looks for signs that a history has more data than a walk has reached.

package plan

import (
	"fmt"
	"slices"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// shortfall is why a walk ends before its history does.
type shortfall struct {
	code, text string
	damaged    *Step // the damaged log at which the walk ends, if any
}

// lacks reports whether data with the given GTIDs and time are newer than the walk's. Older data with a GTID of their
// own, such as a replica's errant transaction, are not.
func (w *walk) lacks(set gtid.Set, at time.Time) bool {
	return !within(set, w.have) && (within(w.have, set) || !at.Before(w.moment().Truncate(time.Second)))
}

// moment returns the newest time whose data the walk has.
func (w *walk) moment() time.Time { return later(w.reach, w.began()) }

// began returns when the backup began. If that date is in the future, it returns the backup's last known commit.
func (w *walk) began() time.Time {
	if Future(w.Began, w.times.now) {
		return slices.MinFunc([]time.Time{w.newest, w.reach}, time.Time.Compare)
	}
	return w.Began
}

// shortfall returns nil if nothing in the stores is newer than the walk's data.
func (r route) shortfall(w *walk) *shortfall {
	if s := r.newerBackup(w); s != nil {
		return s
	}
	for _, l := range r[w.leg:] {
		if !l.limit.IsEmpty() && within(l.limit, w.have) {
			continue
		}
		for _, x := range l.archives {
			if s := l.newerLogs(w, x); s != nil {
				return s
			}
		}
		for _, x := range l.doubtful {
			if end := x.End(); w.lacks(end.After, end.Last) {
				return &shortfall{
					code: coded.CodeBadLog,
					text: fmt.Sprintf("the archive %[1]s is from an earlier release, and may belong to another history; "+
						"if it belongs to this one, add --binlogs %[1]s", x.Where),
				}
			}
		}
		if !l.limit.IsEmpty() {
			return l.gapTo(l.limit, w)
		}
		if l.ended != "" {
			return &shortfall{code: coded.CodeLogGap, text: "this store lacks the cluster's later writes: " + l.ended}
		}
		if w.lacks(l.archived, time.Time{}) {
			return &shortfall{
				code: coded.CodeLogGap,
				text: fmt.Sprintf("the cluster had archived the transactions %s, but no archive here has them", l.archived.Beyond(w.have)),
			}
		}
		for _, fork := range l.forks {
			if w.lacks(fork, time.Time{}) {
				return l.gapTo(fork, w)
			}
		}
	}
	return nil
}

func (l *leg) gapTo(set gtid.Set, w *walk) *shortfall {
	return &shortfall{code: coded.CodeLogGap, text: fmt.Sprintf("the archives of the history %s lack the transactions %s", l.ID, set.Beyond(w.have))}
}

// newerBackup finds a damaged backup whose data the walk does not reach.
func (r route) newerBackup(w *walk) *shortfall {
	for _, l := range r[w.leg:] {
		for _, k := range l.backups {
			if k.Damage == "" || !l.includes(k.Set) {
				continue
			}
			if w.lacks(k.Set, k.Began) || (l.left.IsZero() && k.Began.After(w.moment())) {
				return &shortfall{code: coded.CodeBadBackup, text: k.Where + " is damaged: " + k.Damage}
			}
		}
	}
	return nil
}

// newerLogs finds transactions that an archive has, or has had, beyond the walk.
func (l *leg) newerLogs(w *walk, x *archive.Index) *shortfall {
	var damage *shortfall // the first since the last log that the walk has
	unknownEnd := false
	for i := range x.Logs {
		log := &x.Logs[i]
		switch unknownEnd = log.Damage != "" && log.After.IsEmpty(); {
		case !unknownEnd && within(log.After, w.have):
			damage = nil
		case damage != nil:
		case log.Missing:
			damage = &shortfall{code: coded.CodeLogGap, text: log.Damage}
		case log.Damage != "":
			damage = &shortfall{code: coded.CodeBadLog, text: log.Damage}
			if l.limit.IsEmpty() {
				damage.damaged = &Step{Archive: x.Where, Log: log}
			}
		case w.have.Contains(log.Before):
			damage = &shortfall{
				code: coded.CodeBadLog,
				text: fmt.Sprintf("the logs in %s continue without the backup's transactions %s", x.Where, w.have.Beyond(x.End().After)),
			}
		case i == 0:
			damage = &shortfall{
				code: coded.CodeLogGap,
				text: fmt.Sprintf("the archive begins after the last backup: %s lacks the transactions %s", x.Where, log.Before.Beyond(w.have)),
			}
		default:
			damage = &shortfall{
				code: coded.CodeLogGap,
				text: fmt.Sprintf("the log before %s is missing in %s, with the transactions %s", log.Name, x.Where, log.Before.Beyond(w.have)),
			}
		}
		if damage != nil && w.lacks(log.After, log.Last) {
			return damage
		}
	}
	continued := func(other *archive.Index) bool {
		return other.End().Last.After(later(x.End().Last, x.Logs[len(x.Logs)-1].First))
	}
	switch {
	case unknownEnd && !slices.ContainsFunc(l.archives, continued):
		return damage
	case w.lacks(x.Complete.Set, x.Complete.Until):
		return &shortfall{code: coded.CodeLogGap, text: fmt.Sprintf("the transactions %s are missing in %s", x.Complete.Set.Beyond(w.have), x.Where)}
	}
	return nil
}
