package commands

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/backup"
	"ha/backup/archive"
	"ha/backup/plan"
	"ha/backup/search"
	"ha/internal/coded"
	"ha/internal/size"
	"ha/raftfsm"
)

func binlogCommand() *cli.Command {
	return &cli.Command{
		Name:  "binlog",
		Usage: "search the binary logs",
		Subcommands: []*cli.Command{{
			Name:  "search",
			Usage: "find transactions by table, time, kind and size",
			Description: "Searches the archive, and the primary's binary logs for what the archive lacks so far.\n" +
				"Lists the newest matches, oldest first. A TIME is a duration before now (90m, 2h, 3d) or\n" +
				"a time (14:30, \"2026-01-31 14:30\", 2026-01-31T14:30:00Z). The kinds are insert, update,\n" +
				"delete, dml, create, alter, drop, truncate, rename, ddl, account, xa and other.\n" +
				"Exit codes: 0 searched, even if nothing matches, 1 a log is damaged, 6 no agent answers.",
			Flags: clientFlags(
				&cli.StringSliceFlag{Name: "table", Usage: "`PATTERN` of tables, like shop.orders or 'shop.*'; may be repeated"},
				&cli.StringSliceFlag{Name: "kind", Usage: "`KIND` of change, like delete or ddl; may be repeated"},
				&cli.StringFlag{Name: "since", Usage: "only transactions committed since `TIME`"},
				&cli.StringFlag{Name: "until", Usage: "only transactions committed before `TIME`"},
				&cli.IntFlag{Name: "min-rows", Usage: "minimum `NUMBER` of rows changed in the selected tables"},
				&cli.StringFlag{Name: "min-size", Usage: "minimum `SIZE` of a transaction in the log, like 10MB"},
				&cli.IntFlag{Name: "limit", Aliases: []string{"n"}, Value: 50, Usage: "`NUMBER` of transactions to list"},
				&cli.BoolFlag{Name: "all", Usage: "include empty transactions and those of ha itself"},
				&cli.BoolFlag{Name: "live", Usage: "search only a running server's binary logs"},
				&cli.StringFlag{Name: "node", Usage: "`NODE` whose binary logs to search (default: the primary); implies --live"},
				&cli.StringFlag{Name: "binlogs", Usage: "search only `DIR`: an archive, or one server's binary logs"},
				&cli.StringFlag{Name: "identity", Usage: "`FILE` with the key of an encrypted archive (default: backup.identity_file)"},
				historyFlag(),
				outputFlag("table", "json"),
			),
			Action: searchBinlogs,
		}},
	}
}

func searchBinlogs(c *cli.Context) error {
	f, err := searchFilter(c, time.Now())
	if err != nil {
		return err
	}
	logs, warnings, err := searchedArchives(c)
	if err != nil {
		return err
	}
	prog := newProgress(c.App.ErrWriter)
	defer prog.done()
	var result search.Result
	if len(logs) == 0 {
		result, err = searchLive(c, f.Query, searchMeter(prog))
	} else {
		result, err = searchArchives(c, logs, f, searchMeter(prog))
	}
	prog.done()
	if err != nil {
		for _, w := range warnings {
			prog.line("warning: " + w)
		}
		return err
	}
	result.Warnings = append(warnings, result.Warnings...)
	if err := printResult(c, result, renderSearch(result, f, restoreFlags(c))); err != nil {
		return err
	}
	if len(result.Damaged) > 0 {
		return coded.Failed("the search is incomplete, because binary logs cannot be read:\n  %s", strings.Join(result.Damaged, "\n  ")).
			WithHint("Search another copy of the logs with --live, --node or --binlogs.")
	}
	return nil
}

// searchFilter builds the filter from the command line.
func searchFilter(c *cli.Context, now time.Time) (f *search.Filter, err error) {
	q := search.Query{
		Tables:  c.StringSlice("table"),
		Kinds:   c.StringSlice("kind"),
		MinRows: int64(c.Int("min-rows")),
		Limit:   c.Int("limit"),
		All:     c.Bool("all"),
	}
	for i, at := range []*time.Time{&q.Since, &q.Until} {
		if flag := []string{"since", "until"}[i]; c.IsSet(flag) {
			*at, err = sinceTime(c.String(flag), now)
			if err != nil {
				return nil, coded.Usage("--%s: %q is neither a duration nor a time", flag, c.String(flag)).WithHint(`Use 2h, 3d, 14:30 or "2026-01-31 14:30".`)
			}
		}
	}
	if text := c.String("min-size"); text != "" {
		q.MinBytes, err = size.Parse(text)
		if err != nil {
			return nil, coded.Usage("--min-size: %q is not a size", text).WithHint("Use something like 500kB or 10MB.")
		}
	}
	return q.Filter()
}

// searchedArchives returns the archives to search, or none if only a server is to be searched.
func searchedArchives(c *cli.Context) (logs []search.Source, warnings []string, err error) {
	switch live := c.Bool("live") || c.IsSet("node"); {
	case live && c.IsSet("binlogs"):
		return nil, nil, coded.Usage("--binlogs cannot be combined with --live or --node").WithHint("Search either a directory or a running server.")
	case live:
		return nil, nil, nil
	}
	cfg, err := hostConfig(c)
	if err != nil {
		return nil, nil, err
	}
	cfg.Backup.IdentityFile = cmp.Or(c.String("identity"), cfg.Backup.IdentityFile)
	from, id := backup.Locations{ArchiveDir: c.String("binlogs"), Keys: cfg.Backup.Identities()}, c.String("history")
	if c.IsSet("binlogs") {
		from.Stores = []backup.Store{backup.Dir(from.ArchiveDir)}
		logs, err = searchedDir(c.Context, &from, id)
		return logs, nil, err
	}
	setup := findBackups(c, &cfg)
	if from, err = setup.locations(""); err != nil {
		return nil, nil, err
	}
	all := from.Read(c.Context)
	if all.Unread != nil {
		warnings = append(warnings, "the archive was not searched: "+all.Unread.Error())
	}
	if h := from.Running.Current(); id == "" && h.Fork.IsEmpty() &&
		slices.ContainsFunc(all.Archives, func(x archive.Index) bool { return h.Parent != "" && x.Line.Current().ID == h.Parent }) {
		warnings = append(warnings, "transactions from before "+h.Began.Format(time.RFC3339)+" need --history "+h.Parent)
	}
	if len(all.Archives) > 0 {
		logs, err = searchSources(all, cmp.Or(id, setup.cluster()))
	}
	return logs, warnings, err
}

// searchedDir returns the logs in the directory that --binlogs names.
func searchedDir(ctx context.Context, from *backup.Locations, id string) ([]search.Source, error) {
	if _, err := os.Stat(from.ArchiveDir); err != nil {
		return nil, coded.Usage("binary logs: %w", err)
	}
	all := from.Read(ctx)
	if len(all.Archives) == 1 && id == "" {
		return []search.Source{{Logs: all.Logs(all.Archives[0].Where), Listed: all.Archives[0].Logs}}, nil
	}
	logs, err := searchSources(all, id)
	if len(all.Archives) == 0 || err == nil && len(logs) == 0 {
		return nil, cmp.Or(all.Unread,
			error(coded.Usage("%s has no binary logs", from.ArchiveDir).WithHint("Name the directory with files like binlog.000001.")))
	}
	return logs, err
}

// searchSources returns the archives of one history and of its ancestors.
func searchSources(all *backup.Catalog, id string) (out []search.Source, err error) {
	steps, err := plan.Searchable(&all.Contents, id)
	for _, s := range steps {
		out = append(out, search.Source{Logs: all.Logs(s.Archive), Within: s.Within, Listed: all.Listed(s.Archive)})
	}
	return out, err
}

// archivedWithin is the age below which a server is searched even if the archive has a later commit, whose date may be wrong.
const archivedWithin = time.Hour

// searchArchives searches the archives, and then a server for the transactions that are not archived yet.
func searchArchives(c *cli.Context, logs []search.Source, f *search.Filter, report func(search.Progress)) (search.Result, error) {
	result, err := search.Archives(c.Context, logs, f, report)
	if coded.CodeOf(err) == coded.CodeBackupKey {
		e := coded.From(err)
		return result, e.WithHint("%s; a search with --live needs no key", e.Hint)
	}
	covered := !f.Until.IsZero() && !result.To.Before(f.Until) && time.Since(f.Until) > archivedWithin
	if err != nil || c.IsSet("binlogs") || c.IsSet("history") || result.End == nil || covered {
		return result, err
	}
	q := f.Query
	q.Searched = *result.End
	if q.Searched.IsEmpty() && len(result.Transactions) > 0 { // the newest file is unreadable, so the server would repeat matches
		q.Since = result.To.Add(time.Microsecond)
	}
	later, err := searchLive(c, q, report)
	if err != nil {
		result.Warnings = append(result.Warnings, "transactions that are not archived yet were not searched: "+strings.Join(strings.Fields(err.Error()), " "))
		return result, c.Context.Err()
	}
	result.Append(later, f.Limit)
	return result, nil
}

// searchLive has an agent search its server: that of --node, or else the primary, or else any that runs.
func searchLive(c *cli.Context, q search.Query, report func(search.Progress)) (search.Result, error) {
	cluster, st, err := statusOf(c)
	if err != nil {
		return search.Result{}, err
	}
	runs := func(n api.NodeStatus) bool { return n.Mysqld == raftfsm.MysqldRunning && n.Agent != "down" }
	name := cmp.Or(c.String("node"), st.Primary)
	i := slices.IndexFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == name })
	switch {
	case c.IsSet("node") && i < 0:
		return search.Result{}, coded.Usage("--node: the cluster has no node %q", name).WithHint("`ha status` lists the nodes.")
	case !c.IsSet("node") && (i < 0 || !runs(st.Nodes[i])):
		i = slices.IndexFunc(st.Nodes, runs)
	}
	if i < 0 {
		return search.Result{}, coded.Unreachable("no node has a running mysqld").WithHint("Search a stopped server's logs on its host with --binlogs DIR.")
	}
	streams, err := cluster.Stream()
	if err != nil {
		return search.Result{}, err
	}
	defer streams.CloseIdleConnections()
	result, err := search.Ask(c.Context, streams, st.Nodes[i].Address, q, report)
	if name := st.Nodes[i].Name; name != st.Primary {
		result.Warnings = append(result.Warnings, name+" is not the primary, and may lack the newest transactions")
	}
	return result, err
}

// searchMeter prints progress: continuously on a terminal, otherwise about every ten seconds.
func searchMeter(prog *progress) func(search.Progress) {
	var printedAt time.Time
	return func(p search.Progress) {
		if prog.terminal || time.Since(printedAt) >= 10*time.Second {
			printedAt = time.Now()
			prog.update(fmt.Sprintf("searching %s: %s read, earlier files: %d", p.File, size.Text(p.Bytes), p.Left))
		}
	}
}

// restoreFlags returns the flags of this command line that `ha restore` needs too.
func restoreFlags(c *cli.Context) (flags string) {
	for _, name := range []string{"config", "binlogs", "identity", "history"} {
		if value := c.String(name); value != "" {
			flags += " --" + name + " " + shellArgument(value)
		}
	}
	return flags
}
