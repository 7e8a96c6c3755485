// This file asks the planner what a restore should use, and asks again when that turns out to be unusable.

package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/backup/archive"
	"ha/backup/objects"
	"ha/backup/pack"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/history"
	"ha/internal/wait"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/xtra"
)

// replays reports whether the restore is to use binary logs.
func (r *Restore) replays() bool {
	return r.Logs != "" || r.ToEnd || !r.Until.Time.IsZero() || !r.Until.GTID.IsEmpty()
}

// read lists the locations, and the backup and the logs that were named.
func (r *Restore) read(ctx context.Context) (*Catalog, error) {
	r.From.Keys = r.Identities
	if r.From.Indexer == nil {
		r.From.Indexer = new(archive.Indexer)
	}
	from := r.From
	c := from.newCatalog()
	if r.Backup == "" || isURL(r.Backup) {
		from.readBackups(ctx, c)
	} else if err := r.readNamed(ctx, c); err != nil {
		return nil, err
	}
	if !r.replays() {
		return c, nil
	}
	if own := c.stores[r.Backup]; own != nil && !slices.Contains(from.Stores, own) { // a store has the logs next to the backups
		from.Stores = append(slices.Clip(from.Stores), own)
	}
	if r.Logs != "" && !isURL(r.Logs) {
		from.ArchiveDir, from.Stores = r.Logs, []Store{Dir(r.Logs)}
	}
	from.readArchives(ctx, c)
	if isURL(r.Logs) {
		c.Archives = slices.DeleteFunc(c.Archives, func(x archive.Index) bool { return x.Where != r.Logs })
	}
	switch {
	case len(c.Archives) > 0:
	case r.Logs != "":
		return nil, cmp.Or(c.Unread,
			error(coded.Usage("%s has no binary logs", r.Logs).WithHint("name an archive, or the directory with files like binlog.000001")))
	case c.Unread == nil && r.Await == 0 && (!r.Until.Time.IsZero() || !r.Until.GTID.IsEmpty()):
		return nil, coded.Usage("--until needs binary logs, and there is no archive").WithHint("name the directory with the binary logs: --binlogs DIR")
	}
	return c, nil
}

func isURL(where string) bool { return strings.Contains(where, "://") }

// readNamed adds the backup in the directory r.Backup and, for a fallback, those next to it.
func (r *Restore) readNamed(ctx context.Context, c *Catalog) error {
	s := SourceAt(r.Backup, r.Identities)
	dir := Dir(s.Store.String())
	m, _, err := s.open(ctx)
	b := Stored{Backup: xtra.Backup{Name: s.Name, State: xtra.BackupWhole, Manifest: m}, Where: r.Backup}
	if err != nil {
		if !r.Fallback || !IsDamage(err) {
			return unusable(r.Backup, err)
		}
		b.State, b.Why = xtra.BackupBroken, err.Error()
	}
	c.addBackup(dir, b)
	_ = c.addRecords(ctx, dir) // the directory need not be a store
	if !r.Fallback {
		return nil
	}
	all, err := dir.Backups(ctx)
	for _, other := range all {
		if other.Name != s.Name {
			c.addBackup(dir, other)
		}
	}
	return err
}

// choose sets r.chosen. It waits up to r.Await for the archive to reach the stop point.
func (r *Restore) choose(ctx context.Context) (err error) {
	req := plan.Request{
		History:   r.History,
		Until:     r.Until,
		Backup:    r.Backup,
		NoLogs:    !r.replays(),
		NamedLogs: r.Logs != "",
		Replace:   r.Replace != nil,
		Fallback:  r.Fallback,
		Own:       r.From.Running.Current().ID,
		Member:    r.Member && !r.temporary(),
		Undo:      r.Work != nil,
	}
	if r.catalog != nil {
		return r.askPlanner(ctx, req)
	}
	for deadline, first := time.Now().Add(r.Await), true; ; first = false {
		r.catalog, err = r.read(ctx)
		if err != nil {
			return err
		}
		if err = r.askPlanner(ctx, req); coded.CodeOf(err) != coded.CodeNotReached || !time.Now().Before(deadline) {
			return cmp.Or(ctx.Err(), err)
		}
		if first {
			r.note("wait for the archive")
		}
		if err := wait.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (r *Restore) note(text string) {
	if r.Note != nil {
		r.Note(text)
	}
}

// plan chooses the backup and the logs, makes the checks that need no copy of the data, and estimates the disk space needed.
func (r *Restore) plan(ctx context.Context) (out Restored, need int64, err error) {
	r.chosen = plan.Plan{}
	if err := r.choose(ctx); err != nil {
		return out, 0, r.explainDate(err)
	}
	p := &r.chosen
	out = Restored{Where: p.Backup.Where, History: p.Line.Current().ID, Moment: p.Backup.Copied, LogDamage: p.Short, Unlogged: p.Unlogged}
	var chain pack.Chain
	out.Manifest, chain, err = r.source().open(ctx)
	if err != nil {
		return out, 0, unusable(out.Where, err)
	}
	if err := cmp.Or(chain.CheckKeys(r.Identities), r.checkProduct(ctx, out.Manifest)); err != nil {
		return out, 0, err
	}
	_, size, err := r.logsNeeded(ctx)
	startsCluster := !r.Member && !r.temporary()
	if err == nil && startsCluster {
		err = cmp.Or(r.checkZone(ctx, out.Manifest, time.Local), r.checkOptions(ctx, &out.Manifest))
	}
	if err == nil && startsCluster {
		err = r.checkOriginal(ctx)
	}
	if err != nil {
		return out, 0, err
	}
	r.noteChangedTables(&out.Manifest)
	r.noteSuspectDonor(&out.Manifest)
	for _, b := range p.Skipped {
		r.note(b.Where + " is damaged: " + b.Damage + ": falling back to an earlier backup")
	}
	if out.Where != r.Backup && r.Planned == nil {
		r.note("restoring " + out.Where)
	}
	if h := p.Line.Current(); h.Origin() != "" {
		r.note("following the history " + h.ID + ", " + h.Origin())
	}
	for _, h := range p.Line {
		if h.Cause == history.Failover && !r.Until.Time.IsZero() && r.Until.Time.Before(h.Began) {
			r.note("transactions that the failover at " + stamp(h.Began) + " lost are left out; --history " + h.Parent + " includes those that were archived")
		}
	}
	return out, out.Bytes + 2*size, nil // twice the logs' size, because the server writes the replayed transactions to its own binary log
}

// explainDate replaces a refusal if --until has the form of MariaDB's GTIDs although no backup has such GTIDs. It is
// then probably a date, such as 27-12-2026.
func (r *Restore) explainDate(err error) error {
	if r.Until.GTID.State() == nil || r.catalog == nil || len(r.catalog.Stored) == 0 ||
		slices.ContainsFunc(r.catalog.Stored, func(b Stored) bool { return !detect.ForProduct(b.Server()).Has(flavor.OwnUUID) }) {
		return err
	}
	return coded.Usage("--until is neither a time nor a GTID of MySQL").WithHint("use a time with its zone, like 2026-01-31T12:00:00Z")
}

func (r *Restore) source() Source {
	where := r.chosen.Backup.Where
	s := Source{r.catalog.stores[where].Objects(), path.Base(where), r.Identities}
	if !isURL(where) {
		s = SourceAt(where, r.Identities)
	}
	s.Store = objects.Throttled(s.Store, r.Throttle)
	return s
}

// logError is the failure of one log of the plan.
type logError struct {
	step plan.Step
	err  error
}

func (e *logError) Error() string { return e.err.Error() }
func (e *logError) Unwrap() error { return e.err }

// errMixed means that the logs continue without transactions that the backup has.
var errMixed = errors.New("the restored data would mix two histories")

// maxPlans limits how many plans one restore tries.
const maxPlans = 10

// untilUsable calls attempt until it has a plan whose backup and logs are what the listing promised.
func (r *Restore) untilUsable(ctx context.Context, attempt func() (Restored, error)) (Restored, error) {
	var before error
	for n := 1; ; n++ {
		m, err := attempt()
		if before != nil && coded.CodeOf(err) == coded.CodeNoBackup {
			return m, before
		}
		if err == nil || ctx.Err() != nil || m.Where == "" || m.Socket != "" || n == maxPlans || !r.learn(err) {
			return m, err
		}
		before = err
	}
}

// learn corrects the catalog by what an attempt has found, and reports whether another plan may succeed.
func (r *Restore) learn(err error) bool {
	i := slices.IndexFunc(r.catalog.Backups, func(b plan.Backup) bool { return b.Where == r.chosen.Backup.Where })
	switch log, isLog := errors.AsType[*logError](err); {
	case isLog && errors.Is(err, fs.ErrNotExist): // merged or compressed since the listing
		r.catalog = nil
	case r.isTest: // a test must report damage that a restore could avoid
		return false
	case isLog:
		log.step.Damage, log.step.Missing = log.Error(), coded.CodeOf(err) == coded.CodeLogGap
	case coded.CodeOf(err) == coded.CodeBadBackup && (r.Backup == "" || r.Fallback):
		r.catalog.Backups[i].Damage = strings.TrimPrefix(err.Error(), r.chosen.Backup.Where+" is damaged: ")
		if damage, ok := errors.AsType[*pack.DamageError](err); ok {
			r.catalog.breakChain(r.catalog.stores[r.chosen.Backup.Where], damage)
		}
	case r.Backup == "" && (errors.Is(err, errMixed) || coded.CodeOf(err) == coded.CodeTooLate):
		r.catalog.Backups = slices.Delete(r.catalog.Backups, i, i+1)
	default:
		return false
	}
	return true
}

// IsStore reports whether a location on the command line names a store rather than one backup.
func IsStore(where string) bool {
	if isURL(where) {
		return !nameParts.MatchString(path.Base(where))
	}
	inside, _ := filepath.Glob(filepath.Join(where, "*", xtra.ManifestFile))
	return len(inside) > 0 || fsutil.Exists(filepath.Join(where, clustersDir))
}
