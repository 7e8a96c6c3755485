package mysqlctl

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/option"
	"ha/mysqlctl/osuser"
)

// ErrLogLocation means that the path of a binary or relay log cannot be used. The wrapping error says how to fix that.
var ErrLogLocation = errors.New("cannot be used")

// logLocation holds the paths of a binary or relay log, whose files are Base.000001 and so on. Paths inside
// the data directory are relative, so that they stay valid when the directory is renamed.
type logLocation struct {
	Base  string `json:"base"`
	Index string `json:"index"`
	// Take is set only until the next start. It tells that start whether to continue a log that it finds at this path
	// (takesLog) or to begin a new one (beginsLog).
	Take string `json:"take,omitempty"`
	bad  error  // the configured name is invalid
}

// outside reports whether the log is outside the data directory.
func (p logLocation) outside() bool { return filepath.IsAbs(p.Base) || filepath.IsAbs(p.Index) }

// owner identifies the data directory that a log stored elsewhere belongs to. It is saved next to the log's index.
type owner struct {
	ID  string `json:"id"`
	Dir string `json:"dir"`
}

// These files record which data directory a log stored elsewhere belongs to. When the data are replaced, only
// the old index is renamed. The old log files can stay, because mysqld gives new files higher numbers.
func ownerFile(index string) string            { return index + ".ha" }
func quarantinedIndex(index, id string) string { return index + ".of-" + id }

// inDir resolves a path relative to the data directory.
func (s *Files) inDir(name string) string { return absIn(s.cfg.DataDir, name) }

// wantedBinary returns where my.cnf and Options put the binary log, by MySQL's rules. The default is
// DATADIR/binlog, even for versions that have no binary log by default.
func (s *Files) wantedBinary(userOpts option.Set) logLocation {
	name := userOpts.Text("log_bin")
	if o, named := userOpts["log_bin"]; !named || turnsOff(o) {
		name = "binlog"
	}
	return s.namedLog("log_bin", cmp.Or(strings.TrimSpace(name), hostName()+"-bin"), userOpts.Text("log_bin_index"))
}

// turnsOff distinguishes --skip-log-bin from --log-bin=OFF, which names a file.
func turnsOff(o option.Option) bool { return o.Prefix() != "" && o.Value() == "OFF" }

// wantedRelay returns where my.cnf and Options put the relay log.
func (s *Files) wantedRelay(userOpts option.Set) logLocation {
	name, index := userOpts.Text("relay_log"), userOpts.Text("relay_log_index")
	if !userOpts.Has("relay_log") && !userOpts.Has("relay_log_index") {
		name = relayLogName(s.cfg)
	}
	return s.namedLog("relay_log", cmp.Or(strings.TrimSpace(name), hostName()+"-relay-bin"), index)
}

// hostName returns the host name as mysqld uses it in log names.
func hostName() string {
	host, err := os.Hostname()
	if err != nil {
		return "localhost"
	}
	host, _, _ = strings.Cut(host, ".")
	return host
}

func (s *Files) namedLog(option, name, index string) (p logLocation) {
	base := strings.TrimSuffix(name, filepath.Ext(name)) // mysqld also drops the extension of a log name
	switch last := filepath.Base(base); {
	case strings.HasSuffix(name, "/") || last == "" || last == "." || last == "..":
		p.bad = fmt.Errorf("%s=%s %w: it is a directory; add a file name prefix", option, name, ErrLogLocation)
	case strings.Contains(last, "."): // mysqld would write a single file of this name and never rotate it
		p.bad = fmt.Errorf("%s=%s %w: MySQL cannot rotate a log with two dots in its name; remove one", option, name, ErrLogLocation)
	}
	index = cmp.Or(index, base)
	if filepath.Ext(index) == "" {
		index += ".index"
	}
	p.Base, p.Index = s.relative(base), s.relative(index)
	return p
}

// relative makes a path relative to the data directory if it is inside it.
func (s *Files) relative(path string) string {
	path = s.inDir(path)
	dir := resolveLinks(filepath.Dir(path))
	if rel, err := filepath.Rel(resolveLinks(s.cfg.DataDir), filepath.Join(dir, filepath.Base(path))); err == nil && filepath.IsLocal(rel) {
		return rel
	}
	return filepath.Clean(path)
}

// ownerOf returns the data directory that the log at p is recorded as belonging to. Only logs outside
// the data directory have such a record.
func (s *Files) ownerOf(p logLocation) (o owner) {
	if !p.outside() {
		return o
	}
	o, _ = readOwner(s.inDir(p.Index)) // claim refuses after an error
	return o
}

func readOwner(index string) (owner, error) {
	o, _, err := statefile.ReadJSON[owner](statefile.IndexOwner.At(ownerFile(index)))
	return o, err
}

// ownerIsElsewhere reports whether a log's recorded owner is a different data directory that still
// exists and still has the recorded ID.
func (s *Files) ownerIsElsewhere(o owner) bool {
	if o.ID == "" || filepath.Clean(o.Dir) == filepath.Clean(s.cfg.DataDir) {
		return false
	}
	w, known, err := readSettings(o.Dir)
	return err == nil && known && w.ID == o.ID
}

// indexOf returns the path of the log index that belongs to the data directory with this ID. The
// index may have been renamed by quarantineIndex.
func (s *Files) indexOf(p logLocation, id string) string {
	index := s.inDir(p.Index)
	if !p.outside() || s.ownerOf(p).ID == id {
		return index
	}
	if quarantined := quarantinedIndex(index, id); p.Take != takesLog || fsutil.MayExist(quarantined) {
		return quarantined
	}
	return index
}

// lastWritten returns the modification time of the last of files that exists, or the zero time.
func lastWritten(files []string, err error) (at time.Time) {
	if err != nil {
		return at
	}
	for _, name := range slices.Backward(files) {
		if st, err := os.Stat(name); err == nil {
			return st.ModTime()
		}
	}
	return at
}

// claim records the data directory with this ID as the owner of the log at p, which lies outside it. It renames
// another owner's index file out of the way, and restores this owner's index file if that was renamed earlier.
func (s *Files) claim(p logLocation, id string) error {
	index := s.inDir(p.Index)
	for _, dir := range []string{filepath.Dir(s.inDir(p.Base)), filepath.Dir(index)} {
		if err := s.writable(dir); err != nil {
			return err
		}
	}
	now, err := readOwner(index)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrLogLocation, err)
	case now.ID == id:
	case s.ownerIsElsewhere(now):
		return fmt.Errorf("%w: the log belongs to another server, whose data directory is %s; change log_bin and relay_log on one of the two servers",
			ErrLogLocation, now.Dir)
	case p.Take == takesLog && now.ID != "":
		return fmt.Errorf("%w: the log belongs to the data that %s held earlier. "+
			"If it also matches this server's current data, run rm %s; otherwise move %s away", ErrLogLocation, now.Dir, ownerFile(index), index)
	case p.Take == "" && !fsutil.MayExist(quarantinedIndex(index, id)):
		return fmt.Errorf("%w: the log is missing. Mount its disk or restore its files; if they are lost, run rm %s to start a new log",
			ErrLogLocation, filepath.Join(s.cfg.DataDir, settingsFile))
	case now.ID == "" && p.Take != takesLog && fsutil.MayExist(index):
		return fmt.Errorf("%w: a log of an unknown server already exists at that path. "+
			"If another mysqld writes it, change log_bin and relay_log on one of the two servers; if not, move %s and the files that it lists away",
			ErrLogLocation, index)
	case now.ID != "":
		if err := s.quarantineIndex(index, now.ID); err != nil {
			return err
		}
	}
	if now.ID != id || now.Dir != s.cfg.DataDir {
		if err := statefile.IndexOwner.At(ownerFile(index)).WriteJSON(owner{id, s.cfg.DataDir}); err != nil {
			return err
		}
	}
	quarantined := quarantinedIndex(index, id)
	if !fsutil.MayExist(quarantined) {
		return nil
	}
	if fsutil.MayExist(index) {
		return fmt.Errorf("%w: the log has two index files, %s and %s; move one of them away", ErrLogLocation, index, quarantined)
	}
	return errors.Join(os.Rename(quarantined, index), fsutil.SyncDir(filepath.Dir(index)))
}

// quarantineIndex renames the log index of the data directory with this ID, so that mysqld no longer
// finds it. It also clears the index's crash recovery files, which the next mysqld would otherwise use.
func (s *Files) quarantineIndex(index, id string) error {
	safe := index + "_crash_safe"
	if fsutil.MayExist(safe) {
		to := index
		if fsutil.MayExist(index) { // the index was being replaced and is intact
			to = quarantinedIndex(safe, id)
		}
		if err := os.Rename(safe, to); err != nil {
			return err
		}
	}
	if purging := strings.TrimSuffix(index, filepath.Ext(index)) + ".~rec~"; fsutil.MayExist(purging) {
		if err := os.Remove(purging); err != nil { // the files that were being purged stay
			return err
		}
	}
	to := quarantinedIndex(index, id)
	if !fsutil.MayExist(index) {
		if fsutil.MayExist(to) {
			return nil
		}
		// The log has no files yet; write an empty index so that it is not reported as missing.
		return errors.Join(fsutil.ReplaceDurably(to, nil, 0o600), s.cfg.chown(to))
	}
	if fsutil.MayExist(to) {
		return fmt.Errorf("%w: %s already exists; move it away", ErrLogLocation, to)
	}
	s.log.Info("renamed a log index file that belongs to another data directory", "index", index, "now", to)
	return errors.Join(os.Rename(index, to), fsutil.SyncDir(filepath.Dir(index)))
}

var logNumber = regexp.MustCompile(`^\.[0-9]{6,}$`)

// dropLog removes the files of a binary or relay log, and then its index file.
func (s *Files) dropLog(p logLocation, id string, pause func() bool) (done bool, err error) {
	index := s.indexOf(p, id)
	files, err := s.logFiles(index)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	gone := []string{index}
	if s.ownerOf(p).ID == id {
		gone = append(gone, ownerFile(index))
	}
	for _, name := range append(files, gone...) {
		number, numbered := strings.CutPrefix(name, s.inDir(p.Base))
		if !slices.Contains(gone, name) && !(numbered && logNumber.MatchString(number)) {
			continue
		}
		if err := removeIfExists(name); err != nil {
			return false, err
		}
		if pause != nil && !slices.Contains(gone, name) && !pause() {
			return false, nil
		}
	}
	return true, nil
}

// writable returns an error if dir is missing, or its permissions keep mysqld from writing to it.
func (s *Files) writable(dir string) error {
	who := cmp.Or(s.cfg.User, "the agent's user")
	var st unix.Stat_t
	switch err := unix.Stat(dir, &st); {
	case errors.Is(err, unix.ENOENT):
		return fmt.Errorf("%w: there is no directory %s. Mount its disk, or create it for %s", ErrLogLocation, dir, who)
	case err != nil:
		return fmt.Errorf("%w: %s: %w", ErrLogLocation, dir, err)
	case st.Mode&unix.S_IFMT != unix.S_IFDIR:
		return fmt.Errorf("%w: %s is not a directory", ErrLogLocation, dir)
	}
	if unix.Access(dir, unix.W_OK|unix.X_OK) == nil && (s.mayWrite(&st) || hasACL(dir)) {
		return nil
	}
	return fmt.Errorf("%w: %s may not write into %s. Change its owner (chown)", ErrLogLocation, who, dir)
}

// mayWrite reports whether a directory's mode bits let mysqld's user write, if that user is not the agent's.
func (s *Files) mayWrite(st *unix.Stat_t) bool {
	if s.cfg.User == "" || s.cfg.User == "root" || os.Geteuid() != 0 {
		return true
	}
	u, err := osuser.Lookup(s.cfg.User)
	if err != nil {
		return true // mysqld reports an unknown user
	}
	const write = 0o3
	if u.UID == int(st.Uid) {
		return st.Mode>>6&write == write
	}
	if u.InGroup(int(st.Gid)) {
		return st.Mode>>3&write == write
	}
	return st.Mode&write == write
}

// hasACL reports whether dir has a POSIX ACL.
func hasACL(dir string) bool {
	n, err := unix.Getxattr(dir, "system.posix_acl_access", nil)
	return err == nil && n > 0
}
