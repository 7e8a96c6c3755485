// This file executes a plan on the model's rows, as backup/replay.go and backup/fetch_logs.go do on a server.

package plan_test

import (
	"errors"
	"slices"
	"time"

	"ha/backup/plan"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

type restored struct {
	plan.Plan
	rows rows
	set  gtid.Set
	last time.Time // of the last transaction that was replayed
	stop *row      // the transaction before which the replay stopped
	past bool      // the backup has a transaction from after the stop
}

func (w *world) execute(req plan.Request) (*restored, error) {
	p, err := plan.Restore(&w.Contents, req)
	if err != nil {
		return nil, err
	}
	if p.Backup.Damage != "" {
		w.fail("%+v uses the damaged %s", req, p.Backup.Where)
	}
	from := w.objects[p.Backup.Where]
	got := &restored{Plan: p, rows: slices.Clone(from.rows), set: p.Backup.Set}
	for i, stage := range p.Stages {
		var until binlog.Until
		if i == len(p.Stages)-1 {
			until = req.Until
			until.Misdated = p.Misdated
		}
		for _, step := range stage {
			w.replay(got, step, until, from.era.restores+i)
		}
	}
	if got.past { // the restore tries again without this backup
		all := w.Backups
		defer func() { w.Backups = all }()
		w.Backups = slices.DeleteFunc(slices.Clone(all), func(k plan.Backup) bool { return k.Where == p.Backup.Where })
		return w.execute(req)
	}
	if got.stop == nil && p.Short == "" && (p.Stops || !got.set.Contains(p.Set)) {
		w.fail("%+v: the logs end at %s, which is not what the plan promised", req, got.set)
	}
	if p.Unlogged != nil && got.stop != nil && !req.Until.GTID.IsEmpty() && !got.stop.logged.After(p.Unlogged.From) {
		got.Unlogged = nil
	}
	if got.Unlogged != nil && !req.Fallback {
		return nil, errors.New("the data lack unlogged rows")
	}
	return got, nil
}

func (w *world) replay(got *restored, step plan.Step, until binlog.Until, restores int) {
	if got.stop != nil {
		return
	}
	if step.Damage != "" || !got.set.Contains(step.Before) {
		w.fail("%s is damaged or does not continue %s", step.Name, got.set)
	}
	log := w.objects[step.Name]
	for _, r := range log.rows[log.from:] {
		switch {
		case !step.Within.IsEmpty() && !step.Within.Contains(r.id):
			w.covered["log cut at a fork"]++
			return
		case got.set.Contains(r.id):
			late := !until.Time.IsZero() && !r.logged.Before(until.Time) && !until.Misdated.Has(r.logged)
			got.past = got.past || late
		case r.id.Equal(until.GTID) || !until.Time.IsZero() && !r.logged.Before(until.Limit(r.after)):
			got.stop = r
			return
		case r.era.restores != restores:
			w.fail("%s is replayed in the wrong stage", step.Name)
		default:
			got.rows, got.set, got.last = append(got.rows, r), got.set.Union(r.after), r.logged
		}
	}
}

func (got *restored) restoredTo(req plan.Request) time.Time {
	times := []time.Time{got.last, got.Backup.Copied}
	switch {
	case got.Short != "" && got.stop == nil || !req.Until.GTID.IsEmpty():
	case req.Until.Time.IsZero():
		times = append(times, got.Moment)
	default:
		return req.Until.Time
	}
	return slices.MaxFunc(times, time.Time.Compare)
}
