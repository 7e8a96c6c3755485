package commands

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/agent"
	"ha/backup"
	"ha/backup/archive"
	"ha/backup/s3"
	"ha/coded"
	"ha/config"
)

// place is where the configuration has backups, with the binary logs that follow on them.
type place struct {
	backup.Shelf
	logs  []archive.Logs // the best first; none: there are none
	store *s3.Store      // nil: it is a directory
}

// placesOf are those of the configuration, the directory first. A backup in either place can be
// continued with the logs of either: the store's copy of the archive is minutes behind.
func placesOf(ctx context.Context, cfg *config.Config) ([]place, error) {
	var logs []archive.Logs
	if _, err := os.Stat(cfg.Archive.Dir); err == nil {
		logs = append(logs, archive.Dir(cfg.Archive.Dir))
	}
	store, err := agent.StoreOf(&cfg.Backup)
	if store != nil {
		var all []*s3.Logs
		all, err = store.Archives(ctx)
		for _, l := range all {
			logs = append(logs, l)
		}
	}
	archive.LatestFirst(ctx, logs)
	var out []place
	if cfg.Backup.To != "" {
		p := place{Shelf: backup.Dir(cfg.Backup.To), logs: logs}
		if len(logs) == 0 && cfg.Archive.Dir != "" { // a missing archive is an error, not an empty one
			p.logs = []archive.Logs{archive.Dir(cfg.Archive.Dir)}
		}
		out = append(out, p)
	}
	if store != nil {
		out = append(out, place{Shelf: store, store: store, logs: logs})
	}
	return out, err
}

// storeAt reads s3://BUCKET/PREFIX, which a person may give instead of a directory.
func storeAt(cfg *config.Config, name string) bool {
	if !strings.HasPrefix(name, s3.Scheme) {
		return false
	}
	cfg.Backup.To, cfg.Backup.S3 = "", strings.TrimPrefix(name, s3.Scheme)
	cfg.SetDefaults()
	return true
}

// scheduled is what `ha backup list` says of the backups in a place.
type scheduled struct {
	Place string `json:"place"`
	backup.Reach
	Backups []backup.Entry `json:"backups"`

	logs bool
	cut  bool // loads without the binary log have shortened the reach
}

// listScheduled lists those that the configuration names, and says how far back one can go.
func listScheduled(c *cli.Context) error {
	format, err := output(c, "table", "json")
	if err != nil {
		return err
	}
	cfg, err := hostConfig(c.String("config"))
	if err != nil {
		return err
	}
	storeAt(&cfg, c.Args().First())
	places, err := placesOf(c.Context, &cfg)
	if len(places) == 0 && err == nil {
		return coded.Usage("ha backup list: DIR is missing, and no configuration has backup.to").WithHint("Usage: ha backup list [DIR] [flags]")
	}
	all := []scheduled{}
	for _, p := range places {
		s, failed := p.scheduled(c.Context)
		if failed != nil { // the other one may be what is needed
			err = cmp.Or(err, failed)
			continue
		}
		all = append(all, s)
	}
	if format == "json" {
		return cmp.Or(err, printJSON(c.App.Writer, map[string][]scheduled{"places": all}))
	}
	for i, s := range all {
		if i > 0 {
			fmt.Fprintln(c.App.Writer)
		}
		fmt.Fprintf(c.App.Writer, "%s\n\n", s.Place)
		if err := printBackups(c, s.Backups); err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "\n%s\n", s.reach())
	}
	return err
}

func (p place) scheduled(ctx context.Context) (scheduled, error) {
	all, err := p.Backups(ctx)
	if err != nil {
		return scheduled{}, err
	}
	s := scheduled{Place: p.String(), Backups: backup.Entries(all), logs: len(p.logs) > 0}
	var loads []archive.Span
	for _, l := range p.logs {
		r, err := backup.ReachOf(ctx, all, l)
		if err != nil {
			return s, coded.Failed("binary logs: %w", err)
		}
		more, err := l.Unlogged(ctx)
		if err != nil {
			return s, coded.Failed("binary logs: %w", err)
		}
		s.Reach, loads = s.Extended(r), append(loads, more...)
	}
	left := s.Without(loads, all)
	s.Reach, s.cut = left, left.String() != s.Reach.String()
	return s, nil
}

// reach says in words how far back one can go.
func (s scheduled) reach() string {
	text := s.Reach.String() + " can be restored: ha restore --until TIME"
	switch {
	case !s.logs:
		text = "only the backups themselves can be restored: there is no archive of binary logs"
	case s.From.IsZero():
		text = "only the backups themselves can be restored: the archive has no later transactions that follow on them"
	}
	if s.cut {
		text += "\nmoments between a load without the binary log (sql_log_bin=0) and the next backup are left out"
	}
	var last *backup.Entry
	for i, b := range s.Backups {
		if !b.Verified.IsZero() && (last == nil || b.Verified.After(last.Verified)) {
			last = &s.Backups[i]
		}
	}
	if last != nil {
		text += "\n" + last.Name + " was verified at " + last.Verified.UTC().Format(time.RFC3339)
	}
	return text
}

// choice is a backup that fits, with its logs.
type choice struct {
	place
	backup.Kept
	logs archive.Logs // nil: none are replayed
}

// whatToRestore reads what a person asked for. Where that is no directory, found are the
// backups that fit, the best first.
func whatToRestore(c *cli.Context, cfg *config.Config) (r backup.Restore, found []choice, err error) {
	r = backup.Restore{Backup: c.Args().First(), Logs: c.String("binlogs"), Log: slog.New(slog.DiscardHandler)}
	name := path.Base(r.Backup)
	stored := strings.HasPrefix(r.Backup, s3.Scheme) && storeAt(cfg, s3.Scheme+path.Dir(strings.TrimPrefix(r.Backup, s3.Scheme)))
	if r.Backup != "" && !stored {
		if r.Logs == "" && c.IsSet("until") {
			r.Logs = cfg.Archive.Dir
		}
		r.Until, err = backup.ParseUntil(c.String("until"), r.Logs)
		return r, nil, err
	}
	places, err := placesOf(c.Context, cfg)
	if len(places) == 0 && err == nil {
		err = coded.Usage("ha restore: DIR/NAME is missing, and the configuration has no backup.to").WithHint("Usage: ha restore [DIR/NAME] [flags]")
	}
	if len(places) == 0 {
		return r, nil, err
	}
	where := r.Logs
	for i := range places {
		if r.Logs != "" {
			places[i].logs = []archive.Logs{archive.Dir(r.Logs)}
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
		some, failed := p.fitting(c.Context, replay, r.Until)
		err = cmp.Or(err, failed)
		found = append(found, some...)
	}
	if stored {
		found = slices.DeleteFunc(found, func(f choice) bool { return f.Name != name })
	}
	if len(found) == 0 {
		return r, nil, cmp.Or(err, error(coded.Refused(coded.CodeNoBackup, "%s is no whole backup, or none from which that can be restored", r.Backup)))
	}
	return r, found, nil
}

// fitting are the backups of a place from which a moment can be restored.
func (p place) fitting(ctx context.Context, replay bool, until backup.Until) (found []choice, err error) {
	logs := p.logs
	switch {
	case len(logs) == 0 && (!until.Time.IsZero() || !until.GTID.IsEmpty()):
		return nil, nil
	case !replay || len(logs) == 0:
		logs = []archive.Logs{nil}
	}
	for _, l := range logs {
		some, failed := backup.FindIn(ctx, p, l, until)
		err = cmp.Or(err, failed)
		for _, k := range some {
			found = append(found, choice{p, k, l})
		}
	}
	return found, err
}

// restoreFirst restores the first of found, or what r names. Where clocks differ a backup
// may prove to be later than it says: the next one is taken then.
func restoreFirst(c *cli.Context, cfg config.Config, r *backup.Restore, found []choice, talk *progress) (m backup.Restored, err error) {
	if len(found) == 0 {
		return agent.Restore(c.Context, cfg, *r, meter(talk))
	}
	for _, f := range found {
		f.into(r)
		talk.line("restoring " + f.Where)
		if m, err = agent.Restore(c.Context, cfg, *r, meter(talk)); coded.Word(err) != coded.CodeTooLate {
			break
		}
	}
	return m, err
}

// into has r restore it.
func (f choice) into(r *backup.Restore) {
	r.Backup, r.Logs, r.From, r.Archive = f.Where, "", nil, nil
	if f.store != nil {
		r.From = f.store.Source(f.Name)
	}
	switch l := f.logs.(type) {
	case archive.Dir:
		r.Logs = string(l)
	case backup.Remote:
		r.Logs, r.Archive = l.String(), l
	}
}
