package commands

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/backup"
	"ha/backup/archive"
	"ha/backup/s3"
	"ha/internal/coded"
	"ha/internal/config"
)

// backupLocation is a directory or S3 bucket that holds backups, together with the archived
// binary logs that can be replayed on top of them.
type backupLocation struct {
	backup.Store
	logs  []archive.Logs // the archives of binary logs, most up-to-date first; may be empty
	store *s3.Store      // nil if the location is a local directory
}

// backupLocations returns the configured backup directory, then the S3 bucket. Each location is given both the local
// and the uploaded binary logs, because the uploaded logs lack the last few seconds.
func backupLocations(ctx context.Context, cfg *config.Config) ([]backupLocation, error) {
	logs, err := s3.ArchivesOf(ctx, cfg)
	store, _ := s3.OpenConfigured(&cfg.Backup) // ArchivesOf has returned the same error
	var out []backupLocation
	if cfg.Backup.To != "" {
		p := backupLocation{Store: backup.Dir(cfg.Backup.To), logs: logs}
		if len(logs) == 0 && cfg.Archive.Dir != "" { // list the missing directory, so that reading it reports an error
			p.logs = []archive.Logs{archive.Dir(cfg.Archive.Dir)}
		}
		out = append(out, p)
	}
	if store != nil {
		out = append(out, backupLocation{Store: store, store: store, logs: logs})
	}
	return out, err
}

// storeAt reports whether name is an s3://BUCKET/PREFIX URL. If so, it makes that URL the only
// backup location in cfg.
func storeAt(cfg *config.Config, name string) bool {
	if !strings.HasPrefix(name, s3.Scheme) {
		return false
	}
	cfg.Backup.To, cfg.Backup.S3 = "", strings.TrimPrefix(name, s3.Scheme)
	cfg.SetDefaults()
	return true
}

// openStore opens a directory or, with the endpoint and the credentials in cfg, an s3://BUCKET/PREFIX URL.
func openStore(cfg *config.Config, where string) (backup.Store, error) {
	if !storeAt(cfg, where) {
		return backup.Dir(where), nil
	}
	if cfg.Backup.S3 == "" {
		return nil, coded.Usage("%s names no bucket", where).WithHint("Use s3://BUCKET/PREFIX.")
	}
	return s3.OpenConfigured(&cfg.Backup)
}

// scheduled is the output of `ha backup list` for one location.
type scheduled struct {
	Place string `json:"place"`
	backup.Window
	Backups []backup.Entry `json:"backups"`

	logs      bool
	shortened bool // part of the time range cannot be restored, because data was loaded with sql_log_bin=0
}

// listScheduled lists the backups in the configured locations, with the restorable time range.
func listScheduled(c *cli.Context) error {
	cfg, err := hostConfig(c)
	if err != nil {
		return err
	}
	storeAt(&cfg, c.Args().First())
	places, err := backupLocations(c.Context, &cfg)
	if len(places) == 0 && err == nil {
		return coded.Usage("ha backup list: DIR is missing, and the configuration has no backup.to").WithHint("Usage: ha backup list [DIR] [flags]")
	}
	all := []scheduled{}
	var texts []string
	for _, p := range places {
		s, failed := p.scheduled(c.Context)
		if failed != nil { // still list the other backup location
			err = cmp.Or(err, failed)
			continue
		}
		all = append(all, s)
		texts = append(texts, fmt.Sprintf("%s\n\n%s\n%s\n", s.Place, renderBackups(s.Backups), s.restorableText()))
	}
	return cmp.Or(err, printResult(c, map[string][]scheduled{"places": all}, strings.Join(texts, "\n")))
}

func (p backupLocation) scheduled(ctx context.Context) (scheduled, error) {
	all, err := p.Backups(ctx)
	if err != nil {
		return scheduled{}, err
	}
	s := scheduled{Place: p.String(), Backups: backup.Entries(all), logs: len(p.logs) > 0}
	var loads []archive.Span
	for _, l := range p.logs {
		r, err := backup.WindowOf(ctx, all, l)
		if err != nil {
			return s, coded.Failed("binary logs: %w", err)
		}
		more, err := l.Unlogged(ctx)
		if err != nil {
			return s, coded.Failed("binary logs: %w", err)
		}
		s.Window, loads = s.Extended(r), append(loads, more...)
	}
	left := s.Without(loads, all)
	s.Window, s.shortened = left, left.String() != s.Window.String()
	return s, nil
}

// restorableText describes the restorable time range.
func (s scheduled) restorableText() string {
	text := s.Window.String() + " can be restored: ha restore --until TIME"
	switch {
	case !s.logs:
		text = "only the backups themselves can be restored: there is no archive of binary logs"
	case s.From.IsZero():
		text = "only the backups themselves can be restored: the archive has no binary logs that can be replayed on top of a backup"
	}
	if s.shortened {
		text += "\nafter data were imported with sql_log_bin=0 or differing rows were repaired, no point in time can be restored until the next backup"
	}
	var last *backup.Entry
	for i, b := range s.Backups {
		if !b.Verified.IsZero() && (last == nil || b.Verified.After(last.Verified)) {
			last = &s.Backups[i]
		}
	}
	if last != nil {
		text += "\n" + last.Name + " was verified at " + last.Verified.UTC().Format(time.RFC3339)
		if last.ChecksumsOnly {
			text += ", by its checksums only: a restore test needs a mysqld and backup.identity_file"
		}
	}
	return text
}

// backupChoice is a backup that can reach the requested restore point, with the binary logs to replay.
type backupChoice struct {
	backupLocation
	backup.Stored
	logs archive.Logs // nil if no logs are replayed
}

// planRestore builds the restore request from the command line. If the command line names no
// backup directory, found lists the backups that can reach the requested point, best first.
func planRestore(c *cli.Context, cfg *config.Config) (r backup.Restore, found []backupChoice, err error) {
	r = backup.Restore{Backup: c.Args().First(), Logs: c.String("binlogs"), Log: slog.New(slog.DiscardHandler)}
	if r.Throttle, err = throttle(c, 1); err != nil {
		return r, nil, err
	}
	r.Fallback, cfg.Backup.IdentityFile = c.Bool("fallback"), cmp.Or(c.String("identity"), cfg.Backup.IdentityFile)
	if strings.HasPrefix(r.Backup, s3.Scheme) {
		r.Backup = strings.TrimSuffix(r.Backup, "/")
	}
	name := path.Base(r.Backup)
	stored := strings.HasPrefix(r.Backup, s3.Scheme) && storeAt(cfg, s3.Scheme+path.Dir(strings.TrimPrefix(r.Backup, s3.Scheme)))
	if r.Backup != "" && !stored {
		if r.Logs == "" && c.IsSet("until") {
			r.Logs = cfg.Archive.Dir
		}
		if r.Until, err = backup.ParseUntil(c.String("until"), r.Logs); err == nil && r.Fallback {
			found, err = withEarlier(c.Context, &r)
		}
		return r, found, err
	}
	places, err := backupLocations(c.Context, cfg)
	if len(places) == 0 && err == nil {
		err = coded.Usage("ha restore: DIR/NAME is missing, and the configuration has no backup.to").WithHint("Usage: ha restore [DIR/NAME] [flags]")
	}
	if len(places) == 0 {
		return r, nil, err
	}
	where := r.Logs
	for i := range places {
		if r.Logs != "" {
			places[i].logs = []archive.Logs{archive.Open(r.Logs, cfg.Backup.Identities())}
		}
		if len(places[i].logs) > 0 {
			where = places[i].String()
		}
	}
	if r.Until, err = backup.ParseUntil(c.String("until"), where); err != nil {
		return r, nil, err
	}
	replay := c.IsSet("until") || r.Logs != "" || !stored && (!cfg.OnlyJoins() || c.Bool("rescue"))
	for _, p := range places {
		some, failed := p.suitableBackups(c.Context, replay, r.Until)
		err = worse(err, failed)
		found = append(found, some...)
	}
	slices.SortStableFunc(found, func(a, b backupChoice) int { // prefer the archive that reaches furthest, wherever the backup is
		order := cmp.Compare(slices.Index(places[0].logs, a.logs), slices.Index(places[0].logs, b.logs))
		if order == 0 && !c.IsSet("until") && a.store != b.store { // the logs may end before the newer backup
			order = b.Began.Compare(a.Began)
		}
		return order
	})
	if stored {
		found = slices.DeleteFunc(found, func(f backupChoice) bool { return f.Name > name || f.Name < name && !r.Fallback })
	} else {
		name = ""
	}
	found, damage := skipDamaged(c.Context, places, found, name, r.Until)
	if damage != nil && (!r.Fallback || len(found) == 0) {
		return r, nil, damage
	}
	if damage != nil {
		fmt.Fprintf(c.App.ErrWriter, "%s: falling back to an earlier backup\n", damage)
	}
	if len(found) == 0 {
		return r, nil, cmp.Or(err, error(coded.Refused(coded.CodeNoBackup, "%s is not a complete backup, or cannot be restored to the requested point", r.Backup)))
	}
	if replay && !c.IsSet("until") {
		return r, found, checkNewest(c.App.ErrWriter, found[0], err, r.Fallback)
	}
	return r, found, nil
}

// suitableBackups returns the location's backups from which the requested point can be restored.
func (p backupLocation) suitableBackups(ctx context.Context, replay bool, until backup.Until) (found []backupChoice, err error) {
	logs := p.logs
	switch {
	case len(logs) == 0 && (!until.Time.IsZero() || !until.GTID.IsEmpty()):
		return nil, nil
	case !replay || len(logs) == 0:
		logs = []archive.Logs{nil}
	}
	for _, l := range logs {
		some, failed := backup.FindIn(ctx, p, l, until)
		err = worse(err, failed)
		for _, k := range some {
			found = append(found, backupChoice{p, k, l})
		}
	}
	return found, err
}

// restoreFirst restores the first backup in found, or the backup that r names if found is empty.
// It tries the next one if a backup turns out to be newer than --until because of clock skew, or, with --fallback, to be damaged.
func restoreFirst(c *cli.Context, cfg config.Config, r *backup.Restore, found []backupChoice, prog *progress) (m backup.Restored, err error) {
	if len(found) == 0 {
		return backup.RestoreNode(c.Context, cfg, *r, meter(prog))
	}
	for _, f := range found {
		f.applyTo(r)
		prog.line("restoring " + f.Where)
		m, err = backup.RestoreNode(c.Context, cfg, *r, meter(prog))
		if r.Fallback && coded.Word(err) == coded.CodeBadBackup {
			prog.line(err.Error())
		} else if coded.Word(err) != coded.CodeTooLate {
			break
		}
	}
	return m, err
}

// applyTo sets the backup and the binary logs of the restore request r to those of f.
func (f backupChoice) applyTo(r *backup.Restore) {
	r.Backup, r.Logs, r.From, r.Archive = f.Where, "", nil, nil
	if f.store != nil {
		r.From = f.store.Objects()
	}
	switch l := f.logs.(type) {
	case archive.Dir:
		r.Logs = string(l)
	case *archive.Stored:
		r.Logs, r.Archive = l.String(), l
	}
}
