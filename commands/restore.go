package commands

import (
	"fmt"
	"io"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"ha/backup"
	"ha/backup/archive"
	"ha/internal/config"
	"ha/internal/size"
	"ha/xtra"
)

// archiveDelay is how long a transaction may take to reach the archive, in addition to archive.interval.
const archiveDelay = 10 * time.Second

func restoreCommand() *cli.Command {
	return &cli.Command{
		Name:      "restore",
		Usage:     "restore a node's data from a backup",
		ArgsUsage: "[DIR/NAME]",
		Description: "Run it on the node's host, as the agent's user, before starting the agent. Without `join`\n" +
			"in the configuration the data becomes a new cluster; with it the node rejoins the\n" +
			"backup's cluster. --binlogs also replays binary logs, up to --until. Without DIR/NAME, the\n" +
			"backup and its logs are chosen from the locations in the configuration.\n" +
			"Fails if the logs end before --until. --rescue replaces nothing: it serves the backup\n" +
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
			&cli.BoolFlag{Name: "fallback", Usage: "if a backup or a log is damaged, restore the newest moment that is intact"},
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
	r, found, err := planRestore(c, &cfg)
	if err != nil {
		return err
	}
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
		_, err := fmt.Fprintf(c.App.Writer, "%s has the data of %s: %s, GTID set %s\n%s\n%s\n", where, r.Backup, size.Text(m.Bytes), m.Set, reached(m), next)
		return err
	}
	if job != nil || c.Bool("rescue") { // both run alongside a cluster that may still be archiving
		logs := archive.Open(r.Logs, "")
		if len(found) > 0 && found[0].logs != nil {
			logs = found[0].logs
		}
		backup.AwaitLogs(c.Context, logs, r.Until, cfg.Archive.Every()+archiveDelay, meter(prog))
	}
	if job != nil {
		return restoreTables(c, cfg, r, found, job, prog)
	}
	if c.Bool("rescue") {
		if !signal.Ignored(syscall.SIGHUP) { // handle SIGHUP, so that the temporary data is removed if the terminal closes
			var stop func()
			c.Context, stop = signal.NotifyContext(c.Context, syscall.SIGHUP)
			defer stop()
		}
		r.Opened = func(m backup.Restored) error {
			client := strings.ToLower(m.Server()) // each server's client is named after it
			return report(m, "a read-only server", "log in with the backup's accounts: "+client+" -S "+m.Socket+"\ninterrupt this command, or shut that server down, to remove the temporary data")
		}
	}
	if c.Bool("dry-run") {
		return printPlan(c, cfg, r, found)
	}
	m, err := restoreFirst(c, cfg, &r, found, prog)
	if err != nil || r.Opened != nil {
		return err
	}
	next := "`ha agent` bootstraps a new cluster on this data; start the other nodes with --join and empty directories"
	if cfg.OnlyJoins() {
		next = "start `ha agent`, and the node rejoins cluster " + m.Cluster
		if cfg.BootstrapExpect > 0 {
			next += "; if that cluster no longer exists, move the restored data away and restore again with --found"
		}
	}
	return report(m, cfg.MySQL.DataDir, next)
}

// printPlan prints what the restore would do. It fails if the restore would be refused.
func printPlan(c *cli.Context, cfg config.Config, r backup.Restore, found []backupChoice) error {
	r.Planned = func(p backup.Plan) error { return printResult(c, p, planText(p)) }
	_, err := restoreFirst(c, cfg, &r, found, newProgress(io.Discard))
	return err
}

func planText(p backup.Plan) string {
	text := fmt.Sprintf("backup: %s, taken at %s\n", p.Backup, p.Taken.UTC().Format(time.RFC3339))
	if len(p.Bases) > 0 {
		text += fmt.Sprintf("chain:  %d backups, beginning with the full backup %s\n", len(p.Bases)+1, p.Bases[len(p.Bases)-1])
	}
	text += fmt.Sprintf("data:   %s, from %s in the store\n", size.Text(p.Bytes), size.Text(p.ReadBytes))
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
		prog.line(m.Torn + " ends in the middle of a transaction (the file was still being written, or was only partly copied): later changes were not replayed")
	}
	if m.LogDamage != "" {
		prog.line("warning: the restore stopped early, because " + m.LogDamage)
	}
	if m.Unlogged != nil {
		prog.line("warning: the restored data are incomplete: " + backup.DescribeLoad(*m.Unlogged) + ". Load that data again, or restore a later backup")
	}
	if m.Abandoned != "" {
		prog.line("warning: the restored data mix two histories: " + backup.DescribeDivergence(m))
	}
	if len(m.Moved) > 0 {
		prog.line("warning: tables with DATA DIRECTORY were restored into the data directory, where ALTER TABLE on them can crash the server: " +
			strings.Join(m.Moved, ", ") + "; " + xtra.RecreateAdvice)
	}
	if len(m.Without) > 0 {
		prog.line("the backup was taken without the rows of these tables: " + backup.NamesOf(m.Without))
	}
	if len(m.UnknownEvents) > 0 {
		prog.line("these scheduled events stay disabled, because it is not known whether they were enabled before the backup: " + backup.NamesOf(m.UnknownEvents))
	}
	if len(m.MissingKeys) > 0 {
		prog.line("encrypted tables cannot be read, because the keyring lacks " + backup.NamesOf(m.MissingKeys))
	}
}
