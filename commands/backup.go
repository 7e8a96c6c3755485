package commands

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/backup"
	"ha/backup/s3"
	"ha/coded"
	"ha/internal/size"
)

func backupCommand() *cli.Command {
	return &cli.Command{
		Name:  "backup",
		Usage: "take a backup, or list, verify and delete backups",
		Description: "A backup is a data directory that mysqld can start on, plus a manifest with checksums.\n" +
			"It has a temporary name until it is complete, and is taken from a replica if possible.\n" +
			"Exit codes: 0 done, 1 failed, 3 refused, 6 no agent answers, 9 the donor is busy, 130\n" +
			"interrupted. A failed backup leaves no files behind.",
		Flags: clientFlags(
			&cli.StringFlag{Name: "to", Usage: "`DIR` to store the backup in (default: backup.to in the configuration)"},
			&cli.StringFlag{Name: "from", Value: backup.Best, Usage: "`NODE` to back up, or \"best\" to choose a replica with little lag"},
			&cli.StringFlag{Name: "throttle", Usage: "network `RATE` limit in bytes per second, like 100MB"},
			&cli.BoolFlag{Name: "without-rows", Usage: "take the backup even if non-InnoDB tables will be empty in it"},
			outputFlag("text", "json"),
		),
		Action: takeBackup,
		Subcommands: []*cli.Command{
			{
				Name: "list", Usage: "list the backups in DIR, or the scheduled backups", ArgsUsage: "[DIR]",
				Description: "Without DIR, lists the locations in the configuration and shows the time range\n" +
					"available for point-in-time recovery.",
				Flags: []cli.Flag{
					&cli.StringFlag{Name: "config", Usage: "the agent's configuration `FILE` (TOML; default: /etc/ha/ha.toml)", EnvVars: []string{"HA_CONFIG"}},
					outputFlag("table", "json"),
				},
				Action: listBackups,
			},
			{
				Name: "verify", Usage: "check a backup against its manifest", ArgsUsage: "DIR/NAME",
				Description: "Exit codes: 0 intact, 1 damaged (the output names the damaged file).",
				Action:      verifyBackup,
			},
			{
				Name: "delete", Usage: "delete all but the newest backups of each cluster", ArgsUsage: "DIR",
				Description: "Also deletes the leftovers of interrupted backups. Damaged backups are kept.",
				Flags:       []cli.Flag{&cli.IntFlag{Name: "keep", Usage: "`NUMBER` of backups to keep, 1 or more", DefaultText: "required"}},
				Action:      deleteBackups,
			},
		},
	}
}

func takeBackup(c *cli.Context) error {
	dir := c.String("to")
	if dir == "" {
		cfg, err := hostConfig(c)
		if err != nil {
			return err
		}
		dir = cfg.Backup.To
	}
	if dir == "" {
		return coded.Usage("ha backup: --to is missing").WithHint("Name the backup directory: ha backup --to DIR")
	}
	rate, err := throttle(c, 1)
	if err != nil {
		return err
	}
	cluster, st, err := statusOf(c)
	if err != nil {
		return err
	}
	stream, err := cluster.Stream()
	if err != nil {
		return err
	}
	defer stream.CloseIdleConnections()
	var agents []string
	for _, n := range st.Nodes {
		if n.Agent == "up" && n.Address != "" {
			agents = append(agents, n.Address)
		}
	}
	donor, why, err := backup.Choose(c.Context, stream, agents, c.String("from"))
	if err != nil {
		return err
	}
	prog := newProgress(c.App.ErrWriter)
	defer prog.done()
	prog.line(fmt.Sprintf("backup of %s: %s", donor.Name, why))
	left, err := backup.Leftovers(dir)
	if err != nil {
		return coded.Failed("list %s: %w", dir, err)
	}
	for _, name := range left {
		prog.line(fmt.Sprintf("%s is left over from an interrupted backup: remove it with ha backup delete", filepath.Join(dir, name)))
	}
	m, err := backup.Fetch(c.Context, stream, donor.Address, dir, api.BackupRequest{Throttle: rate, WithoutRows: c.Bool("without-rows")}, meter(prog))
	prog.done()
	if err != nil {
		return err
	}
	if wantsJSON(c) {
		return printJSON(c.App.Writer, m)
	}
	if len(m.Without) > 0 {
		prog.line("these tables were backed up without their rows: " + backup.NamesOf(m.Without))
	}
	printKeys(prog, m.Keys, m.Donor)
	_, err = fmt.Fprintf(c.App.Writer, "%s\n%s in %d files from %s (MySQL %s), %.1f s, GTID set %s\n", filepath.Join(dir, m.Name),
		size.Text(m.Bytes), len(m.Files), m.Donor, m.MySQL, m.Ended.Sub(m.Began).Seconds(), m.Executed)
	return err
}

// printKeys prints the keys needed to restore an encrypted backup.
func printKeys(prog *progress, keys []string, donor string) {
	if len(keys) > 0 {
		prog.line("the backup has encrypted data. The backup does not include the keyring of " + donor + ", and a restore needs these keys from it: " + strings.Join(keys, ", "))
	}
}

// meter returns a callback that prints a backup's progress: continuously on a terminal,
// otherwise at the start of each phase and about every ten seconds.
func meter(prog *progress) func(backup.Progress) {
	phase := ""
	var began, printedAt time.Time
	return func(p backup.Progress) {
		now := time.Now()
		if p.Phase != phase {
			phase, began, printedAt = p.Phase, now, time.Time{}
		}
		every := 10 * time.Second
		if prog.terminal {
			every = 200 * time.Millisecond
		}
		if now.Sub(printedAt) < every {
			return
		}
		printedAt = now
		text := p.Phase
		switch {
		case p.Phase == backup.PhaseReplay:
			text += fmt.Sprintf(" %d of %d transactions", p.Done, p.Total)
		case p.Total > 0:
			text += fmt.Sprintf(" %s of %s", size.Text(p.Done), size.Text(p.Total))
			if took := now.Sub(began).Seconds(); took > 1 && p.Done > 0 {
				rate := float64(p.Done) / took
				left := max(float64(p.Total-p.Done), 0) / rate
				text += fmt.Sprintf(", %s/s, %.0f s left", size.Text(int64(rate)), left)
			}
		}
		prog.update(text)
	}
}

func listBackups(c *cli.Context) error {
	if c.NArg() == 0 || strings.HasPrefix(c.Args().First(), s3.Scheme) {
		return listScheduled(c)
	}
	list, err := backup.List(c.Args().First())
	if err != nil {
		return err
	}
	return printResult(c, list, renderBackups(list))
}

func renderBackups(list []backup.Entry) string {
	if len(list) == 0 {
		return "no backups\n"
	}
	rows := make([]table.Row, 0, len(list))
	for _, b := range list {
		if b.State != "whole" {
			rows = append(rows, table.Row{b.Name, b.State, "", "", "", b.Why})
			continue
		}
		rows = append(rows, table.Row{b.Name, b.State, size.Text(b.Bytes), b.Donor, b.MySQL, b.Executed})
	}
	return plainTable(table.Row{"name", "state", "size", "donor", "mysql", "gtid executed"}, rows) + "\n"
}

func verifyBackup(c *cli.Context) error {
	prog := newProgress(c.App.ErrWriter)
	m, err := backup.Verify(c.Context, c.Args().First(), meter(prog))
	prog.done()
	if err != nil {
		return err
	}
	printKeys(prog, m.Keys, m.Donor)
	_, err = fmt.Fprintf(c.App.Writer, "%s is whole: %s in %d files\n", c.Args().First(), size.Text(m.Bytes), len(m.Files))
	return err
}

func deleteBackups(c *cli.Context) error {
	if c.Int("keep") < 1 {
		return coded.Usage("ha backup delete: --keep must be 1 or more").WithHint("The newest complete backup is never deleted.")
	}
	if _, err := os.Stat(c.Args().First()); errors.Is(err, os.ErrNotExist) {
		return coded.Usage("there is no directory %s", c.Args().First())
	}
	deleted, err := backup.Delete(c.Args().First(), c.Int("keep"))
	for _, d := range deleted {
		fmt.Fprintf(c.App.Writer, "deleted %s: %s\n", d.Name, d.Why)
	}
	if err == nil && len(deleted) == 0 {
		_, err = fmt.Fprintln(c.App.Writer, "nothing to delete")
	}
	return err
}
