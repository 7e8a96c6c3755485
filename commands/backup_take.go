package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/backup"
	"ha/backup/s3"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/internal/history"
	"ha/internal/size"
	"ha/raftfsm"
	"ha/xtra"
)

// backupJob returns the backup that the flags and the host's configuration ask for, without the connection to the cluster.
func backupJob(c *cli.Context) (job backup.Job, err error) {
	cfg, err := hostConfig(c)
	// The configuration may ask for encryption, so the backup cannot go ahead without it.
	if err != nil && (configPath(c) != "" || !errors.Is(err, fs.ErrPermission)) {
		return job, err
	}
	setup := findBackups(c, new(cfg))
	cfg.Backup = *setup.own()
	if setup.shared != nil && !c.IsSet("to") {
		cfg.Backup = setup.shared.Backup
	}
	to := cmp.Or(c.String("to"), cfg.Backup.To, cfg.Backup.Place())
	if to == "" {
		return job, setup.noStore("ha backup", "--to")
	}
	recipients := cfg.Backup.Recipients
	if setup.shared != nil && len(recipients) == 0 {
		recipients = setup.shared.Backup.Recipients
	}
	if c.IsSet("recipient") {
		recipients = crypt.Recipients(c.StringSlice("recipient"))
	}
	if err := recipients.Check(); err != nil {
		return job, coded.Usage("invalid recipient: %w", err).WithHint("`ha backup keygen FILE` creates a key pair and prints the public key.")
	}
	job.Request = api.SnapshotRequest{BackupRequest: api.BackupRequest{WithoutRows: c.Bool("without-rows")}, Recipients: recipients}
	job.Request.Throttle, err = throttle(c, 1)
	if err != nil {
		return job, err
	}
	job.Incremental = c.Bool("incremental")
	job.Packed = c.Bool("compress") || job.Incremental || len(recipients) > 0 || cfg.Backup.Packed()
	job.To, err = setup.open(to)
	if err != nil || c.IsSet("to") {
		return job, err
	}
	if setup.shared != nil {
		return job, backup.CheckMounted(job.To, setup.cluster())
	}
	return job, checkCopyEncrypts(c.Context, &job, setup.state.Line())
}

// checkCopyEncrypts keeps a copy from putting its original's data in clear into the encrypted store that it was restored from.
func checkCopyEncrypts(ctx context.Context, job *backup.Job, line history.Line) error {
	if len(job.Request.Recipients) > 0 || len(line) < 2 {
		return nil
	}
	all, _ := job.To.Backups(ctx) // the backup reports the error
	for _, b := range all {
		original := !line.Current().Owns(b.Cluster) && slices.ContainsFunc(line, func(h history.History) bool { return h.Cluster == b.Cluster })
		if original && b.Packed != nil && len(b.Packed.Recipients) > 0 {
			return coded.Refused(coded.CodeBackupClear,
				"%s has the encrypted backups of the cluster that this one is a copy of, and this backup would not be encrypted", job.To).
				WithHint("name a store for the copy with --to, or add --recipient")
		}
	}
	return nil
}

func takeBackup(c *cli.Context) error {
	job, err := backupJob(c)
	if err != nil {
		return err
	}
	cluster, st, err := statusOf(c)
	if err != nil {
		return err
	}
	job.Client, err = cluster.Stream()
	if err != nil {
		return err
	}
	defer job.Client.CloseIdleConnections()
	var agents []string
	for _, n := range st.Nodes {
		if n.Agent == "up" && n.Address != "" {
			agents = append(agents, n.Address)
		}
	}
	prog := newProgress(c.App.ErrWriter)
	defer prog.done()
	job.Cluster, job.Progress, job.Note = st.Cluster, meter(prog), prog.line
	job.Choose = func(ctx context.Context, usual string) (raftfsm.Member, string, error) {
		return backup.Choose(ctx, job.Client, agents, c.String("from"), usual)
	}
	m, err := runBackup(c, &job)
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
	where := filepath.Join(job.To.String(), m.Name)
	if strings.HasPrefix(job.To.String(), s3.Scheme) {
		where = job.To.String() + "/" + m.Name
	}
	text := fmt.Sprintf("%s\n%s in %d files from %s (%s %s), %.1f s, GTID set %s\n", where,
		size.Text(m.Bytes), m.FileCount(), m.Donor, m.Server(), m.MySQL, m.Ended.Sub(m.Began).Seconds(), m.Executed)
	if p := m.Packed; p != nil {
		text += fmt.Sprintf("%s: %s stored\n", backupKind(p.Base, p.Recipients), size.Text(p.Stored))
	}
	_, err = fmt.Fprint(c.App.Writer, text)
	return err
}

func runBackup(c *cli.Context, job *backup.Job) (xtra.Manifest, error) {
	if c.Bool("resume") {
		m, err := job.Resume(c.Context)
		if errors.Is(err, backup.ErrNothingToResume) {
			err = coded.Refused(coded.CodeNoBackup, "%s: %w", job.To, err).
				WithHint("take a new backup, without --resume; the donor keeps its copy of the data for %s, and only until the next backup",
					backup.ResumeWithin)
		}
		return m, err
	}
	if dir, ok := job.To.(backup.Dir); ok {
		left, err := backup.Leftovers(string(dir))
		if err != nil {
			return xtra.Manifest{}, coded.Failed("list %s: %w", dir, err)
		}
		for _, name := range left {
			job.Note(dir.Path(name) + " is left over from an interrupted backup: remove it with ha backup delete")
		}
	}
	return job.Take(c.Context)
}
