package commands

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/urfave/cli/v2"

	"ha/backup"
	"ha/backup/s3"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/internal/fsutil"
	"ha/internal/size"
)

func backupCommand() *cli.Command {
	return &cli.Command{
		Name:  "backup",
		Usage: "take a backup, or configure, list, verify and delete backups",
		Description: "A backup is a data directory that mysqld can start on, plus a manifest with checksums.\n" +
			"With --compress, --recipient or --incremental, or their settings in the configuration, it is\n" +
			"stored in compressed parts instead. A backup is listed only when it is complete, and is\n" +
			"taken from a replica if possible.\n" +
			"Exit codes: 0 done, 1 failed, 3 refused, 6 no agent answers, 9 the donor is busy, 130\n" +
			"interrupted. A failed backup leaves no files behind, unless --resume can complete it.",
		Flags: clientFlags(
			&cli.StringFlag{Name: "to", Usage: "`DIR` or s3://BUCKET/PREFIX to store the backup in (default: the configured store)"},
			&cli.StringFlag{Name: "from", Value: backup.Best, Usage: "`NODE` to back up, or \"best\" to choose a replica with little lag"},
			&cli.StringFlag{Name: "throttle", Usage: "network `RATE` limit in bytes per second, like 100MB"},
			&cli.BoolFlag{Name: "without-rows", Usage: "take the backup even if non-InnoDB tables will be empty in it"},
			&cli.BoolFlag{Name: "compress", Usage: "compress the backup with zstd"},
			&cli.StringSliceFlag{Name: "recipient", Usage: "encrypt the backup to this public `KEY`; may be repeated (default: backup.recipients)"},
			&cli.BoolFlag{Name: "incremental", Usage: "store only the pages that have changed since the last backup"},
			&cli.BoolFlag{Name: "resume", Usage: "complete an interrupted compressed backup instead of taking a new one"},
			outputFlag("text", "json"),
		),
		Action: takeBackup,
		Subcommands: []*cli.Command{
			backupConfigCommand(),
			{
				Name: "list", Usage: "list the backups in DIR, or the scheduled backups", ArgsUsage: "[DIR]",
				Description: "Without DIR, lists the stores of this host and of the cluster, and shows the time ranges\n" +
					"available for point-in-time recovery.",
				Flags: []cli.Flag{
					agentConfigFlag(),
					outputFlag("table", "json"),
				},
				Action: listBackups,
			},
			{
				Name: "verify", Usage: "check a backup against its manifest", ArgsUsage: "DIR/NAME",
				Description: "Reads the whole backup, and the backups that it builds on. DIR may be s3://BUCKET/PREFIX.\n" +
					"An encrypted backup is decrypted if there is a private key; otherwise only its checksums are compared.\n" +
					"Exit codes: 0 intact, 1 damaged (the output names the damaged file), 3 wrong key.",
				Flags:  []cli.Flag{agentConfigFlag(), identityFlag()},
				Action: verifyBackup,
			},
			{
				Name: "delete", Usage: "delete all but the newest backups", ArgsUsage: "DIR",
				Description: "DIR may be s3://BUCKET/PREFIX. Also deletes the leftovers of interrupted backups. Damaged\n" +
					"backups are kept, and so is every backup that a kept incremental backup builds on. Of several\n" +
					"clusters in one store, only the backups of this host's cluster or of --history are deleted.",
				Flags: []cli.Flag{historyFlag(), &cli.IntFlag{
					Name:        "keep",
					Usage:       "`NUMBER` of backups to keep, 1 or more",
					DefaultText: "required",
				}, agentConfigFlag()},
				Action: deleteBackups,
			},
			{
				Name: "keygen", Usage: "create a key pair for encrypted backups", ArgsUsage: "FILE",
				Description: "Writes the private key to FILE, which must not exist, and prints the public key for\n" +
					"backup.recipients. Keep a copy of FILE away from the cluster: no backup can be restored without it.",
				Action: createBackupKey,
			},
		},
	}
}

func agentConfigFlag() cli.Flag {
	return &cli.StringFlag{Name: "config", Usage: "the agent's configuration `FILE` (TOML; default: /etc/ha/ha.toml)", EnvVars: []string{"HA_CONFIG"}}
}

func identityFlag() cli.Flag {
	return &cli.StringFlag{Name: "identity", Usage: "`FILE` with the private key for encrypted backups and logs (default: backup.identity_file)"}
}

// printKeys prints the keys needed to restore an encrypted backup.
func printKeys(prog *progress, keys []string, donor string) {
	if len(keys) > 0 {
		prog.line("the backup has encrypted data. The backup does not include the keyring of " + donor +
			", and a restore needs these keys from it: " + strings.Join(keys, ", "))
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
			phase = p.Phase
			began = now
			printedAt = time.Time{}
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
		return listStores(c)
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
	packed := slices.ContainsFunc(list, func(b backup.Entry) bool { return b.Stored > 0 })
	row := func(kind, stored any, cells ...any) table.Row { // a list of plain backups has no columns for the kind and the stored size
		if packed {
			return slices.Insert(cells, 3, stored, kind)
		}
		return cells
	}
	rows := make([]table.Row, 0, len(list))
	for _, b := range list {
		if b.State != "whole" {
			rows = append(rows, row("", "", b.Name, b.State, "", "", "", b.Why))
			continue
		}
		rows = append(rows,
			row(backupKind(b.Base, b.Recipients), size.Text(cmp.Or(b.Stored, b.Bytes)), b.Name, b.State, size.Text(b.Bytes), b.Donor, b.MySQL, b.Executed))
	}
	return plainTable(row("kind", "stored", "name", "state", "size", "donor", "mysql", "gtid executed"), rows) + "\n"
}

func backupKind(base string, recipients []string) string {
	kind := "full"
	if base != "" {
		kind = "incremental"
	}
	if len(recipients) > 0 {
		kind += ", encrypted"
	}
	return kind
}

func verifyBackup(c *cli.Context) error {
	where := strings.TrimSuffix(c.Args().First(), "/")
	cfg, err := hostConfig(c)
	inBucket := strings.HasPrefix(where, s3.Scheme)
	if err != nil && (inBucket || c.IsSet("config") && c.String("config") != os.Getenv("HA_CONFIG")) { // a directory can be verified without the configuration
		return err
	}
	keys := crypt.IdentityFile(cmp.Or(c.String("identity"), cfg.Backup.IdentityFile))
	source := backup.SourceAt(where, keys)
	if inBucket {
		store, err := findBackups(c, &cfg).open(backup.LocationOf(where))
		if err != nil {
			return err
		}
		source = backup.Source{Store: store.Objects(), Name: path.Base(where), Keys: keys}
	}
	prog := newProgress(c.App.ErrWriter)
	v, err := source.Verify(c.Context, meter(prog))
	prog.done()
	if v.Format == 0 && backup.IsDamage(err) {
		if files, failed := source.Store.List(c.Context, source.Name); failed == nil && len(files) == 0 {
			return coded.Failed("there is no backup %s", where).WithHint("`ha backup list %s` shows the backups", backup.LocationOf(where))
		}
	}
	if backup.IsDamage(err) || errors.Is(err, fs.ErrNotExist) {
		return coded.Failed("%s is damaged: %w", where, err).WithHint("`ha backup list %s` shows the other backups", backup.LocationOf(where))
	}
	if err != nil {
		return err
	}
	printKeys(prog, v.Keys, v.Donor)
	text := fmt.Sprintf("%s is whole: %s in %d files", c.Args().First(), size.Text(v.Bytes), v.FileCount())
	if v.Bases > 0 {
		text += fmt.Sprintf(", in a chain of %d backups", v.Bases+1)
	}
	if v.ChecksumsOnly {
		text += "\nonly the checksums of the encrypted files were compared; add --identity to check that your key decrypts them"
	}
	_, err = fmt.Fprintln(c.App.Writer, text)
	return err
}

func deleteBackups(c *cli.Context) error {
	if c.Int("keep") < 1 {
		return coded.Usage("ha backup delete: --keep must be 1 or more").WithHint("The newest complete backup is never deleted.")
	}
	where := c.Args().First()
	var store backup.Store = backup.Dir(where)
	if strings.HasPrefix(where, s3.Scheme) {
		cfg, err := hostConfig(c)
		if err != nil {
			return err
		}
		if store, err = findBackups(c, &cfg).open(where); err != nil {
			return err
		}
	} else if _, err := os.Stat(where); errors.Is(err, os.ErrNotExist) {
		return coded.Usage("there is no directory %s", where)
	}
	deleted, err := backup.Delete(c.Context, store, c.Int("keep"), c.String("history"))
	if cfg, unread := hostConfig(c); errors.Is(err, backup.ErrWhichCluster) && unread == nil {
		deleted, err = backup.Delete(c.Context, store, c.Int("keep"), findBackups(c, &cfg).cluster())
	}
	for _, d := range deleted {
		fmt.Fprintf(c.App.Writer, "deleted %s: %s\n", d.Name, d.Why)
	}
	if err == nil && len(deleted) == 0 {
		_, err = fmt.Fprintln(c.App.Writer, "nothing to delete")
	}
	return err
}

func createBackupKey(c *cli.Context) error {
	private, public, err := crypt.NewIdentity()
	if err != nil {
		return err
	}
	name := c.Args().First()
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return coded.Usage("%s already exists, and may be the only key to your backups", name).WithHint("Name a new file.")
	}
	if err != nil {
		return coded.Failed("create the key file: %w", err)
	}
	_, err = fmt.Fprintf(f, "# public key: %s\n%s\n", public, private)
	if err = errors.Join(err, f.Sync(), f.Close(), fsutil.SyncDir(filepath.Dir(name))); err != nil {
		return errors.Join(coded.Failed("write the key file: %w", err), os.Remove(name))
	}
	fmt.Fprintf(c.App.ErrWriter, "The private key is in %s. Keep a copy away from the cluster: no backup can be restored without it.\n"+
		"Give the public key to `ha backup config recipients=KEY`:\n", name)
	_, err = fmt.Fprintln(c.App.Writer, public)
	return err
}
