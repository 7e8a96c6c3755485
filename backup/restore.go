package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/osuser"
	"ha/mysqlctl/replay"
	"ha/mysqlctl/temporary"
	"ha/raftfsm"
	"ha/xtra"
)

const restoreSpaceHint = "free disk space on that file system, or restore on another host"

// RestoredFile is the marker file in a data directory that was restored for a new cluster. It allows
// the node to bootstrap a cluster from that data. The agent removes it once the data belongs to a cluster.
var RestoredFile = statefile.Restored.Name

// Restore restores a backup to a node's data directory. Set its fields before calling Run.
type Restore struct {
	// Server is the configuration of the node's mysqld, which must not be running.
	Server mysqlctl.Config
	// StartTimeout limits how long the temporary server may take to start, and how long a binary log replay may stall.
	StartTimeout time.Duration
	// From has the backups and logs to choose from, and History names the history if there is a choice.
	From    Locations
	History string
	// Backup and Logs, if set, name the backup, and the archive or the directory of binary logs. One in a bucket must be in From.
	Backup, Logs string
	// Until is where the replay stops. Without it, logs are replayed only with Logs or ToEnd.
	Until binlog.Until
	ToEnd bool
	// Await is how long to wait for the archive to reach Until, because a mistake is often undone before it is archived.
	Await time.Duration
	// Member is true if the node will rejoin the cluster that the backup came from. Otherwise the
	// restored data is used to bootstrap a new cluster.
	Member bool
	// Replace, if set, makes that new cluster the replacement of the original instead of a copy. It gets the original's
	// record, which may be zero, and the restored backup with its store. It returns the new cluster's settings.
	Replace func(ClusterRecord, Store, xtra.Manifest) ([]raftfsm.SharedRecord, error)
	// QuietSince, if set, keeps the lost cluster's last sign of life once the store has been watched. A restore that
	// shares it with its dry run watches again only if there is a newer one.
	QuietSince *time.Time
	// Answers, if set, reports whether an agent at addr may belong to one of the clusters.
	Answers func(ctx context.Context, addr string, clusters []string) bool
	Log     *slog.Logger
	// Note, if set, receives remarks for the operator.
	Note func(text string)
	// Throttle limits how fast the backup is read, in bytes per second. 0 means no limit.
	Throttle int64
	// Identities has the private keys for encrypted backups and logs.
	Identities crypt.IdentityFile
	// Fallback accepts data that end early, lack unlogged rows or mix two histories.
	Fallback bool
	// Planned, if set, makes the restore a dry run, and receives its plan.
	Planned func(Plan) error
	// Opened is called by Rescue when its temporary server accepts connections.
	Opened func(Restored) error
	// Work, if set, is called after Opened. Rescue then ends, instead of waiting for an interrupt.
	Work Work

	isTest bool // true for a restore test, whose data is discarded and during which the live server may be running

	catalog *Catalog
	chosen  plan.Plan
	staged  [][]string // the paths of the logs of each stage
	// executed is what the temporary server has ended with. MySQL adds a transaction when it empties a MEMORY table.
	executed gtid.Set

	// checkOriginal sets these fields.
	checked, beside bool
	replaces        []string
}

// Restored is the result of a restore.
type Restored struct {
	xtra.Manifest
	// Where is the location of the backup, and History the history that the restored data belong to.
	Where   string `json:"backup"`
	History string `json:"history"`
	// Replaces lists the clusters that a cluster on these data replaces.
	Replaces []string `json:"replaces,omitempty"`
	// Set is the GTID set of the backup plus the replayed transactions.
	Set gtid.Set `json:"restored_gtid_executed"`
	// Reached is true if the replay found the stopping point given by --until in the binary logs.
	Reached bool `json:"reached"`
	// Torn is the name of the last binary log if it ends in the middle of a transaction. That transaction is not replayed.
	Torn string `json:"torn,omitempty"`
	// LogDamage is why the replay stopped early, which it does only with Restore.Fallback.
	LogDamage string `json:"log_damage,omitempty"`
	// Moment is the commit time of the last replayed transaction, or the backup's time if nothing was replayed.
	Moment time.Time `json:"moment,omitzero"`
	// Unlogged is a period in which data was written to the primary without the binary log. The restore lacks that data.
	Unlogged *archive.Span `json:"unlogged,omitempty"`
	// MemoryLosses lists the durable tables that may lack rows of MEMORY tables, which needs Restore.Fallback.
	MemoryLosses []replay.MemoryLoss `json:"memory_losses,omitempty"`
	// Abandoned holds the GTIDs that the backup has, but that the server which wrote the replayed logs did not have.
	Abandoned string `json:"abandoned,omitempty"`
	// UnknownEvents lists scheduled events that stay disabled because ha cannot determine whether they were enabled.
	UnknownEvents []string `json:"unknown_events,omitempty"`
	// Moved lists the tablespaces with DATA DIRECTORY that are now inside the data directory. Only backups of release
	// 0.3.0 have any.
	Moved []string `json:"moved_tablespaces,omitempty"`
	// Socket and MissingKeys are set only by Rescue. They are the temporary server's socket and the encryption keys that it lacks.
	Socket      string   `json:"socket,omitempty"`
	MissingKeys []string `json:"missing_keys,omitempty"`
}

// dir holds all temporary files of a restore.
func (r *Restore) dir() string       { return r.place().WorkDir(r.suffix()) }
func (r *Restore) data() string      { return filepath.Join(r.dir(), "data") }
func (r *Restore) place() xtra.Place { return xtra.Place{DataDir: r.Server.DataDir} }

// suffix returns the suffix of the work directory and socket, which differs for a restore, a test and a rescue.
func (r *Restore) suffix() string {
	switch {
	case r.isTest:
		return ".trial"
	case r.Opened != nil:
		return ".rescue"
	}
	return ".restore"
}

// temporary reports whether the restored data will be discarded afterwards, in which case the live server may be running.
func (r *Restore) temporary() bool { return r.isTest || r.Opened != nil }

// Run restores the backup. The data directory stays empty or missing until the data are copied,
// verified against the manifest, opened once by a temporary mysqld and synced.
func (r *Restore) Run(ctx context.Context, progress func(Progress)) (Restored, error) {
	return r.untilUsable(ctx, func() (Restored, error) { return r.runOnce(ctx, progress) })
}

func (r *Restore) runOnce(ctx context.Context, progress func(Progress)) (Restored, error) {
	out, need, err := r.plan(ctx)
	if err != nil {
		return out, err
	}
	release, err := r.begin(need)
	if err != nil {
		return out, err
	}
	defer release()
	err = r.run(ctx, &out, progress)
	return out, errors.Join(err, r.remove())
}

// checkProduct refuses a backup of another kind of server than the installed one. If mysqld does not run at all,
// its start reports that.
func (r *Restore) checkProduct(ctx context.Context, m xtra.Manifest) error {
	version, _ := mysqlctl.InstalledVersion(ctx, r.Server.Mysqld)
	if fl, err := detect.ForVersion(version); err == nil && fl.Product() != m.Server() {
		return coded.Refused(coded.CodeVersion, "%s is a backup of %s %s, but %s is %s, which cannot read those files",
			r.chosen.Backup.Where, m.Server(), m.MySQL, r.Server.Mysqld, fl.Product()).
			WithHint("set mysql.mysqld to a server of %s; to move the data to %s, restore them there first and load a dump", m.Server(), fl.Product())
	}
	return nil
}

// clear removes the files that an interrupted restore left in the work directory. The caller holds the directory's lock.
func (r *Restore) clear() error {
	left, err := os.ReadDir(r.dir())
	for _, e := range left {
		if e.Name() != xtra.LockFile {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.dir(), e.Name())))
		}
	}
	if err != nil {
		return coded.Failed("remove the temporary files of an earlier restore: %w", err)
	}
	return nil
}

// remove undoes an unfinished move of files into the data directory, and deletes the temporary files.
func (r *Restore) remove() error {
	if err := r.place().UndoFill(); err != nil {
		return err
	}
	err := os.RemoveAll(r.dir())
	if r.place().IsMountPoint() {
		_ = os.Remove(filepath.Dir(r.dir())) // succeeds only if the parent directory is empty
	}
	return err
}

// begin checks that the restore can run, cleans up after an interrupted restore, and creates and
// locks the work directory.
func (r *Restore) begin(bytes int64) (release func(), err error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	if r.place().IsMountPoint() { // a new disk belongs to root, but mysqld must be able to read the files restored there
		if err := chownTo(r.Server.DataDir, r.Server.User, os.Chown); err != nil {
			return nil, coded.Failed("change the owner of %s to %s: %w", r.Server.DataDir, r.Server.User, err)
		}
	}
	_, err = r.place().MakeWorkParent()
	if err == nil {
		err = os.MkdirAll(r.dir(), 0o750)
	}
	if err != nil {
		return nil, coded.Failed("create %s: %w", r.dir(), err)
	}
	f, err := os.Open(r.dir())
	if err == nil {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, errors.Join(coded.Busy("another restore to %s is running", r.Server.DataDir).WithHint("wait for the other restore to finish"), f.Close())
	}
	if err != nil {
		return nil, coded.Failed("lock %s: %w", r.dir(), err)
	}
	if err := r.place().UndoFill(); err != nil {
		return nil, errors.Join(coded.Refused(coded.CodePlace, "%w", err), f.Close())
	}
	if err := r.checkEmpty(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if err := r.clear(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if err := requireSpace(filepath.Dir(r.dir()), bytes, restoreSpaceHint); err != nil {
		return nil, errors.Join(err, r.remove(), f.Close())
	}
	return func() { _ = f.Close() }, nil
}

// check refuses a data directory that is not empty or cannot be replaced.
func (r *Restore) check() error {
	dir := r.Server.DataDir
	switch _, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		if err := datadir.MakePublicDir(filepath.Dir(r.place().RealPath())); err != nil {
			return coded.Failed("create the parent directory of %s: %w", dir, err)
		}
		return nil
	case err != nil:
		return coded.Failed("inspect %s: %w", dir, err)
	}
	if !r.place().Interrupted() { // after an interrupted restore, begin makes this check once it has cleaned up
		if err := r.checkEmpty(); err != nil {
			return err
		}
	}
	if err := r.place().Check(); err != nil {
		return coded.Refused(coded.CodePlace, "%w", err).WithHint("set mysql.data_dir to a directory that the agent can write to, or to a mount point")
	}
	return nil
}

// checkEmpty refuses a data directory that holds data.
func (r *Restore) checkEmpty() error {
	dir := filepath.Clean(r.Server.DataDir)
	names, err := r.place().Contents()
	if err != nil {
		return coded.Failed("inspect %s: %w", dir, err)
	}
	if len(names) == 0 {
		return nil
	}
	return coded.Refused(coded.CodeNotEmpty, "%s is not empty (%s ...): a backup can be restored only to an empty directory", dir, names[0]).
		WithHint("stop the agent and mysqld that use this directory, and move the directory away: %s", r.place().MoveAwayCommand())
}

func (r *Restore) run(ctx context.Context, m *Restored, progress func(Progress)) error {
	err := watchSpace(ctx, r.dir(), restoreSpaceHint, func(ctx context.Context) error {
		if err := r.copy(ctx, m.Manifest, progress); err != nil {
			return err
		}
		return r.open(ctx, m, progress)
	})
	if err != nil {
		return err
	}
	if err := r.stripServer(m); err != nil {
		return err
	}
	if err := r.mark(ctx, m); err != nil {
		return coded.Failed("write the marker file into the restored data: %w", err)
	}
	if err := xtra.Sync(r.data()); err != nil {
		return coded.Failed("sync the data: %w", err)
	}
	if err := r.place().Fill(r.data()); err != nil {
		return coded.Failed("move the restored files into the data directory: %w", err).
			WithHint("if an agent is running on this host, stop it; then check the contents of %s", r.Server.DataDir)
	}
	return nil
}

// stripServer removes the logs and the identity that the temporary server has left in the data.
func (r *Restore) stripServer(m *Restored) error {
	fl, err := detect.ForVersion(m.MySQL)
	if err == nil {
		err = strip(r.data(), fl, m.Set)
	}
	if err != nil {
		return coded.Failed("remove the temporary server's files: %w", err)
	}
	return nil
}

// copy copies the logs and the backup's files to the work directory, and gives them to the user that runs mysqld.
func (r *Restore) copy(ctx context.Context, m xtra.Manifest, progress func(Progress)) error {
	if err := r.fetchLogs(ctx, progress); err != nil { // first, so that a damaged log is found early
		return err
	}
	at := Progress{Phase: "copy", Total: m.Bytes}
	progress(at)
	if err := os.Mkdir(r.data(), 0o750); err != nil {
		return coded.Failed("create a directory for the data: %w", err)
	}
	err := r.source().CopyTo(ctx, r.data(), func(n int64) {
		at.Done += n
		progress(at)
	})
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return unusable(r.chosen.Backup.Where, err)
	}
	if err := chownTo(r.dir(), r.Server.User, fsutil.Chown); err != nil {
		return coded.Failed("change the owner of the data to %s: %w", r.Server.User, err)
	}
	return nil
}

// open starts a temporary mysqld on the restored files and replays the binary logs. If that mysqld
// does not start, the files are never moved into the data directory.
func (r *Restore) open(ctx context.Context, m *Restored, progress func(Progress)) error {
	moved, err := xtra.UnlinkTablespaces(r.data())
	if err != nil {
		return unusable(r.chosen.Backup.Where, err)
	}
	m.Moved = moved
	m.Keys, err = datadir.MasterKeys(r.data())
	if err != nil { // the manifests of older releases do not list the encryption keys
		return coded.Failed("check the restored files for encryption: %w", err)
	}
	server, err := r.temporaryServer(ctx, m)
	if err != nil {
		return coded.Failed("%w", err)
	}
	m.Set = m.Executed
	for stage := 0; ; stage++ {
		if err := r.openStage(ctx, server, m, stage, progress); err != nil || stage >= len(r.staged)-1 {
			return err
		}
		if err := r.stripServer(m); err != nil {
			return err
		}
	}
}

// openStage runs the temporary mysqld for one stage of the plan. Each stage but the last ends as the restore did with
// which the next history began.
func (r *Restore) openStage(ctx context.Context, server *mysqlctl.Server, m *Restored, stage int, progress func(Progress)) (err error) {
	last, hasLogs := stage >= len(r.staged)-1, false
	if stage < len(r.staged) {
		progress(Progress{Phase: "read logs"})
		if hasLogs, err = r.prepare(ctx, replay.New(server), m, stage); err != nil {
			return err
		}
	}
	progress(Progress{Phase: "open"})
	starting, cancel := server.Process.Starting(ctx, r.StartTimeout)
	err = server.Start(starting)
	cancel()
	if missing := r.checkKeys(ctx, server.Cloner, m, err); missing != nil {
		err = missing
	} else if errors.Is(err, mysqlctl.ErrConfined) {
		err = coded.Failed("start a temporary mysqld on the restored files: %w", err).WithHint("extend the profile, and run the command again")
	} else if err != nil && ctx.Err() == nil {
		err = coded.Failed("start a temporary mysqld on the restored files: %w", err).
			WithHint("remove that cause; the backup was made by version %s, and an older mysqld cannot open it", m.MySQL)
	}
	if err == nil && stage == 0 {
		err = findOmitted(ctx, &m.Manifest, server.Cloner)
	}
	if err == nil && hasLogs {
		err = r.replay(ctx, replay.New(server), m, stage, progress)
	}
	if err == nil && !r.Member && last {
		r.executed, _, err = server.Binlogs.History(ctx)
	}
	if err == nil && !r.Member && last {
		m.UnknownEvents, err = saveEventStates(ctx, server.Events)
	}
	if err == nil && last && !r.Member && !r.temporary() { // a member gets the tables from its primary
		err = r.checkZoneTables(ctx, server.Monitor)
	}
	if err == nil && (!r.Member || !last) {
		err = server.Cloner.ForgetCluster(ctx)
	}
	if err == nil && r.Opened != nil && last {
		err = r.keepOpen(ctx, server, m)
	}
	return cmp.Or(errors.Join(blameKeys(m, err), temporary.Stop(server, err != nil || ctx.Err() != nil || r.Opened != nil && last)), ctx.Err())
}

// temporaryServer returns the temporary mysqld for the restored files. A permanent restore uses the host's own
// keyring, so that the keys created during the binary log replay are kept.
func (r *Restore) temporaryServer(ctx context.Context, m *Restored) (*mysqlctl.Server, error) {
	var ring mysqlctl.Keyring
	var err error
	if r.temporary() {
		if ring, err = mysqlctl.CopyKeyring(ctx, r.Server, filepath.Join(r.dir(), "keyring")); err != nil {
			return nil, err
		}
	}
	c := r.catalog.records[r.chosen.Cluster].withTableOptions(r.Server, &m.Manifest)
	c.ServerID, c.ServerIDIsDefault = replay.ServerID, false
	c.DataOptions = m.fixedOptions
	return temporary.New(c, r.data(), filepath.Join(r.dir(), "mysqld.log"), r.suffix(), r.Log, ring.Options...), ring.Install(r.data())
}

// mark writes the marker file that tells the agent whether the restored data belongs to the original cluster or to a new one.
func (r *Restore) mark(ctx context.Context, m *Restored) error {
	if err := datadir.PersistReadOnly(r.data()); err != nil { // the server must be read-only even if it is started without an agent
		return err
	}
	if err := mysqlctl.RecordDataOptions(r.data(), m.fixedOptions()); err != nil {
		return err
	}
	name, text := RestoredFile, filepath.Base(filepath.Clean(r.chosen.Backup.Where))
	if r.Member {
		name, text = "ha.cluster", m.Cluster
		if why := r.memberDoubt(m); why != "" {
			if err := datadir.Distrust(r.data(), why); err != nil {
				return err
			}
		}
	} else if err := r.writeOrigin(ctx, m); err != nil {
		return err
	}
	return r.writeMarker(name, text+"\n", 0o644)
}

// memberDoubt says why a member's restored rows may differ from the primary's although their GTIDs do not, or returns "".
func (r *Restore) memberDoubt(m *Restored) string {
	switch {
	case len(m.Without) > 0:
		return "they are from a backup without the rows of " + NamesOf(m.Without)
	case len(r.From.Running) == 0:
		return "they were restored while no agent could confirm the backup's history"
	}
	return ""
}

// writeMarker writes a marker file into the restored data.
func (r *Restore) writeMarker(name, text string, mode fs.FileMode) error {
	path := filepath.Join(r.data(), name)
	if err := fsutil.ReplaceDurably(path, []byte(text), mode); err != nil {
		return err
	}
	return chownTo(path, r.Server.User, fsutil.Chown)
}

// chownTo uses chown to make the named user the owner of path. It does nothing unless run as root.
func chownTo(path, name string, chown func(string, int, int) error) error {
	if name == "" || name == "root" || os.Geteuid() != 0 {
		return nil
	}
	u, err := osuser.Lookup(name)
	if err != nil {
		return err
	}
	return chown(path, u.UID, u.GID)
}

// unusable converts an error from reading a backup into an error for the operator, with a hint if it is damaged.
func unusable(path string, err error) error {
	if errors.Is(err, context.Canceled) || coded.CodeOf(err) == coded.CodeBackupKey {
		return err
	}
	if IsDamage(err) {
		return coded.Refused(coded.CodeBadBackup, "%s is damaged: %w", path, err).
			WithHint("use another backup (`ha backup list %s`), or add --fallback to restore the newest moment that is intact", LocationOf(path))
	}
	return coded.Failed("copy %s: %w", path, err)
}

// LocationOf returns the location of a backup in the form that `ha backup list` accepts.
func LocationOf(path string) string {
	if isURL(path) {
		return path[:strings.LastIndex(path, "/")]
	}
	return filepath.Dir(filepath.Clean(path))
}
