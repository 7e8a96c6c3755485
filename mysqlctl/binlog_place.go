package mysqlctl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ha/mysqlctl/datadir"
	"ha/mysqlctl/osuser"
)

// ErrLogPlace says that the log of a server cannot be where it is to be. The text says what to do.
var ErrLogPlace = errors.New("cannot be used")

// logPlace is where a log is: its files are Base.000001 and so on. Paths in the data
// directory are relative to it, so that they stay right when it is renamed.
type logPlace struct {
	Base  string `json:"base"`
	Index string `json:"index"`
	Take  string `json:"take,omitempty"` // see takesLog; empty: done
	bad   error  // it cannot be there, whatever is on disk
}

// outside says that the log does not come and go with the data directory.
func (p logPlace) outside() bool { return filepath.IsAbs(p.Base) || filepath.IsAbs(p.Index) }

// owner stands beside an index outside of data directories, and says whose log it lists.
type owner struct {
	ID  string `json:"id"`
	Dir string `json:"dir"`
}

// A log outside the data directory is found by its index. Of data that were replaced the
// index has a name of its own, and their files stay where they are: mysqld gives its new
// files higher numbers.
func ownerFile(index string) string      { return index + ".ha" }
func asideIndex(index, id string) string { return index + ".of-" + id }

// inDir is the whole path of a file in the data directory, or beside it.
func (s *dataFiles) inDir(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(s.cfg.DataDir, name)
}

// wantedBinary is where my.cnf and Options put the binary log, by MySQL's own rules. Where
// they name none it is DATADIR/binlog, also for versions that would have none then.
func (s *dataFiles) wantedBinary(theirs map[string]string) logPlace {
	name, named := theirs["log_bin"]
	if !named {
		name = "binlog"
	}
	return s.namedLog("log_bin", cmp.Or(strings.TrimSpace(name), hostName()+"-bin"), theirs["log_bin_index"])
}

// wantedRelay is the same of the relay logs.
func (s *dataFiles) wantedRelay(theirs map[string]string) logPlace {
	name, named := theirs["relay_log"]
	index, indexed := theirs["relay_log_index"]
	if !named && !indexed {
		name = s.relayLogName()
	}
	return s.namedLog("relay_log", cmp.Or(strings.TrimSpace(name), hostName()+"-relay-bin"), index)
}

// hostName is the host's in names of logs.
func hostName() string {
	host, err := os.Hostname()
	if err != nil {
		return "localhost"
	}
	host, _, _ = strings.Cut(host, ".")
	return host
}

func (s *dataFiles) namedLog(option, name, index string) (p logPlace) {
	base := strings.TrimSuffix(name, filepath.Ext(name)) // as mysqld does
	switch last := filepath.Base(base); {
	case strings.HasSuffix(name, "/") || last == "" || last == "." || last == "..":
		p.bad = fmt.Errorf("%s=%s %w: it is a directory; add the name of the files", option, name, ErrLogPlace)
	case strings.Contains(last, "."): // mysqld takes it for the name of the only file
		p.bad = fmt.Errorf("%s=%s %w: with two dots in its name MySQL can begin no second file; take one out", option, name, ErrLogPlace)
	}
	if index == "" {
		index = base
	}
	if filepath.Ext(index) == "" {
		index += ".index"
	}
	p.Base, p.Index = s.relative(base), s.relative(index)
	return p
}

// relative gives a path in the data directory as one that is relative to it.
func (s *dataFiles) relative(path string) string {
	path = s.inDir(path)
	dir := followed(filepath.Dir(path))
	if rel, err := filepath.Rel(followed(s.cfg.DataDir), filepath.Join(dir, filepath.Base(path))); err == nil && filepath.IsLocal(rel) {
		return rel
	}
	return filepath.Clean(path)
}

// ownerOf says whose log is in place; nobody's if it is in the data directory.
func (s *dataFiles) ownerOf(p logPlace) (o owner) {
	if !p.outside() {
		return o
	}
	if text, err := os.ReadFile(ownerFile(s.inDir(p.Index))); err == nil {
		_ = json.Unmarshal(text, &o) // then nobody is known
	}
	return o
}

// livesElsewhere says that the data which own a log are in another directory, where they
// were when a server was started on them last.
func (s *dataFiles) livesElsewhere(o owner) bool {
	if o.ID == "" || filepath.Clean(o.Dir) == filepath.Clean(s.cfg.DataDir) {
		return false
	}
	w, known, err := readSettings(o.Dir)
	return err == nil && known && w.ID == o.ID
}

// indexOf is the index of a log of these data, wherever that is now.
func (s *dataFiles) indexOf(p logPlace, id string) string {
	index := s.inDir(p.Index)
	if !p.outside() || s.ownerOf(p).ID == id {
		return index
	}
	if aside := asideIndex(index, id); p.Take != takesLog || exists(aside) {
		return aside
	}
	return index
}

// lastWritten is when the last of some logs was written to; zero: there is none.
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

// claim sees to it that the log in place outside the data directory is that of these data:
// what is there of others is put aside, and what is aside of these is put back.
func (s *dataFiles) claim(p logPlace, id string) error {
	index := s.inDir(p.Index)
	for _, dir := range []string{filepath.Dir(s.inDir(p.Base)), filepath.Dir(index)} {
		if err := s.writable(dir); err != nil {
			return err
		}
	}
	now := s.ownerOf(p)
	switch {
	case now.ID == id:
	case s.livesElsewhere(now):
		return fmt.Errorf("%w: it is that of the data in %s; give one of them another log_bin and relay_log", ErrLogPlace, now.Dir)
	case p.Take == takesLog && now.ID != "":
		return fmt.Errorf("%w: it was that of other data in %s. If it is of those that are there now: rm %s; if not, move %s away", ErrLogPlace, now.Dir, ownerFile(index), index)
	case p.Take == "" && !exists(asideIndex(index, id)):
		return fmt.Errorf("%w: it is not there. Mount its disk, or put its files back; if they are lost: rm %s, and a new log is begun", ErrLogPlace, filepath.Join(s.cfg.DataDir, settingsFile))
	case now.ID == "" && p.Take != takesLog && exists(index):
		return fmt.Errorf("%w: a log is there, and nobody has noted whose. If another mysqld writes it: give one of them another log_bin and relay_log; if not, move %s and its files away", ErrLogPlace, index)
	case now.ID != "":
		if err := s.putAside(index, now.ID); err != nil {
			return err
		}
	}
	if now.ID != id || now.Dir != s.cfg.DataDir {
		text, err := json.Marshal(owner{id, s.cfg.DataDir})
		if err == nil {
			err = datadir.WriteDurably(ownerFile(index), text)
		}
		if err != nil {
			return err
		}
	}
	aside := asideIndex(index, id)
	if !exists(aside) {
		return nil
	}
	if exists(index) {
		return fmt.Errorf("%w: there are two indexes of it, %s and %s; move one away", ErrLogPlace, index, aside)
	}
	return errors.Join(os.Rename(aside, index), datadir.SyncDir(filepath.Dir(index)))
}

// putAside gives an index a name of its own. mysqld would take what it has beside it, after
// a crash, for its own.
func (s *dataFiles) putAside(index, id string) error {
	safe := index + "_crash_safe"
	if exists(safe) {
		to := index
		if exists(index) { // it was being replaced, and is whole
			to = asideIndex(safe, id)
		}
		if err := os.Rename(safe, to); err != nil {
			return err
		}
	}
	if purging := strings.TrimSuffix(index, filepath.Ext(index)) + ".~rec~"; exists(purging) {
		if err := os.Remove(purging); err != nil { // files that were to be removed stay
			return err
		}
	}
	to := asideIndex(index, id)
	if !exists(index) {
		if exists(to) {
			return nil
		}
		return errors.Join(datadir.WriteDurably(to, nil), s.cfg.chown(to)) // there are no files yet; without it they would be missed
	}
	if exists(to) {
		return fmt.Errorf("%w: %s is there already; move it away", ErrLogPlace, to)
	}
	s.log.Info("a log of other data is put aside", "index", index, "now", to)
	return errors.Join(os.Rename(index, to), datadir.SyncDir(filepath.Dir(index)))
}

var logNumber = regexp.MustCompile(`^\.[0-9]{6,}$`)

// dropLog removes the files of a log, and its index last.
func (s *dataFiles) dropLog(p logPlace, id string, pause func() bool) (done bool, err error) {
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
		if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		if pause != nil && !slices.Contains(gone, name) && !pause() {
			return false, nil
		}
	}
	return true, nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// writable says why mysqld cannot write into a directory, where that can be seen.
func (s *dataFiles) writable(dir string) error {
	who := cmp.Or(s.cfg.User, "the agent's user")
	var st unix.Stat_t
	switch err := unix.Stat(dir, &st); {
	case errors.Is(err, unix.ENOENT):
		return fmt.Errorf("%w: there is no directory %s. Mount its disk, or make it for %s", ErrLogPlace, dir, who)
	case err != nil:
		return fmt.Errorf("%w: %s: %w", ErrLogPlace, dir, err)
	case st.Mode&unix.S_IFMT != unix.S_IFDIR:
		return fmt.Errorf("%w: %s is no directory", ErrLogPlace, dir)
	}
	if unix.Access(dir, unix.W_OK|unix.X_OK) == nil && (s.mayWrite(&st) || hasACL(dir)) {
		return nil
	}
	return fmt.Errorf("%w: %s may not write into %s. Give it to them (chown)", ErrLogPlace, who, dir)
}

// mayWrite goes by the mode of a directory, for a mysqld that runs as another user.
func (s *dataFiles) mayWrite(st *unix.Stat_t) bool {
	if s.cfg.User == "" || s.cfg.User == "root" || os.Geteuid() != 0 {
		return true
	}
	u, err := osuser.Lookup(s.cfg.User)
	if err != nil {
		return true // mysqld says it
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

// hasACL says that more than the mode tells who may write.
func hasACL(dir string) bool {
	n, err := unix.Getxattr(dir, "system.posix_acl_access", nil)
	return err == nil && n > 0 && !errors.Is(err, syscall.ENODATA)
}
