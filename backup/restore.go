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
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/osuser"
	"ha/xtra"
)

const restoreRoomHint = "make room there, or restore on another host"

// RestoredFile stands in data that Restore has put in place for a new cluster, and
// allows a founder to take them. The agent removes it once they are a cluster's.
const RestoredFile = "ha.restored"

// Restore puts the data of a backup where a node's data are to be. Its fields are
// set before Run is called.
type Restore struct {
	// Server is how the node's agent will run it; nothing may run there now.
	Server mysqlctl.Config
	// StartTimeout bounds its start on the copy, and how long a replay may stand still.
	StartTimeout time.Duration
	Backup       string // its directory
	// Member leaves the data to the cluster that they came from: the node joins it
	// again. Else a new cluster is founded on them.
	Member bool
	// Logs is a directory with binary logs that follow on the backup: they are
	// replayed over it. "": none.
	Logs  string
	Until mysqlctl.Until
	Log   *slog.Logger
	// From, if set, has the backup, which is in no directory, and Archive the logs.
	From    Source
	Archive Remote
	// Opened is for Rescue, which calls it when clients can connect.
	Opened func(Restored) error

	trial bool // it is put nowhere, and the real server may run
	end   logsEnd
}

// Source has one backup.
type Source interface {
	Manifest(ctx context.Context) (xtra.Manifest, error)
	// CopyTo writes its data into an empty directory, and compares them with the manifest.
	CopyTo(ctx context.Context, dir string, progress func(n int64)) error
}

// Remote are logs that have to be fetched.
type Remote interface {
	archive.Logs
	String() string
	Fetch(ctx context.Context, name, dir string) error
}

// directory is a backup in one.
type directory string

func (d directory) Manifest(context.Context) (xtra.Manifest, error) {
	return xtra.ReadManifest(string(d))
}

func (d directory) CopyTo(ctx context.Context, dir string, progress func(n int64)) error {
	_, err := xtra.CopyBackup(ctx, string(d), dir, progress)
	return err
}

func (r *Restore) source() Source {
	if r.From != nil {
		return r.From
	}
	return directory(r.Backup)
}

// Restored is what Run made.
type Restored struct {
	xtra.Manifest
	// Set is what the data hold: the backup's, and what was replayed.
	Set gtid.Set `json:"restored_gtid_executed"`
	// Reached: the logs hold the transaction before which the replay was to end.
	Reached bool `json:"reached"`
	// Torn names the last log if it ends within a transaction, which is left out.
	Torn string `json:"torn,omitempty"`
	// Moment is when the last replayed transaction was committed, or else when the backup was copied.
	Moment time.Time `json:"moment,omitzero"`
	// Unlogged is when the primary got data without the binary log, which the restore lacks.
	Unlogged *archive.Span `json:"unlogged,omitempty"`
	// UnknownEvents are scheduled events that stay disabled because their state is not known.
	UnknownEvents []string `json:"unknown_events,omitempty"`
	// Socket and MissingKeys are of a rescue: where it is open, and the keys that it lacks.
	Socket      string   `json:"socket,omitempty"`
	MissingKeys []string `json:"missing_keys,omitempty"`
}

// dir holds all that an unfinished restore leaves.
func (r *Restore) dir() string       { return r.place().Beside(r.suffix()) }
func (r *Restore) data() string      { return filepath.Join(r.dir(), "data") }
func (r *Restore) place() xtra.Place { return xtra.Place{DataDir: r.Server.DataDir} }

// Run does it. The data directory has the data when all of them are copied, compared
// with the manifest, opened once by a throw-away mysqld and durable; until then it is
// as it was: empty, or not there.
func (r *Restore) Run(ctx context.Context, progress func(Progress)) (Restored, error) {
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

// plan reads the manifest, checks Until and estimates the space that is needed.
func (r *Restore) plan(ctx context.Context) (out Restored, need int64, err error) {
	if out.Manifest, err = r.source().Manifest(ctx); err != nil {
		return out, 0, unusable(r.Backup, err)
	}
	out.Moment = cmp.Or(out.Copied, out.Ended)
	logs, size, err := r.logs(out.Executed)
	if err == nil {
		err = r.checkUnlogged(ctx, &out)
	}
	if err != nil {
		return out, 0, err
	}
	return out, out.Bytes + 2*size, r.checkUntil(ctx, &out, logs) // the server writes binary logs of what it replays
}

// clear removes what an interrupted run left in the directory, which is locked.
func (r *Restore) clear() error {
	left, err := os.ReadDir(r.dir())
	for _, e := range left {
		if e.Name() != xtra.LockFile {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.dir(), e.Name())))
		}
	}
	if err != nil {
		return coded.Failed("remove what an earlier restore left: %w", err)
	}
	return nil
}

// remove removes all that a restore leaves, if it has put nothing in place.
func (r *Restore) remove() error {
	if err := r.place().TakeBack(); err != nil {
		return err
	}
	err := os.RemoveAll(r.dir())
	if r.place().Inside() {
		_ = os.Remove(filepath.Dir(r.dir())) // where nothing else is in there
	}
	return err
}

// begin refuses what cannot work, removes what an interrupted restore left, and
// makes the directory for the copy, locked for as long as this process lives.
func (r *Restore) begin(bytes int64) (release func(), err error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	if r.place().Inside() { // a new disk is root's, and mysqld has to get to the copy on it
		if err := ownOne(r.Server.DataDir, r.Server.User); err != nil {
			return nil, coded.Failed("give %s to %s: %w", r.Server.DataDir, r.Server.User, err)
		}
	}
	_, err = r.place().Above()
	if err == nil {
		err = os.MkdirAll(r.dir(), 0o750)
	}
	if err != nil {
		return nil, coded.Failed("make %s: %w", r.dir(), err)
	}
	f, err := os.Open(r.dir())
	if err == nil {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, errors.Join(coded.Busy("another restore to %s is running", r.Server.DataDir).WithHint("wait for it to end"), f.Close())
	}
	if err != nil {
		return nil, coded.Failed("lock %s: %w", r.dir(), err)
	}
	if err := r.place().TakeBack(); err != nil {
		return nil, errors.Join(coded.Refused(coded.CodePlace, "%w", err), f.Close())
	}
	if err := r.empty(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if err := r.clear(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if err := needRoom(filepath.Dir(r.dir()), bytes, restoreRoomHint); err != nil {
		return nil, errors.Join(err, r.remove(), f.Close())
	}
	return func() { _ = f.Close() }, nil
}

// check refuses a place that no data can be put in, and data that are there.
func (r *Restore) check() error {
	dir := r.Server.DataDir
	switch _, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		if err := mysqlctl.MakeOpenDir(filepath.Dir(r.place().Real())); err != nil {
			return coded.Failed("make the directory above %s: %w", dir, err)
		}
		return nil
	case err != nil:
		return coded.Failed("look into %s: %w", dir, err)
	}
	if !r.place().Interrupted() { // else it is looked at when they are taken back
		if err := r.empty(); err != nil {
			return err
		}
	}
	if err := r.place().Check(); err != nil {
		return coded.Refused(coded.CodePlace, "%w", err).WithHint("let mysql.data_dir be a directory that the agent may write, or a disk of its own")
	}
	return nil
}

// empty refuses data that are there.
func (r *Restore) empty() error {
	dir := filepath.Clean(r.Server.DataDir)
	names, err := r.place().Contents()
	if err != nil {
		return coded.Failed("look into %s: %w", dir, err)
	}
	if len(names) == 0 {
		return nil
	}
	return coded.Refused(coded.CodeNotEmpty, "%s is not empty (%s ...): a backup is restored to an empty directory only", dir, names[0]).
		WithHint("stop the agent and mysqld that use it, and move it away: %s", r.place().Away())
}

func (r *Restore) run(ctx context.Context, m *Restored, progress func(Progress)) error {
	err := watchRoom(ctx, r.dir(), restoreRoomHint, func(ctx context.Context) error {
		if err := r.copy(ctx, m.Manifest, progress); err != nil {
			return err
		}
		return r.open(ctx, m, progress)
	})
	if err != nil {
		return err
	}
	if err := strip(r.data()); err != nil {
		return coded.Failed("remove what is of the throw-away server: %w", err)
	}
	if err := r.mark(m.Manifest); err != nil {
		return coded.Failed("mark the data: %w", err)
	}
	if err := xtra.Sync(r.data()); err != nil {
		return coded.Failed("sync the data: %w", err)
	}
	if err := r.place().Fill(r.data()); err != nil {
		return coded.Failed("put the data in place: %w", err).WithHint("is an agent running here? Stop it, and see what is in %s", r.Server.DataDir)
	}
	return nil
}

// open starts a mysqld on the copy, which nobody can reach, and has it replay the
// logs: what it does not open is not put in place.
func (r *Restore) open(ctx context.Context, m *Restored, progress func(Progress)) error {
	logs, err := r.bring(ctx, m.Executed, progress)
	if err != nil {
		return err
	}
	md, err := r.server(ctx)
	if err != nil {
		return coded.Failed("%w", err)
	}
	if m.Keys, err = mysqlctl.MasterKeys(r.data()); err != nil { // older manifests do not list them
		return coded.Failed("look for encrypted files: %w", err)
	}
	m.Set = m.Executed
	replay := false
	if len(logs) > 0 {
		progress(Progress{Phase: "read logs"})
		found, err := r.prepare(ctx, md, m, logs)
		if err != nil {
			return err
		}
		m.Set, m.Reached, m.Torn, replay = found.Set, found.Reached, found.Torn, found.Files > 0
		if replay {
			m.Moment = found.Last.UTC()
		}
		if m.Unlogged != nil && m.Reached && m.Moment.Before(m.Unlogged.From) {
			m.Unlogged = nil // the replay ends before the load
		}
	}
	progress(Progress{Phase: "open"})
	err = r.started(ctx, md)
	if missing := r.checkKeys(ctx, md, m, err); missing != nil {
		err = missing
	} else if err != nil {
		err = coded.Failed("open the copy: %w", err).
			WithHint("mysqld of the same version (%s) opens it, told %s (mysql.options)", m.MySQL, strings.Join(m.Options, " "))
	}
	if err == nil && replay {
		err = r.replay(ctx, md, m, progress)
	}
	if err == nil && !r.Member {
		m.UnknownEvents, err = keepEvents(ctx, md)
	}
	if err == nil && !r.Member {
		err = md.ForgetCluster(ctx)
	}
	if err == nil && r.Opened != nil {
		err = r.keepOpen(ctx, md, m)
	}
	return cmp.Or(errors.Join(err, End(md, err != nil || ctx.Err() != nil || r.Opened != nil)), ctx.Err())
}

// server is the mysqld for the copy. For a restore that stays it uses the host's own keyring,
// which must get the keys that a replay creates.
func (r *Restore) server(ctx context.Context) (*mysqlctl.Server, error) {
	var ring mysqlctl.Keyring
	var err error
	if r.temporary() {
		if ring, err = mysqlctl.CopyKeyring(ctx, r.Server, filepath.Join(r.dir(), "keyring")); err != nil {
			return nil, err
		}
	}
	c := r.Server
	c.ServerID, c.ServerIDFound = mysqlctl.ReplayServerID, false
	return Private(c, r.data(), filepath.Join(r.dir(), "mysqld.log"), r.suffix(), r.Log, ring.Options...), ring.Install(r.data())
}

func (r *Restore) started(ctx context.Context, md *mysqlctl.Server) error {
	ctx, cancel := md.Starting(ctx, r.StartTimeout)
	defer cancel()
	return md.Start(ctx)
}

// mark says whose the data are.
func (r *Restore) mark(m xtra.Manifest) error {
	if err := mysqlctl.PersistReadOnly(r.data()); err != nil { // also if no agent starts the server
		return err
	}
	name, text := RestoredFile, filepath.Base(filepath.Clean(r.Backup))
	if r.Member {
		name, text = "ha.cluster", m.Cluster
		if len(m.Without) > 0 { // replication does not bring what the set says is there
			if err := r.leave(xtra.UnverifiedFile, "they are from a backup without the rows of "+NamesOf(m.Without)); err != nil {
				return err
			}
		}
	}
	return r.leave(name, text+"\n")
}

// leave puts a note into the data.
func (r *Restore) leave(name, text string) error {
	path := filepath.Join(r.data(), name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil { //nolint:gosec // no secret; people may read it
		return err
	}
	return own(path, r.Server.User)
}

// own gives all below path to the user that mysqld runs as, where that is another.
func own(path, name string) error { return give(path, name, xtra.Chown) }

// ownOne gives only path itself.
func ownOne(path, name string) error { return give(path, name, os.Chown) }

func give(path, name string, chown func(string, int, int) error) error {
	if name == "" || name == "root" || os.Geteuid() != 0 {
		return nil
	}
	u, err := osuser.Lookup(name)
	if err != nil {
		return err
	}
	return chown(path, u.UID, u.GID)
}

// unusable says that a backup is not restored.
func unusable(path string, err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	if errors.Is(err, xtra.ErrDiffers) || errors.Is(err, xtra.ErrIncomplete) {
		return coded.Refused(coded.CodeBadBackup, "%s is damaged: %w", path, err).WithHint("take another one: `ha backup list %s`", shelfOf(path))
	}
	return coded.Failed("copy %s: %w", path, err)
}

// shelfOf is where a backup is, as `ha backup list` takes it.
func shelfOf(path string) string {
	if strings.Contains(path, "://") {
		return path[:strings.LastIndex(path, "/")]
	}
	return filepath.Dir(filepath.Clean(path))
}
