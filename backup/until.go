package backup

import (
	"context"
	"fmt"
	"strings"
	"time"

	"ha/backup/archive"
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
)

// logsEnd describes the end of the logs before they are replayed.
type logsEnd struct {
	// last is when the last transaction was committed; zero if that is not known.
	last time.Time
	// complete is a time up to which no transaction is missing, which can be after the last one.
	complete time.Time
	// idle is the archive's completeness record, if it reaches --until. It applies to logs that contain its GTID set.
	idle archive.Complete
}

// archive returns the source of the binary logs.
func (r *Restore) archive() archive.Logs {
	if r.Archive != nil {
		return r.Archive
	}
	return archive.Dir(r.Logs)
}

// endOf inspects the last log. Errors are left to the replay, which reads the same file.
func (r *Restore) endOf(ctx context.Context, logs []string) (end logsEnd) {
	if r.Archive != nil {
		logs, _ = r.Archive.Names(ctx)
	}
	if len(logs) == 0 || r.Until.Time.IsZero() {
		return end
	}
	if idle, err := r.archive().Complete(ctx); err == nil && !idle.Set.IsEmpty() && !idle.Until.Before(r.Until.Time) {
		end.idle = idle
	}
	name := logs[len(logs)-1]
	switch packed := strings.HasSuffix(name, binlog.CompressedSuffix); {
	case r.Archive != nil && packed: // recorded as the start of the next file
		_, end.complete, _ = r.Archive.End(ctx, name)
	case r.Archive != nil:
		_, end.last, _ = r.Archive.End(ctx, name)
	case !packed:
		if _, at, err := binlog.ReadEnd(name); err == nil {
			end.last = at
		}
	}
	return end
}

// checkUntil refuses, before anything is copied, a time that is known to be out of reach.
func (r *Restore) checkUntil(ctx context.Context, m *Restored, logs []string) error {
	if r.Until.Time.IsZero() {
		return nil
	}
	// The backup may still hold transactions after --until; ErrPastTarget catches that later.
	if r.Until.Time.Before(m.Moment) {
		return tooLate(fmt.Errorf("its data are from %s", m.Moment.Format(time.RFC3339)))
	}
	if r.end = r.endOf(ctx, logs); !r.end.last.IsZero() && r.end.last.Before(r.Until.Time) && r.end.idle.Until.IsZero() {
		return r.errNotReached(m, r.end.last)
	}
	return nil
}

// checkReached fails unless the logs prove that nothing before --until is missing. Their last
// transaction does not: an idle cluster and a lost log look the same.
func (r *Restore) checkReached(m *Restored, found mysqlctl.Replayed) error {
	switch {
	case found.Reached:
	case !r.Until.GTID.IsEmpty():
		return coded.Refused(coded.CodeNotReached, "%s is not in the logs", r.Until.GTID).WithHint("`mysqlbinlog` prints what is in them")
	case !r.end.idle.Until.IsZero() && found.Set.Contains(r.end.idle.Set):
	case r.end.complete.Before(r.Until.Time):
		return r.errNotReached(m, found.Last)
	}
	return nil
}

func (r *Restore) errNotReached(m *Restored, last time.Time) error {
	if last.Before(m.Moment) {
		last = m.Moment
	}
	return coded.Refused(coded.CodeNotReached, "the backup and the binary logs in %s reach only %s, which is %s before --until",
		r.Logs, last.UTC().Format(time.RFC3339Nano), r.Until.Time.Sub(last).Round(time.Millisecond)).
		WithHint("give logs that reach further with --binlogs; or, if nothing was written after that or you accept the loss, omit --until (keep --binlogs with a named backup)")
}
