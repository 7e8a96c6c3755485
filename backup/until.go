// This file checks the target of --until before and after the replay.

package backup

import (
	"context"
	"fmt"
	"strings"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// logsEnd describes how far the binary logs reach, as determined before the replay.
type logsEnd struct {
	// last is when the last transaction was committed; zero if that is not known.
	last time.Time
	// complete is a time up to which the logs have every transaction. It may be later than the last commit.
	complete time.Time
	// idle, if not zero, is a GTID set that the archive recorded as containing every transaction up to --until.
	idle archive.Complete
}

// archive returns the source of the binary logs.
func (r *Restore) archive() archive.Logs {
	if stored := r.storedLogs(); stored != nil {
		return stored
	}
	return archive.Dir(r.Logs)
}

// endOf finds the time at which the last binary log ends. Read errors are ignored here; the replay reports them.
func (r *Restore) endOf(ctx context.Context, have gtid.Set) (end logsEnd) {
	var logs []string
	stored := r.storedLogs()
	if stored == nil {
		logs, _, _ = r.logs(have)
	} else {
		newest := stored.Newest(ctx)
		if logs, _ = stored.Names(ctx); len(logs) > 0 && !archive.Reaches(logs[len(logs)-1], newest) {
			return end // the download names what is missing
		}
	}
	if len(logs) == 0 || r.Until.Time.IsZero() {
		return end
	}
	if idle, err := r.archive().Complete(ctx); err == nil && !idle.Set.IsEmpty() && !idle.Until.Before(r.Until.Limit(idle.Set)) {
		end.idle = idle
	}
	name := logs[len(logs)-1]
	switch compressed := strings.HasSuffix(name, binlog.CompressedSuffix); {
	case stored != nil && compressed: // the end time of a compressed remote log is the start time of the next log
		_, end.complete, _ = stored.End(ctx, name)
	case stored != nil:
		_, end.last, _ = stored.End(ctx, name)
	case !compressed:
		if _, at, err := binlog.ReadEnd(name); err == nil {
			end.last = at
		}
	}
	return end
}

// checkUntil refuses an --until time that the backup and logs clearly cannot reach, before any data is copied.
func (r *Restore) checkUntil(ctx context.Context, m *Restored) error {
	if r.Until.Time.IsZero() {
		return nil
	}
	// This check is approximate. If the backup has later transactions anyway, the replay fails with ErrPastTarget.
	if r.Until.Time.Before(m.Moment) {
		return tooLate(fmt.Errorf("the backup contains the data as of %s", m.Moment.Format(time.RFC3339)))
	}
	if r.end = r.endOf(ctx, m.Executed); !r.end.last.IsZero() && r.end.last.Before(r.Until.Limit(m.Executed)) && r.end.idle.Until.IsZero() {
		return r.errNotReached(m, r.end.last)
	}
	return nil
}

// checkReached fails unless the logs provably have every transaction before --until. Logs that simply
// end earlier prove nothing, because a period without writes looks the same as a missing log file.
func (r *Restore) checkReached(m *Restored, found mysqlctl.Replayed) error {
	switch {
	case found.Reached:
		m.LogDamage = ""
	case m.LogDamage != "":
	case !r.Until.GTID.IsEmpty():
		return coded.Refused(coded.CodeNotReached, "%s is not in the logs", r.Until.Transaction()).WithHint("`ha binlog search` lists the archived transactions. If the archive has a gap, name a server's data directory with --binlogs")
	case !r.end.idle.Until.IsZero() && found.Set.Contains(r.end.idle.Set):
	case r.end.complete.Before(r.Until.Limit(found.Set)):
		return r.errNotReached(m, found.Last)
	}
	return nil
}

func (r *Restore) errNotReached(m *Restored, last time.Time) error {
	last = later(m.Moment, last)
	return coded.Refused(coded.CodeNotReached, "the backup and the binary logs in %s reach only %s, which is %s before --until",
		r.Logs, last.UTC().Format(time.RFC3339Nano), r.Until.Time.Sub(last).Round(time.Millisecond)).
		WithHint("use --binlogs to supply later binary logs. To restore only up to the end of the available logs and lose any later writes, omit --until (if you name a backup, still pass --binlogs)")
}

// AwaitLogs waits at most limit for an archive to reach until, because a mistake is often undone before it has been
// archived. It reports no errors: the restore does.
func AwaitLogs(ctx context.Context, logs archive.Logs, until Until, limit time.Duration, progress func(Progress)) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	r := Restore{Until: until}
	for ; ctx.Err() == nil && (!until.Time.IsZero() || !until.GTID.IsEmpty()); wait.Sleep(ctx, time.Second) {
		names, err := logs.Names(ctx)
		if err != nil || len(names) == 0 {
			return
		}
		set, at, err := logs.End(ctx, names[len(names)-1])
		idle, _ := logs.Complete(ctx)
		if err != nil || set.IsEmpty() || r.passed(set, later(at, idle.Until)) {
			return
		}
		progress(Progress{Phase: "wait for the archive"})
	}
}
