// This file reads the commit times around a restore's time, because the listing of an archive does not have them all.

package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

const (
	// Logs without a summary of their times are read up to lookAhead after the restore's time, and one further.
	// Of the later ones, the planner knows the first commit.
	lookAhead = 2 * time.Hour
	// noteEvery is how often the reading reports its progress.
	noteEvery = 10 * time.Second
)

// askPlanner sets r.chosen. For a time, it asks again until the answer rests on logs whose times are known.
func (r *Restore) askPlanner(ctx context.Context, req plan.Request) (refusal error) {
	for {
		r.catalog.Now = time.Now()
		r.chosen, refusal = plan.Restore(&r.catalog.Contents, req)
		have, logs := r.chosen.Backup.Set, r.chosen.Later
		unclear, isUnclear := errors.AsType[*plan.UnclearTime](refusal)
		if isUnclear {
			have, logs = unclear.Backup.Set, unclear.Later
		}
		if r.readTimes(ctx, logs) {
			continue
		}
		stops := r.findStops(ctx, have, logs)
		if refusal == nil {
			refusal = stops.Check(r.Until.Time)
			isUnclear = refusal != nil
		}
		offer := "--until " + strings.Join(stops.Candidates, " or ")
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case isUnclear && len(stops.Candidates) > 0:
			e := coded.From(refusal)
			return e.WithHint("%s. Candidates: %s", e.Hint, offer)
		case refusal == nil && stops.LeftOut != "":
			r.note("warning: the commit times are out of order: " + stops.LeftOut +
				" is dated before --until, but follows a later commit and is left out. To choose the place yourself, use " + offer)
		}
		return refusal
	}
}

// readTimes completes the times of the logs that matter, and reports whether there were any to read.
func (r *Restore) readTimes(ctx context.Context, logs []plan.Step) (read bool) {
	noted := time.Now()
	for i, step := range logs {
		if ctx.Err() != nil {
			return false
		}
		if time.Since(noted) > noteEvery {
			r.note("reading the commit times in " + step.Name)
			noted = time.Now()
		}
		if step.Runs == nil {
			read = true
			if err := step.ReadTimes(ctx, r.catalog.logs[step.Archive]); err != nil { // fatal only if the replay needs the log
				r.noteUnchecked(ctx, step, err)
				step.Runs = step.Times()
			}
		}
		followsBackup := i > 1
		if followsBackup && step.First.Sub(r.Until.Time) > lookAhead {
			break
		}
	}
	return read
}

func (r *Restore) noteUnchecked(ctx context.Context, step plan.Step, err error) {
	if ctx.Err() == nil && coded.CodeOf(err) != coded.CodeBackupKey { // a missing key ends the restore with its own advice
		r.note(fmt.Sprintf("warning: the order of the commit times in %s is not checked: %v", step.Name, err))
	}
}

// findStops reads the transactions around the restore's time.
func (r *Restore) findStops(ctx context.Context, have gtid.Set, logs []plan.Step) *plan.Stops {
	stops := new(plan.Stops)
	for _, step := range logs {
		limit := r.Until.Limit(step.After)
		if have.Contains(step.After) || stops.Skip(step.Times(), limit) {
			continue
		}
		err := archive.EachCommit(ctx, r.catalog.logs[step.Archive], step.Name, func(h binlog.TxHeader) {
			lost := !step.Within.IsEmpty() && !step.Within.Has(h.UUID, h.Tag, h.Number)
			if !lost && !have.Has(h.UUID, h.Tag, h.Number) {
				stops.Add(h, limit)
			}
		})
		if err != nil {
			r.noteUnchecked(ctx, step, err)
			break
		}
		have = have.Union(step.After) // the next log may overlap this one
	}
	return stops
}
