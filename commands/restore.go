package commands

import (
	"fmt"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"ha/backup"
	"ha/backup/plan"
	"ha/config"
	"ha/internal/size"
	"ha/xtra"
)

func restoreCommand() *cli.Command {
	return &cli.Command{
		Name:      "restore",
		Usage:     "restore a node's data from a backup",
		ArgsUsage: "[DIR/NAME]",
		Description: "Run it on the node's host, as the agent's user, before starting the agent. Without `join`\n" +
			"in the configuration the data becomes a new cluster; with it the node rejoins the\n" +
			"backup's cluster. A new cluster is a copy, unless --replace makes it the successor of a lost one.\n" +
			"The argument names a backup or a store. Unless it names a backup, the backup and its logs\n" +
			"are chosen, up to --until or to their end. Data that would be incomplete are refused.\n" +
			"--rescue replaces nothing: it serves the backup\n" +
			"read-only on a socket, even next to a running node, until you interrupt it.\n" +
			"Exit codes: 0 done, 1 failed, 3 refused, 9 another restore is running, 130 interrupted.\n" +
			"A failed restore leaves no files behind.",
		Flags: []cli.Flag{
			agentConfigFlag(),
			&cli.StringFlag{Name: "listen", Usage: "the agent's listen `ADDRESS`, as for ha agent"},
			&cli.StringSliceFlag{Name: "join", Usage: "`ADDRESS` of another agent, as for ha agent"},
			&cli.StringFlag{Name: "secret-file", Usage: "`FILE` with the cluster's secret, as for ha agent"},
			&cli.StringFlag{Name: "data-dir", Usage: "the agent's data `DIR`; no agent may have used it yet"},
			&cli.StringFlag{Name: "mysqld", Usage: "`PATH` of mysqld (default: the one in PATH)"},
			&cli.StringFlag{Name: "mysql-data-dir", Usage: "mysqld's data `DIR`; must be empty or missing"},
			&cli.StringFlag{Name: "binlogs", Usage: "`DIR` with the binary logs to replay: one server's logs since the backup, or an archive"},
			&cli.StringFlag{Name: "until", Usage: "stop the replay before this `TIME|GTID`, like 2026-01-31T12:00:00Z"},
			&cli.BoolFlag{Name: "found", Usage: "restore for a new cluster even though the configuration sets join and bootstrap_expect"},
			&cli.BoolFlag{Name: "rescue", Usage: "open a temporary copy, read-only and with events off, and remove it on exit"},
			identityFlag(),
			&cli.StringFlag{Name: "throttle", Usage: "`RATE` limit for reading the backup, in bytes per second, like 100MB"},
			&cli.BoolFlag{Name: "fallback", Usage: "accept data that end early, lack unlogged rows or mix two histories"},
			&cli.BoolFlag{Name: "replace", Usage: "replace the lost cluster: go on with its backups, and attract its routers"},
			historyFlag(),
			&cli.BoolFlag{Name: "dry-run", Usage: "show the backup, the logs, the space and the time needed, and change nothing"},
			outputFlag("text", "json"),
		},
		Action: restore,
	}
}

func restore(c *cli.Context) error {
	prog := newProgress(c.App.ErrWriter)
	defer prog.done()
	if path := restoreConfig(c); path != "" {
		prog.line("using the configuration " + path)
		if err := c.Set("config", path); err != nil {
			return err
		}
	}
	cfg, err := agentConfig(c)
	if err != nil {
		return err
	}
	r, err := restoreRequest(c, &cfg, c.Args().First(), c.Bool("rescue") || restoresTables(c))
	if err != nil {
		return err
	}
	r.Note = prog.line
	job, err := planTables(c, r.Until, prog)
	if err != nil {
		return err
	}
	report := func(m backup.Restored, where, next string) error {
		prog.done()
		if wantsJSON(c) {
			return printJSON(c.App.Writer, m)
		}
		printGaps(prog, m)
		_, err := fmt.Fprintf(c.App.Writer, "%s has the data of %s: %s, GTID set %s\n%s\n%s\n", where, m.Where, size.Text(m.Bytes), m.Set, reached(m), next)
		return err
	}
	if job != nil {
		return restoreTables(c, cfg, r, job, prog)
	}
	if c.Bool("rescue") {
		if !signal.Ignored(syscall.SIGHUP) { // handle SIGHUP, so that the temporary data is removed if the terminal closes
			var stop func()
			c.Context, stop = signal.NotifyContext(c.Context, syscall.SIGHUP)
			defer stop()
		}
		r.Opened = func(m backup.Restored) error {
			client := strings.ToLower(m.Server()) // each server's client is named after it
			return report(m, "a read-only server",
				"log in with the backup's accounts: "+client+" -S "+m.Socket+"\ninterrupt this command, or shut that server down, to remove the temporary data")
		}
	}
	if c.Bool("dry-run") {
		return printPlan(c, cfg, r)
	}
	m, err := backup.RestoreNode(c.Context, cfg, r, meter(prog))
	if err != nil || r.Opened != nil {
		return err
	}
	next := "`ha agent` bootstraps a new cluster on this data; start the other nodes with --join and empty directories"
	if len(m.Replaces) > 0 {
		next += "\nit replaces the lost cluster, with its settings and its routers; `ha backup config` then shows how the backups go on"
	} else {
		next += "\nit is a copy: the original's backup settings and routers stay with the original, unless you restore with --replace"
	}
	if cfg.OnlyJoins() {
		next = "start `ha agent`, and the node rejoins cluster " + m.Cluster
		if cfg.BootstrapExpect > 0 {
			next += "; if that cluster no longer exists, move the restored data away and restore again with --found"
		}
	}
	return report(m, cfg.MySQL.DataDir, next)
}

// printPlan prints what the restore would do. It fails if the restore would be refused.
func printPlan(c *cli.Context, cfg config.Config, r backup.Restore) error {
	r.Planned = func(p backup.Plan) error { return printResult(c, p, planText(p)) }
	_, err := backup.RestoreNode(c.Context, cfg, r, func(backup.Progress) {})
	return err
}

func planText(p backup.Plan) string {
	text := fmt.Sprintf("backup: %s, taken at %s\n", p.Backup, p.Taken.UTC().Format(time.RFC3339))
	if len(p.Bases) > 0 {
		text += fmt.Sprintf("chain:  %d backups, beginning with the full backup %s\n", len(p.Bases)+1, p.Bases[len(p.Bases)-1])
	}
	text += fmt.Sprintf("data:   %s, from %s in the store\n", size.Text(p.Bytes), size.Text(p.ReadBytes))
	if p.Short != "" {
		text += "short:  " + p.Short + "\n"
	}
	if p.Unlogged != nil {
		text += "lacks:  " + plan.DescribeLoad(*p.Unlogged) + "\n"
	}
	logs := "none"
	if p.Logs != "" {
		logs = fmt.Sprintf("%s in %d files from %s", size.Text(p.LogBytes), p.LogFiles, p.Logs)
	}
	return text + fmt.Sprintf("logs:   %s\nspace:  %s in %s, which has %s free\ntime:   roughly %s\nnothing was changed\n",
		logs, size.Text(p.Space), p.Dir, size.Text(p.Free), time.Duration(p.Seconds)*time.Second)
}

// restoreConfig returns the path of the host's default configuration file. It returns "" if the command
// line has --config, or names both the backup and the data directory.
func restoreConfig(c *cli.Context) string {
	if c.String("config") != "" || c.NArg() > 0 && c.IsSet("data-dir") {
		return ""
	}
	return configPath(c)
}

// reached describes the point in time that the restore reached.
func reached(m backup.Restored) string {
	at := m.Moment.UTC().Format(time.RFC3339Nano)
	if m.Set.Equal(m.Executed) {
		return "reached " + at + ", when the backup was taken: no later transaction was replayed"
	}
	return "reached " + at + ", when the last replayed transaction was committed"
}

// printGaps prints what is missing from the restored data.
func printGaps(prog *progress, m backup.Restored) {
	if m.Torn != "" {
		prog.line(m.Torn +
			" ends in the middle of a transaction (the file was still being written, or was only partly copied): later changes were not replayed")
	}
	if m.LogDamage != "" {
		prog.line("warning: the restore stopped early, because " + m.LogDamage)
	}
	if m.Unlogged != nil && m.Unlogged.Recomputed == "" { // the replay has warned of such a statement
		prog.line("warning: the restored data are incomplete: " + plan.DescribeLoad(*m.Unlogged) + ". Load that data again, or restore a later backup")
	}
	for _, loss := range m.MemoryLosses {
		prog.line("warning: the restored data may be incomplete: " + loss.String() + ". Check " + loss.Table + ", or restore a later backup")
	}
	if m.Abandoned != "" {
		prog.line("warning: the restored data mix two histories: " + backup.DescribeDivergence(m))
	}
	if len(m.Moved) > 0 {
		prog.line("warning: tables with DATA DIRECTORY were restored into the data directory, where ALTER TABLE on them can crash the server: " +
			strings.Join(m.Moved, ", ") + "; " + xtra.RecreateAdvice)
	}
	if len(m.Without) > 0 {
		prog.line("warning: the backup was taken without the rows of these tables: " + backup.NamesOf(m.Without))
	}
	if len(m.UnknownEvents) > 0 {
		prog.line("these scheduled events stay disabled, because it is not known whether they were enabled before the backup: " +
			backup.NamesOf(m.UnknownEvents))
	}
	if len(m.MissingKeys) > 0 {
		prog.line("encrypted tables cannot be read, because the keyring lacks " + backup.NamesOf(m.MissingKeys))
	}
}
