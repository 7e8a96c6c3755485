// This file takes a backup on the donor: it copies the data, opens the copy with a temporary server, and sends the
// files.

package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ha/api"
	"ha/api/stream"
	"ha/backup/engine"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/temporary"
	"ha/xtra"
)

const (
	// tidyTries limits the attempts to remove the files of an interrupted backup.
	tidyTries = 120
	// copyStall is how long a clone may make no progress before mysqld or the disk is considered hung.
	copyStall = 5 * time.Minute
)

// Donor serves backups of one server. Set its fields before calling its methods.
type Donor struct {
	// Server is the configuration of the agent's mysqld.
	Server  mysqlctl.Config
	Node    string // name of this node
	Cluster func() string
	Version string // version of the agent
	// Record, if set, describes the cluster for the manifest.
	Record func() ClusterRecord
	// StartTimeout limits how long the temporary server may take to start on the cloned data.
	StartTimeout time.Duration
	// Self returns the address and account that a temporary server on this host uses to clone the agent's mysqld.
	Self func() mysqlctl.Source
	// Role, if set, returns the role of the server, which limits how long a copy tool may block it.
	Role func() engine.Role
	// Busy, if set, returns why this node cannot be backed up now, or "" if it can.
	Busy func() string
	// Errant, if set, returns those of a copy's transactions after which the cluster's binary logs cannot be replayed.
	Errant func(executed gtid.Set) gtid.Set
	// Confirm, if set, fails unless the data of a copy are what its GTIDs say.
	Confirm func(ctx context.Context, executed gtid.Set) error
	// MustEncrypt, if set, reports whether the donor must refuse backups that are not encrypted.
	MustEncrypt func() bool
	Log         *slog.Logger

	running sync.Mutex // held during a backup or its cleanup
	cloning atomic.Bool
	// snapshot is the clone that is kept for a packed backup, or nil. running is held as long as it exists.
	snapshot atomic.Pointer[snapshot]

	statsMu sync.Mutex
	stats   DonorStats
}

// DonorStats counts the successful and failed backups of this node.
type DonorStats struct {
	Done, Failed uint64
	Last         time.Time // when the last successful backup finished
}

// Stats returns the counts of this node's backups. It is safe for concurrent use.
func (d *Donor) Stats() DonorStats {
	d.statsMu.Lock()
	defer d.statsMu.Unlock()
	return d.stats
}

func (d *Donor) count(err error) {
	d.statsMu.Lock()
	defer d.statsMu.Unlock()
	if err != nil {
		d.stats.Failed++
		return
	}
	d.stats.Done++
	d.stats.Last = time.Now()
}

// dir holds all temporary files of a backup on the donor.
func (d *Donor) dir() string  { return d.place().WorkDir(".backup") }
func (d *Donor) data() string { return filepath.Join(d.dir(), "data") }

func (d *Donor) temporaryServer(data string, more ...string) *mysqlctl.Server {
	return temporary.New(d.Server, data, filepath.Join(filepath.Dir(data), "mysqld.log"), ".backup", d.Log, more...)
}

// Tidy cleans up after a backup that an agent restart interrupted: it stops temporary servers and removes their files.
func (d *Donor) Tidy(ctx context.Context) {
	d.running.Lock()
	defer d.running.Unlock()
	for _, dir := range d.copyDirs() {
		if _, err := os.Lstat(dir); err == nil {
			d.tidy(ctx, dir)
		}
	}
}

func (d *Donor) tidy(ctx context.Context, dir string) {
	d.Log.Info("removing an unfinished backup", "dir", dir)
	for _, data := range []string{"data", filepath.Base(d.recipient())} {
		if err := temporary.Stop(d.temporaryServer(filepath.Join(dir, data)), true); err != nil {
			d.Log.Warn("cannot stop temporary server", "err", err)
		}
	}
	// Remove the directory until it stays gone, because the interrupted CLONE may still be running and recreate it.
	for gone, tries := 0, 0; gone < 6 && tries < tidyTries && ctx.Err() == nil; gone, tries = gone+1, tries+1 {
		if _, err := os.Lstat(dir); err == nil {
			gone = 0
			if err := os.RemoveAll(dir); err != nil && tries == 0 {
				d.Log.Warn("cannot remove the files of an unfinished backup", "err", err)
			}
		}
		wait.Sleep(ctx, stream.Beat)
	}
}

// ServeHTTP answers an api.BackupRequest with a backup stream.
func (d *Donor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req api.BackupRequest
	if err := readRequest(w, r, &req); err != nil {
		api.WriteError(w, err)
		return
	}
	if err := d.begin(r.Context(), nil); err != nil {
		api.WriteError(w, err)
		return
	}
	free := sync.OnceFunc(d.running.Unlock)
	defer free()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	d.Log.Info("backup begins", "dir", d.dir())
	began := time.Now()
	var m xtra.Manifest
	err := stream.Respond(ctx, w, req.Throttle, func(s *xtra.Sender) (_ any, err error) {
		defer free() // the client may ask for the next backup as soon as it has the result
		m, err = d.take(ctx, s, req)
		return m, err
	})
	d.count(err)
	if err != nil {
		d.Log.Warn("backup failed", "err", err)
		return
	}
	d.Log.Info("backup done", "took", time.Since(began).Round(time.Millisecond), "bytes", m.Bytes)
}

// Cloning reports whether mysqld is being cloned for a backup. No other server can clone it meanwhile.
func (d *Donor) Cloning() bool { return d.cloning.Load() }

// begin locks d.running unless it refuses the backup. It first deletes a snapshot that no client uses.
func (d *Donor) begin(ctx context.Context, to crypt.Recipients) error {
	if d.MustEncrypt != nil && d.MustEncrypt() && len(to) == 0 {
		return coded.Refused(coded.CodeNoDonor, "%s has backup.recipients, and does not send its data unencrypted", d.Node).
			WithHint("add --recipient, or set backup.recipients on the host that takes the backup")
	}
	if snap := d.snapshot.Load(); snap != nil {
		snap.evict(ctx)
	}
	if !d.running.TryLock() {
		return coded.Busy("%s is taking another backup", d.Node).WithHint("wait for that backup to finish, or choose another donor with --from")
	}
	err := d.check()
	if err != nil {
		d.running.Unlock()
	}
	return err
}

// check refuses a backup if the node is busy or short of space.
func (d *Donor) check() error {
	if d.Busy != nil {
		if why := d.Busy(); why != "" {
			return coded.Busy("%s cannot be backed up now: %s", d.Node, why).WithHint("choose another donor with --from")
		}
	}
	need, err := dirSize(d.place().RealPath())
	if err != nil {
		return coded.Failed("measure the size of the data directory: %w", err)
	}
	return noSpace(d.place().CheckSpace(int64(need)), d.spaceHint())
}

func (d *Donor) spaceHint() string {
	return "free disk space on " + d.Node + ", or choose another donor with --from"
}

// numbered matches the numeric suffix of binary log and relay log file names.
var numbered = regexp.MustCompile(`\.[0-9]{6,}$`)

// dirSize estimates the size of a clone of dir, which excludes binary and relay logs.
func dirSize(dir string) (uint64, error) {
	var n uint64
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // mysqld removes files as it runs
		}
		if err == nil && e.IsDir() && path != dir && xtra.IgnoredByServer(e.Name()) {
			return fs.SkipDir
		}
		if err != nil || !e.Type().IsRegular() || matchesAny(logFiles, e.Name()) || numbered.MatchString(e.Name()) {
			return err
		}
		if info, err := e.Info(); err == nil {
			n += uint64(info.Sys().(*syscall.Stat_t).Blocks) * 512
		}
		return nil
	})
	return n, err
}

// take clones the data, sends the cloned files to the client and then deletes them.
func (d *Donor) take(ctx context.Context, s *xtra.Sender, req api.BackupRequest) (xtra.Manifest, error) {
	defer d.remove(os.RemoveAll) // delete at full speed, because the client is waiting for the error
	m, err := d.freshCopy(ctx, s, req)
	if err != nil {
		return m, err
	}
	total, err := dirSize(d.data())
	if err != nil {
		return m, err
	}
	if err := s.Note(stream.NoteProgress, api.BackupProgress{Phase: "send", Total: int64(total)}); err != nil {
		return m, err
	}
	m.Tree, err = s.Files(ctx, d.data())
	if err != nil {
		return m, fmt.Errorf("send the backup: %w", err)
	}
	m.Bytes, m.Ended = m.Total(), time.Now().UTC()
	// Delete the cloned files before reporting success. This can take minutes for a large database.
	return m, runPhase(ctx, s, "clean up", func(ctx context.Context, _ func(done, total int64)) error {
		d.remove(func(dir string) error { return xtra.RemoveGently(ctx, dir) })
		return nil
	})
}

// freshCopy creates the work directory and makes the copy in it, while it watches the free space.
func (d *Donor) freshCopy(ctx context.Context, s *xtra.Sender, req api.BackupRequest) (xtra.Manifest, error) {
	m := xtra.Manifest{Donor: d.Node, Cluster: d.Cluster(), HA: d.Version, Began: time.Now().UTC()}
	if err := os.RemoveAll(d.dir()); err != nil {
		return m, err
	}
	if _, err := d.place().MakeWorkParent(); err != nil {
		return m, err
	}
	if err := makeDirLike(d.dir(), d.Server.DataDir); err != nil {
		return m, err
	}
	err := watchSpace(ctx, d.dir(), d.spaceHint(), func(ctx context.Context) error { return d.makeCopy(ctx, s, req, &m) })
	return m, err
}

// makeCopy clones the data and prepares the cloned files for sending.
func (d *Donor) makeCopy(ctx context.Context, s *xtra.Sender, req api.BackupRequest, m *xtra.Manifest) error {
	before := d.clusterRecord()
	err := runPhase(ctx, s, "copy", func(ctx context.Context, report func(done, total int64)) (err error) {
		m.Without, err = d.clone(ctx, req.WithoutRows, report)
		return err
	})
	if err != nil {
		return err
	}
	m.Copied = time.Now().UTC()
	if now := d.clusterRecord().Line.Current(); now.ID != before.Line.Current().ID {
		return coded.Failed("the copy may belong to either of two histories, because the cluster's current one %s", now.Origin()).
			WithHint("take the backup again")
	}
	before.Server = d.behaviour(ctx, m)
	m.ClusterRecord, err = json.Marshal(before)
	if err != nil {
		return err
	}
	return runPhase(ctx, s, "prepare", func(ctx context.Context, _ func(done, total int64)) error { return d.prepare(ctx, m) })
}

func (d *Donor) clusterRecord() ClusterRecord {
	if d.Record == nil {
		return ClusterRecord{}
	}
	return d.Record()
}

func (d *Donor) remove(all func(dir string) error) {
	if err := all(d.dir()); err != nil {
		d.Log.Warn("cannot remove the backup's temporary copy of the data", "dir", d.dir(), "err", err)
	}
}

// makeDirLike creates dir and gives it the same owner as the directory named by like.
func makeDirLike(dir, like string) error {
	if err := os.Mkdir(dir, 0o750); err != nil {
		return err
	}
	info, err := os.Stat(like)
	if err != nil {
		return err
	}
	if owner := info.Sys().(*syscall.Stat_t); int(owner.Uid) != os.Geteuid() {
		return os.Chown(dir, int(owner.Uid), int(owner.Gid))
	}
	return nil
}

// live returns a handle for the running mysqld, with connections of its own. The caller must close it.
func (d *Donor) live(ctx context.Context) (*mysqlctl.Server, error) {
	live := mysqlctl.New(d.Server, d.Log)
	found, err := live.Adopt(ctx)
	if !found {
		err = errors.Join(fmt.Errorf("mysqld of %s is not running", d.Node), err)
	}
	if err != nil {
		return nil, errors.Join(err, live.Connections.Close())
	}
	return live, nil
}

// clone copies the data and returns the tables whose rows CLONE omitted.
func (d *Donor) clone(ctx context.Context, withoutRows bool, report func(done, total int64)) (without []string, err error) {
	live, err := d.live(ctx)
	if err != nil {
		return nil, err
	}
	defer live.Connections.Close()
	if _, err := d.omittedTables(ctx, live.Files, withoutRows); err != nil {
		return nil, err
	}
	d.cloning.Store(true)
	defer d.cloning.Store(false)
	ctx, watch := wait.NewWatchdog(ctx, copyStall, fmt.Errorf("mysqld has copied nothing for %s", copyStall))
	defer watch.Cancel(nil)
	var last mysqlctl.CloneProgress
	err = xtra.WithWriteback(ctx, d.data(), func() error {
		return d.copy(ctx, live, func(p mysqlctl.CloneProgress) {
			watch.Observe(p.Stage != last.Stage || p.Done != last.Done || p.Work != last.Work)
			last = p
			report(p.Done, p.Estimate)
		})
	})
	if err != nil {
		return nil, watch.Because(err)
	}
	return d.omittedTables(ctx, live.Files, withoutRows) // a non-InnoDB table may have gained rows meanwhile
}

// prepare starts a server on the cloned data to fill in the manifest, then removes the donor's UUID, TLS keys and logs from that data.
func (d *Donor) prepare(ctx context.Context, m *xtra.Manifest) error {
	ring, err := mysqlctl.CopyKeyring(ctx, d.Server, filepath.Join(d.dir(), "keyring"))
	if err == nil {
		err = ring.Install(d.data())
	}
	if err != nil {
		return err
	}
	server := d.temporaryServer(d.data(), ring.Options...)
	m.ServerUUID, err = mysqlctl.New(d.Server, nil).Files.ServerUUIDOnDisk()
	if err != nil {
		return err
	}
	if err := d.open(ctx, server, m); err != nil {
		return err
	}
	if err := errors.Join(strip(d.data(), server.Cloner.Inspected().Flavor, m.Executed), mysqlctl.KeepKeyringSetup(d.Server, d.data())); err != nil {
		return err
	}
	m.Keys, err = d.neededKeys(ctx, ring)
	return err
}

// open starts the temporary server, records its GTID set, version and options in the manifest, and stops it.
func (d *Donor) open(ctx context.Context, server *mysqlctl.Server, m *xtra.Manifest) error {
	err := temporary.Run(ctx, server, d.StartTimeout, func(ctx context.Context) error {
		if err := server.Replica.ResetReplica(ctx); err != nil {
			return err
		}
		st, err := server.Monitor.Status(ctx)
		if err != nil {
			return err
		}
		m.Executed = st.Executed
		m.SetServer(server.Cloner.Inspected().Flavor.Product(), st.Version)
		m.Options, err = server.Cloner.CopyOptions(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("prepare the cloned data with a temporary mysqld: %w", err)
	}
	return nil
}

// strip removes the server UUID, TLS keys and logs from a stopped server's data directory. The
// executed GTID set survives in mysql.gtid_executed, or else is left for the next start to apply.
func strip(dir string, fl flavor.Flavor, executed gtid.Set) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		if matchesAny(logFiles, name) || matchesAny(serverFiles, name) {
			if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	if fl.Has(flavor.GTIDsInData) {
		return nil
	}
	return mysqlctl.SetCopiedGTIDs(dir, executed)
}

var (
	// logFiles match binary and relay logs by the names that the agent configures.
	logFiles = []string{"binlog.*", "relay-bin.*", "relay-bin-*"}
	// serverFiles match the files that must not be copied to another server.
	serverFiles = []string{"auto.cnf", "*.pem", "ha.cluster", ".ha_*", "#clone", "*.err", "*.pid", "master.info", "multi-master.info", "relay-log.info"}
)

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := filepath.Match(pattern, name)
		return ok
	})
}
