package backup

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/backup/plan"
	"ha/internal/coded"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/replay"
)

// Until is the time or GTID at which the replay of binary logs stops.
type Until = binlog.Until

// PhaseReplay is the restore phase that applies binary logs. Its progress counts transactions, not bytes.
const PhaseReplay = "replay"

// ParseUntil parses --until: a time with its zone, a GTID, or "" for the end of the logs. It
// returns usage errors.
func ParseUntil(text string) (binlog.Until, error) {
	if text == "" {
		return binlog.Until{}, nil
	}
	if at, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return binlog.Until{Time: at}, nil
	}
	if set, ok := parseTransaction(text); ok {
		return binlog.Until{GTID: set}, nil
	}
	return binlog.Until{}, coded.Usage("--until: %q is neither a time nor a single GTID", text).
		WithHint("use a time with its zone, like 2026-01-31T12:00:00Z or 2026-01-31T13:00:00+01:00, or a GTID, like %s:7 (on MariaDB, 0-1-7)",
			"3e11fa47-71ca-11e1-9e33-c80aa9429562")
}

// parseTransaction parses the GTID of one transaction. As a set, MariaDB's 0-1-5 would include the earlier ones.
func parseTransaction(text string) (gtid.Set, bool) {
	set, err := gtid.Parse(text)
	if _, notDate := time.Parse(time.DateOnly, text); err != nil || notDate == nil {
		return gtid.Set{}, false
	}
	if state := set.State(); len(state) == 1 && state[0].String() == strings.TrimSpace(text) {
		return state[0].Alone(), true
	}
	return set, set.Count() == 1 && len(set.UUIDs()) == 1
}

// prepare extracts the transactions of one stage from its binary logs, and stores them next to the restored data.
// It reports whether there are any.
func (r *Restore) prepare(ctx context.Context, replayer *replay.Replayer, m *Restored, stage int) (bool, error) {
	last, until := stage == len(r.staged)-1, binlog.Until{}
	if last {
		until = r.Until
		until.Misdated = r.chosen.Misdated
	}
	found, err := replayer.Prepare(ctx, m.Set, r.staged[stage], until)
	if err != nil {
		return false, r.explainReplay(stage, err)
	}
	m.Set = found.Set
	m.Reached = found.Reached
	m.Torn = found.Torn
	if found.Files > 0 {
		m.Moment = found.Last.UTC()
	}
	if stage == 0 {
		m.Abandoned = divergedFromLogs(m.Manifest, found).String()
	}
	if m.Abandoned != "" && !r.Fallback {
		return false, coded.Refused(coded.CodeBadLog, "%w: %s", errMixed, DescribeDivergence(*m)).WithHint("--fallback accepts the mixture")
	}
	if last {
		err = r.checkReached(m, found.Stop)
	}
	return found.Files > 0, err
}

// explainReplay converts an error of PrepareReplay, which begins with the name of the log.
func (r *Restore) explainReplay(stage int, err error) error {
	steps := r.chosen.Stages[stage]
	bad := slices.IndexFunc(r.staged[stage][:len(steps)], func(name string) bool { return strings.HasPrefix(err.Error(), filepath.Base(name)+": ") })
	switch gap := errors.Is(err, binlog.ErrGap); {
	case errors.Is(err, binlog.ErrDiverged):
		return coded.Refused(coded.CodeBadLog, "%w: %w", errMixed, err).
			WithHint("use a backup and logs of the same cluster; after a failover that lost data, use an older backup")
	case errors.Is(err, binlog.ErrPastTarget):
		return tooLate(err)
	case bad < 0:
	case gap:
		return coded.Refused(coded.CodeLogGap, "%w", &logError{steps[bad], err})
	case errors.Is(err, binlog.ErrUnreadable), errors.Is(err, fs.ErrNotExist):
		return blameLog(steps[bad], err)
	}
	return coded.Failed("read the binary logs: %w", err)
}

// checkReached fails unless the logs have turned out to hold what the plan expects of them. stop is the commit
// time of the transaction at which the replay stops.
func (r *Restore) checkReached(m *Restored, stop time.Time) error {
	switch p := &r.chosen; {
	case m.Reached:
		m.LogDamage = ""
	case p.Short != "":
	case p.Stops:
		return plan.NotReached(r.Until, m.Moment)
	case !m.Set.Contains(p.Set):
		return coded.Refused(coded.CodeLogGap, "the binary logs lack the transactions %s", p.Set.Beyond(m.Set)).
			WithHint("stop before them with --until, or use other logs")
	}
	isLoad := m.Unlogged != nil && m.Unlogged.Recomputed == ""
	if isLoad && m.Reached && !r.Until.GTID.IsEmpty() && !stop.After(m.Unlogged.From) {
		m.Unlogged = nil
	}
	if m.Unlogged != nil && !r.Fallback {
		return plan.LacksUnlogged(*m.Unlogged)
	}
	return nil
}

// tooLate refuses a backup that already holds transactions after --until.
func tooLate(err error) error {
	return coded.Refused(coded.CodeTooLate, "the backup was taken after the point given by --until: %w", err).WithHint("use an older backup: `ha backup list`")
}

// checkMemory refuses a replay that needs the rows of MEMORY tables to get durable tables right.
func (r *Restore) checkMemory(ctx context.Context, replayer *replay.Replayer, m *Restored) (err error) {
	m.MemoryLosses, err = replayer.MemoryLosses(ctx, m.Executed, m.Set)
	if err != nil {
		return coded.Failed("check the binary logs for MEMORY tables: %w", err)
	}
	if len(m.MemoryLosses) == 0 || r.Fallback {
		return nil
	}
	first := m.MemoryLosses[0]
	return coded.Refused(coded.CodeNotReached, "%s", first).
		WithHint("use a later backup, or stop before it with --until %s; add --fallback to restore without those rows", first.GTID)
}

// checkRecomputed refuses a replay that may compute other rows than the primary did. Its arguments are the result
// of a search for such statements.
func (r *Restore) checkRecomputed(found []string, err error) error {
	if err != nil {
		return coded.Failed("check the statements in the binary logs: %w", err)
	}
	for _, g := range found {
		refusal := plan.Recomputes(g)
		if !r.Fallback {
			return refusal
		}
		r.note("warning: the restored data may differ: " + refusal.Error())
	}
	return nil
}

// replay makes the temporary server apply the transactions that prepare extracted from the binary logs.
func (r *Restore) replay(ctx context.Context, replayer *replay.Replayer, m *Restored, stage int, progress func(Progress)) error {
	if stage == 0 { // later histories began with empty MEMORY tables
		if err := r.checkMemory(ctx, replayer, m); err != nil {
			return err
		}
	}
	recomputed, counters, err := replayer.Recomputed(m.Executed, m.Set)
	if err := r.checkRecomputed(recomputed, err); err != nil {
		return err
	}
	all := m.Set.Beyond(m.Executed).Count()
	err = replayer.Apply(ctx, m.Set, r.StartTimeout, func(left uint64) {
		progress(Progress{Phase: PhaseReplay, Done: int64(all - left), Total: int64(all)})
	})
	if err != nil && ctx.Err() == nil {
		hint := "if a transaction cannot be applied, stop the replay before it with --until GTID"
		if m.Abandoned != "" {
			hint = DescribeDivergence(*m)
		}
		return coded.Failed("%w", err).WithHint("%s", hint)
	}
	if err != nil {
		return err
	}
	return r.checkRecomputed(replayer.Renumbered(ctx, counters))
}
