package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// Request says which data are wanted.
type Request struct {
	// History is the ID of a history, or of a cluster for its newest history. It may be empty if there is no choice.
	History string
	// Until is the time or transaction before which the data end. The zero value asks for the newest data.
	Until binlog.Until
	// Backup, if set, is the backup to begin with.
	Backup string
	// NoLogs asks for a backup alone.
	NoLogs bool
	// NamedLogs is true if the operator has named the archives. One that records no history is then taken to fit.
	NamedLogs bool
	// Own is the history of the running cluster that asks, if any. It is preferred for a named backup that leads to it.
	Own string
	// Member is true if the data are to rejoin their cluster, and so must belong to its newest history.
	Member bool
	// Undo is true if the transaction that Until names is to be reversed, so that the history must contain it.
	Undo bool
	// Replace is true if the data are to replace their cluster.
	Replace bool
	// Fallback accepts data that end early or lack unlogged rows, and an earlier backup than the named one.
	Fallback bool
}

// Plan is a way to restore the data that were asked for.
type Plan struct {
	Backup Backup
	// Stages are the logs to replay. Between two stages the data were restored for a new cluster, and the same must be
	// done to them again. Request.Until applies to the last stage only.
	Stages [][]Step
	// Cluster is the cluster that the request was about, and Line ends with the history that the data belong to.
	Cluster string
	Line    history.Line
	// Stops is true if the last log has the transaction before which the replay stops.
	Stops bool
	// Set and Moment are the GTIDs and the time that the backup and all of the logs reach.
	Set    gtid.Set
	Moment time.Time
	// Short says why the data end early, which needs Request.Fallback. Damaged may then be a log whose beginning is intact.
	Short   string
	Damaged *Step
	// Unlogged is a period whose unlogged rows the data lack. Without Request.Fallback, it is set only if the replay
	// stops at a GTID that may precede the period, which the caller must check.
	Unlogged *archive.Span
	// Skipped lists the newer backups that are damaged.
	Skipped []Backup
	// Later and Misdated are set for a time. Later has all logs from the backup's last transaction on, also those after
	// the stop. If one lacks its Runs, the caller must read them and ask again. Misdated is for [binlog.Until].
	Later    []Step
	Misdated binlog.Misdated
}

// Step is one log to replay.
type Step struct {
	Archive string
	*archive.Log
	// Within, unless it is empty, ends the log at the first transaction that it lacks: that is where the history forked.
	Within gtid.Set
}

func (req *Request) toEnd() bool { return req.Until.Time.IsZero() && req.Until.GTID.IsEmpty() }

// Restore returns the backup and the logs that give exactly the requested data, or a refusal that lists the choices.
func Restore(c *Contents, req Request) (Plan, error) {
	t := newTree(c)
	tip, err := t.subject(&req)
	if err == nil && req.Replace && req.History == "" && req.Backup == "" {
		err = t.checkNotACopy(tip)
	}
	if err != nil {
		return Plan{}, err
	}
	p, refusal := t.plan(tip, req)
	needsEverything := req.toEnd() && !req.Fallback
	if c.Unread != nil && (refusal != nil || needsEverything) {
		return p, coded.Failed("%w", c.Unread).WithHint("correct that, because newer backups or logs may be there; --fallback restores what can be read")
	}
	if refusal == nil {
		p.Cluster = tip.Cluster
		if c.Unread != nil && req.toEnd() {
			p.Short = cmp.Or(p.Short, "newer backups or logs may exist: "+c.Unread.Error())
		}
		return p, nil
	}
	others := slices.DeleteFunc(slices.Clone(t.branches), func(b *branch) bool {
		// An older history's end is no substitute.
		wantsThisEnd := req.toEnd() && req.Backup == "" && refusal.Code != coded.CodeNoBackup
		if req.Member || wantsThisEnd {
			return true
		}
		_, refusal := t.plan(b, req)
		return refusal != nil || t.line(b)[0] != t.line(tip)[0]
	})
	can := ""
	if ranges := t.ranges(tip); len(ranges) > 0 && !req.NoLogs {
		can = "; you can restore to " + ranges.String()
	}
	return p, coded.Refused(refusal.Code, "%w%s%s", refusal, can, choices(others)).WithHint("%s", refusal.Hint)
}

// subject returns the history that a request is about, and gives it the logs that the operator vouches for.
func (t *tree) subject(req *Request) (tip *branch, err error) {
	unnamed := req.NamedLogs && len(t.Archives) == 1 && len(t.Archives[0].Line) == 0
	tip, err = t.choose(req.History)
	if k := t.named(req); k != nil && req.History == "" {
		leadsTo := func(b *branch) bool {
			if b == nil || req.NoLogs || unnamed {
				return false
			}
			return slices.Contains(t.line(b), t.of(k))
		}
		candidates := []*branch{t.find(req.Own), tip, t.newestOf(k.Cluster)}
		tip, err = t.of(k), nil
		if i := slices.IndexFunc(candidates, leadsTo); i >= 0 {
			tip = candidates[i]
		}
	}
	if err != nil {
		return nil, err
	}
	if req.Member {
		tip = cmp.Or(t.find(req.Own), t.newestOf(tip.Cluster))
	}
	if req.NamedLogs && !unnamed && !slices.ContainsFunc(t.line(tip), func(b *branch) bool { return len(b.archives) > 0 }) {
		return nil, coded.Refused(coded.CodeBadLog, "the logs in --binlogs do not belong to the history %s", tip.ID).
			WithHint("use a backup and logs of the same cluster")
	}
	req.NamedLogs = unnamed
	if unnamed {
		for _, b := range t.branches {
			b.archives = nil
			b.doubtful = nil
			b.forks = nil
			b.archived = gtid.Set{}
			b.ended = ""
		}
		tip.archives = []*archive.Index{&t.Archives[0]}
	}
	return tip, nil
}

// lineFor returns the part of a history's line that leads to the stop point.
func (t *tree) lineFor(tip *branch, req *Request) ([]*branch, *coded.Error) {
	line, until := t.line(tip), req.Until
	if until.Time.IsZero() {
		for i, b := range slices.Backward(line) {
			if !req.Undo && i > 0 && b.RestoredBefore != "" && b.RestoredBefore == until.Transaction() { // the same restore again
				return line[:i], nil
			}
			if b.Fork.IsEmpty() {
				break
			}
		}
		return line, nil
	}
	for _, p := range periods(line) {
		if p.has(until.Time) {
			return p.line, nil
		}
	}
	return nil, coded.Refused(coded.CodeNotReached,
		"the history %s has no data for %s, because a later restore went back to an earlier moment", tip.ID, stamp(until.Time)).
		WithHint("choose another time or history")
}

// plan tries each backup of a history, newest first.
func (t *tree) plan(tip *branch, req Request) (Plan, *coded.Error) {
	line, refusal := t.lineFor(tip, &req)
	if refusal != nil {
		return Plan{}, refusal
	}
	r := routeOf(line)
	times := r.timeline(t.Now)
	var best *Plan
	for _, from := range t.allowed(r, &req) {
		if best != nil && req.toEnd() && r.outdoes(&best.Backup, from.Backup) {
			continue
		}
		if d := times.doubtAt(from.Backup, req.Until.Time); d != nil {
			refusal = cmp.Or(refusal, times.refuse(d, from.Backup, req.Until.Time))
			continue
		}
		w := &walk{start: from, times: times, until: req.Until, trusted: req.NamedLogs, have: from.Set, at: from.own}
		if !req.NoLogs {
			w = r.follow(*w)
		}
		if !req.Until.Time.IsZero() && !w.newest.Before(req.Until.Time) { // the donor's clock was behind
			continue
		}
		p, flaw := r.judge(w, &req)
		p.Line = lineOf(t.line(r[w.at].branch))
		if flaw == nil {
			return p, nil
		}
		refusal = cmp.Or(refusal, flaw)
		fallback := p.Short != "" || p.Unlogged != nil
		furthest := best == nil || (!within(p.Set, best.Set) && within(best.Set, p.Set))
		if fallback && furthest {
			best = &p
		}
	}
	if best != nil && req.Fallback {
		return *best, nil
	}
	if refusal == nil {
		refusal = t.noBackup(r, &req)
	}
	return Plan{}, refusal
}

// outdoes reports whether the logs are sure to lead as far from a as from b, which saves a walk. The archive of an
// earlier release may continue only the older backup.
func (r route) outdoes(a, b *Backup) bool {
	return a.Set.Contains(b.Set) && !b.Began.After(a.Began) && !slices.ContainsFunc(r, func(l leg) bool {
		return slices.ContainsFunc(l.archives, func(x *archive.Index) bool {
			return len(x.Line) == 0 && !within(a.Set, x.End().After) && !within(x.End().After, a.Set)
		})
	})
}

// allowed returns the backups that a request may begin with, best first.
func (t *tree) allowed(r route, req *Request) []start {
	named := t.named(req)
	if req.NoLogs { // only the logs make an ancestor's data the restored cluster's
		r = slices.Clone(r)
		for i := range r {
			if r[i].restored {
				r[i].branch = &branch{}
			}
		}
	}
	return slices.DeleteFunc(r.starts(), func(k start) bool {
		instead := req.Fallback && named != nil && named.Damage != "" && k.Began.Before(named.Began)
		notNamed := req.Backup != "" && k.Backup != named && !instead
		return tooLate(k.Backup, req.Until) || notNamed
	})
}

func (t *tree) named(req *Request) *Backup {
	if i := slices.IndexFunc(t.Backups, func(k Backup) bool { return k.Where == req.Backup }); i >= 0 {
		return &t.Backups[i]
	}
	return nil
}

func tooLate(k *Backup, until binlog.Until) bool {
	afterTime := !until.Time.IsZero() && until.Time.Before(k.Copied)
	afterGTID := !until.GTID.IsEmpty() && k.Set.Contains(until.GTID)
	return afterTime || afterGTID
}

const fallbackHint = "add --fallback to restore the newest moment that is intact"

// noBackup explains why a request has no backup to begin with.
func (t *tree) noBackup(r route, req *Request) *coded.Error {
	tip, named := r[len(r)-1], t.named(req)
	damaged := slices.IndexFunc(tip.backups, func(k *Backup) bool { return k.Damage != "" && !tooLate(k, req.Until) })
	const list = "`ha backup list` shows the backups"
	const byGTID = "; if a backup's date is wrong, give --until a GTID"
	isNamed := func(k start) bool { return k.Backup == named }
	switch {
	case named == nil && req.Backup != "":
		return coded.Refused(coded.CodeNoBackup, "%s is not a complete backup", req.Backup).WithHint(list)
	case named != nil && named.Damage != "":
		return coded.Refused(coded.CodeBadBackup, "%s is damaged: %s", named.Where, named.Damage).WithHint(fallbackHint + "; " + list)
	case named != nil && !req.toEnd() && (tooLate(named, req.Until) || slices.ContainsFunc(r.starts(), isNamed)):
		return coded.Refused(coded.CodeTooLate, "the backup was taken after the point given by --until: it contains the data as of %s", stamp(named.Copied)).
			WithHint("use an older backup; " + list + byGTID)
	case named != nil:
		return coded.Refused(coded.CodeBadLog, "the history %s does not continue from %s", tip.ID, named.Where).
			WithHint("use another backup or history; " + list)
	case damaged >= 0:
		return coded.Refused(coded.CodeBadBackup, "%s is damaged: %s", tip.backups[damaged].Where, tip.backups[damaged].Damage).WithHint(list)
	case req.toEnd() || len(r.starts()) == 0:
		return coded.Refused(coded.CodeNoBackup, "there is no complete backup of the history %s", tip.ID).WithHint(list)
	}
	return coded.Refused(coded.CodeNoBackup, "no backup is early enough for --until").WithHint(list + byGTID)
}

// judge turns a walk into a plan. flaw is nil if the plan gives exactly the requested data.
func (r route) judge(w *walk, req *Request) (p Plan, flaw *coded.Error) {
	p = Plan{Backup: *w.Backup, Stages: w.stages, Stops: w.found, Set: w.have, Moment: w.moment()}
	if !req.Until.Time.IsZero() {
		p.Later = w.times.since(w.Backup)
		p.Misdated = w.until.Misdated
	}
	for _, k := range r[w.at].backups {
		if k.Damage != "" && !k.Began.Before(w.Began) && !tooLate(k, req.Until) {
			p.Skipped = append(p.Skipped, *k)
		}
	}
	var short *shortfall
	reachesTime := !req.Until.Time.IsZero() && !r[w.at].restored && !w.reach.Before(req.Until.Limit(w.have))
	switch {
	case w.found, reachesTime, req.NoLogs && req.Backup == w.Where:
	case req.NoLogs:
		short = r.newerBackup(w)
	default:
		if short = r.shortfall(w); short == nil && !req.toEnd() {
			return p, NotReached(req.Until, p.Moment)
		}
	}
	if load := r.unlogged(w); load != nil && !req.NoLogs && (req.Until.Time.IsZero() || req.Until.Time.After(load.From)) {
		p.Unlogged = load
		last := w.stages[len(w.stages)-1]
		mayStopBefore := !req.Until.GTID.IsEmpty() && w.found && !last[len(last)-1].First.After(load.From)
		if !mayStopBefore || load.Recomputed != "" {
			flaw = LacksUnlogged(*load)
		}
	}
	if short != nil {
		p.Short = short.text
		p.Damaged = short.damaged
		flaw = coded.Refused(short.code, "%s", short.text).WithHint(fallbackHint)
		if w.reach.After(w.Copied) {
			flaw = flaw.WithHint("the logs are intact up to --until %s; %s", w.reach.UTC().Format(time.RFC3339Nano), fallbackHint)
		}
	}
	return p, flaw
}

// NotReached refuses a stop point that logs which end at the given time do not contain. Logs that simply end earlier
// prove nothing, because a period without writes looks the same as a missing log.
func NotReached(until binlog.Until, end time.Time) *coded.Error {
	if until.Time.IsZero() {
		return coded.Refused(coded.CodeNotReached, "%s is not in the logs", until.Transaction()).
			WithHint("if the cluster is running, its archive may lag: try again. " +
				"`ha binlog search` lists the transactions, and --binlogs names a server's own logs")
	}
	return coded.Refused(coded.CodeNotReached, "the backup and the binary logs reach only %s, which is %s before --until",
		end.UTC().Format(time.RFC3339Nano), until.Time.Sub(end).Round(time.Millisecond)).
		WithHint("if the cluster is running, its archive lags: try again, and see `ha status`. " +
			"If the cluster is lost, supply later logs with --binlogs, or omit --until to restore all that was archived")
}

// LacksUnlogged refuses data that would lack the changes that bypassed the binary log in the given period.
func LacksUnlogged(load archive.Span) *coded.Error {
	if load.Recomputed != "" {
		return Recomputes(load.Recomputed)
	}
	return coded.Refused(coded.CodeNotReached, "%s", DescribeLoad(load)).
		WithHint("choose a time up to %s, or one after the next backup; add --fallback to restore without that change", stamp(load.From))
}

// Recomputes refuses to replay a statement that would give other rows than it did on the primary.
func Recomputes(statement string) *coded.Error {
	return coded.Refused(coded.CodeNotReached, "%s is an ALTER TABLE that can give other rows on each server, such as one that adds "+
		"an AUTO_INCREMENT column, and no log has the values that the rows got", statement).
		WithHint("use a later backup, or stop before it with --until %s; --fallback accepts other values, except from a sequence", statement)
}

// DescribeLoad explains that a restore lacks the changes that bypassed the binary log in the given period.
func DescribeLoad(load archive.Span) string {
	if load.Recomputed != "" {
		return Recomputes(load.Recomputed).Error()
	}
	if load.Unknown != "" {
		return fmt.Sprintf("between %s and %s data may have been changed without the binary log: the record of such changes is lost, because %s",
			stamp(load.From), stamp(load.To), load.Unknown)
	}
	return fmt.Sprintf("between %s and %s data were changed without the binary log (by loading a dump with sql_log_bin=0, "+
		"by resetting the binary log, or on a replica whose rows differed), "+
		"and neither the backup nor the archive has that change", stamp(load.From), stamp(load.To))
}
