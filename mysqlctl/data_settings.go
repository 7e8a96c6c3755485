// This file decides the locations of the logs and the server_id, and records them in .ha_settings.

package mysqlctl

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/option"
)

// settingsFile is the file in the data directory that stores the log locations and the server_id. Once
// ha has started mysqld on the directory, these settings stay in force even if my.cnf changes.
var settingsFile = statefile.LogLocations.Name

// ownSettings is the content of settingsFile.
type ownSettings struct {
	// ID identifies this data directory as the owner of binary and relay logs that are stored outside it.
	ID string `json:"id"`
	// Data is the file ID of the system tablespace. If it no longer matches, the directory was copied.
	Data     string      `json:"data"`
	Binary   logLocation `json:"binary"`
	Relay    logLocation `json:"relay"`
	ServerID uint32      `json:"server_id"`
	// Open means that no server has started with these settings yet, so my.cnf may still change them.
	Open bool `json:"open,omitempty"`
}

// These values of logLocation.Take say how a first start treats a binary or relay log found outside the data directory.
const (
	takesLog  = "take"  // adopt the existing log, whose owner is not recorded yet
	beginsLog = "begin" // start a new log, and rename the index of the existing log, which belongs to another data directory
)

// printDefaultsTimeout limits a run of mysqld --print-defaults.
const printDefaultsTimeout = 10 * time.Second

// settings is the only place that decides the log locations and the server_id. It only reads the
// disk. userOpts are the options from my.cnf and Options.
//
//   - A data directory that ha has run before keeps its settings. Releases without settingsFile used
//     DATADIR/binlog.
//   - Any other data directory, including a new one, uses the settings in my.cnf.
//   - A directory that was copied from elsewhere keeps only the logs that are inside it.
//   - An operator may move the logs: see currentBinaryLog.
//   - A server that is identified by its server_id always has that ID: see prepareIdentity.
func (s *Files) settings(userOpts option.Set) (ownSettings, error) {
	w, err := s.chooseSettings(userOpts)
	return s.withIdentity(w), err
}

func (s *Files) chooseSettings(userOpts option.Set) (ownSettings, error) {
	wanted := s.wanted(userOpts)
	wanted.ID = newSettingsID()
	var err error
	wanted.Data, err = s.dataMark()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return ownSettings{}, err
	}
	now, known, err := readSettings(s.cfg.DataDir)
	if err != nil {
		return ownSettings{}, err
	}
	if !known {
		now, known = s.legacySettings(wanted)
	}
	if !known {
		// A clone without a server_uuid has never started, so binary logs at the configured paths are not its own.
		take := takesLog
		if !s.hasStarted() {
			take = beginsLog
		}
		wanted.Binary.Take, wanted.Relay.Take, wanted.Open = take, take, true
		return wanted, nil
	}
	if now.Open {
		wanted.ID, wanted.Open = now.ID, true
		wanted.Binary.Take, wanted.Relay.Take = now.Binary.Take, now.Relay.Take
		return wanted, nil
	}
	same := now.Data == wanted.Data
	if !same && !s.ownsOutsideLogs(now) {
		now.ID = wanted.ID
		for _, log := range []struct{ now, wanted *logLocation }{{&now.Binary, &wanted.Binary}, {&now.Relay, &wanted.Relay}} {
			if log.now.outside() {
				*log.now = *log.wanted
				log.now.Take = beginsLog
			}
		}
	}
	if same {
		now.Binary = s.currentBinaryLog(now.Binary, wanted.Binary, now.ID)
		if !fsutil.MayExist(s.indexOf(now.Relay, now.ID)) && fsutil.Exists(s.inDir(wanted.Relay.Index)) && s.ownerOf(wanted.Relay).ID == "" {
			now.Relay, now.Relay.Take = wanted.Relay, takesLog
		}
	}
	if s.cfg.ServerIDIsDefault && same && now.ServerID != 0 {
		wanted.ServerID = now.ServerID
	}
	now.ServerID, now.Data = wanted.ServerID, wanted.Data
	return now, nil
}

// wanted returns the settings that my.cnf and Options ask for.
func (s *Files) wanted(userOpts option.Set) ownSettings {
	w := ownSettings{Binary: s.wantedBinary(userOpts), Relay: s.wantedRelay(userOpts), ServerID: s.cfg.ServerID}
	if id, err := strconv.ParseUint(userOpts.Text("server_id"), 0, 32); err == nil && id > 0 && s.cfg.ServerIDIsDefault {
		w.ServerID = uint32(id)
	}
	return w
}

// legacySettings returns the log locations and server_id of a data directory that was last run by a
// release of ha that did not write settingsFile.
func (s *Files) legacySettings(wanted ownSettings) (ownSettings, bool) {
	if _, err := os.Stat(filepath.Join(s.cfg.DataDir, "binlog.index")); err != nil {
		return ownSettings{}, false
	}
	for _, name := range []string{baseFile, statefile.Cluster.Name, statefile.RaftMark.Name} {
		if _, err := os.Stat(filepath.Join(s.cfg.DataDir, name)); err != nil {
			continue
		}
		now := wanted
		now.Binary, now.ServerID = logLocation{Base: "binlog", Index: "binlog.index"}, s.cfg.ServerID
		now.Relay.Take, now.Relay.bad = takesLog, nil // the log already exists
		if first := "relay-bin.index"; !fsutil.MayExist(s.inDir(now.Relay.Index)) && fsutil.Exists(s.inDir(first)) {
			now.Relay.Index = first // the first release used this name regardless of Options
		}
		if text, err := os.ReadFile(filepath.Join(s.cfg.DataDir, baseFile)); err == nil {
			var b base
			if json.Unmarshal(text, &b) == nil && b.Data != "" {
				now.Data = b.Data
			}
		}
		return now, true
	}
	return ownSettings{}, false
}

// currentBinaryLog chooses between the binary log's recorded location (now) and its configured location (wanted).
// It returns wanted only if an operator has moved the log there, or if mysqld has run without ha and logged there.
func (s *Files) currentBinaryLog(now, wanted logLocation, id string) logLocation {
	if now.Index == wanted.Index || wanted.bad != nil || !fsutil.Exists(s.inDir(wanted.Index)) {
		return now
	}
	if owner := s.ownerOf(wanted); owner.ID != "" && owner.ID != id {
		return now
	}
	old, err := s.logFiles(s.indexOf(now, id))
	moved := errors.Is(err, fs.ErrNotExist)
	if !moved && !lastWritten(s.logFiles(s.inDir(wanted.Index))).After(lastWritten(old, err)) {
		return now
	}
	files, err := s.logFiles(s.inDir(wanted.Index))
	if err != nil {
		return now
	}
	there, err := binlog.LastSet(files)
	if err != nil { // the log cannot be read, for example because it is encrypted
		return now
	}
	base, _ := s.readBase()
	if moved && !there.Intersect(base).IsEmpty() {
		wanted.Take = takesLog
		return wanted
	}
	// Detect that mysqld ran without ha: the log at the configured location then has GTIDs with this server's UUID
	// that the recorded log lacks. In that case the next start must recover from the configured location.
	uuid, err := s.ServerUUIDOnDisk()
	known, unread := binlog.LastSet(old)
	if err == nil && unread == nil && uuid != "" && !there.Only(uuid).Minus(base.Union(known)).IsEmpty() {
		wanted.Take = takesLog
		return wanted
	}
	return now
}

// ownsOutsideLogs reports whether this data directory, after being copied or moved to another disk, is still the
// recorded owner of the binary and relay logs that are stored outside it.
func (s *Files) ownsOutsideLogs(now ownSettings) bool {
	for _, log := range []logLocation{now.Binary, now.Relay} {
		if !log.outside() {
			continue
		}
		if owner := s.ownerOf(log); owner.ID != now.ID || s.ownerIsElsewhere(owner) {
			return false
		}
	}
	return true
}

// currentSettings returns the settings of the running server, or those that a start would use.
func (s *Files) currentSettings() (ownSettings, error) {
	if w := s.activeSettings.Load(); w != nil && s.proc.Alive() {
		return *w, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), printDefaultsTimeout)
	defer cancel()
	userOpts, err := configured(ctx, s.cfg)
	if err != nil {
		return ownSettings{}, err
	}
	w, err := s.settings(userOpts)
	if err == nil && s.proc.Alive() {
		s.activeSettings.Store(&w)
	}
	return w, err
}

// ServerID returns the server_id of the running server, or the server_id that the next start would use. kept is
// true if that ID is already recorded in the data directory.
func (s *Files) ServerID() (id uint32, kept bool, err error) {
	w, err := s.currentSettings()
	if err != nil {
		return 0, false, err
	}
	now, known, err := readSettings(s.cfg.DataDir)
	if !known {
		now, known = s.legacySettings(w)
	}
	return w.ServerID, known && !now.Open && now.ServerID == w.ServerID, err
}

// commitSettings stores the settings before a start, and records this data directory as the owner of
// its external logs. It can be repeated after an interruption at any point.
func (s *Files) commitSettings(w ownSettings) error {
	if err := cmp.Or(w.Binary.bad, w.Relay.bad); err != nil {
		return err
	}
	if err := s.writeSettings(s.cfg.DataDir, w); err != nil {
		return err
	}
	for _, log := range []struct {
		what string
		at   *logLocation
	}{{"binary log", &w.Binary}, {"relay log", &w.Relay}} {
		if log.at.outside() {
			if err := s.claim(*log.at, w.ID); err != nil {
				hint := "or change my.cnf"
				if !w.Open {
					hint = "this data directory keeps its recorded log location even if you change my.cnf"
				}
				return fmt.Errorf("%s %s: %w (%s)", log.what, log.at.Base, err, hint)
			}
		}
		log.at.Take = ""
	}
	w.Open = false
	if err := s.writeSettings(s.cfg.DataDir, w); err != nil {
		return err
	}
	s.activeSettings.Store(&w)
	return nil
}

// beginSettings writes the settings file of a newly initialized server. Any logs that already exist at
// the configured paths are treated as another server's.
func (s *Files) beginSettings(ctx context.Context) error {
	userOpts, err := configured(ctx, s.cfg)
	if err != nil {
		return err
	}
	w, err := s.settings(userOpts)
	if err != nil {
		return err
	}
	w.Binary.Take, w.Relay.Take = beginsLog, beginsLog
	return s.writeSettings(s.cfg.DataDir, w)
}

func readSettings(dir string) (w ownSettings, known bool, err error) {
	file := statefile.LogLocations.In(dir)
	w, known, err = statefile.ReadJSON[ownSettings](file)
	if !known {
		return w, false, nil
	}
	if err == nil && (w.ID == "" || w.Binary.Index == "" || w.Relay.Index == "") {
		err = file.Damaged(errors.New("it lacks a required field"))
	}
	if err != nil {
		return w, false, fmt.Errorf("cannot read the recorded locations of the binary and relay logs: %w", err)
	}
	return w, true, nil
}

// writeSettings writes settingsFile in dir if its content has changed. If all logs are inside the data
// directory, a failed write is only logged, so that mysqld can start on a full disk.
func (s *Files) writeSettings(dir string, w ownSettings) error {
	text, err := json.Marshal(w)
	if err != nil {
		return err
	}
	name := filepath.Join(dir, settingsFile)
	if old, err := os.ReadFile(name); err == nil && string(old) == string(text) {
		return nil
	}
	if err = statefile.LogLocations.In(dir).Write(text); err != nil && !w.Binary.outside() && !w.Relay.outside() {
		s.log.Warn("cannot record the locations of the binary and relay logs in the data directory", "err", err)
		return nil
	}
	return err
}

func newSettingsID() string {
	b := make([]byte, 8)
	_, _ = rand.Read(b) // crypto/rand.Read never fails
	return hex.EncodeToString(b)
}

// PassLogLocations writes this server's binary and relay log locations into the directory to, a clone that is about
// to replace the data directory. The clone will start new logs there. The index files of the old logs are renamed
// at that point, and restored if mysqld is started on the old directory again. mysqld must be stopped.
func (s *Files) PassLogLocations(to string) error {
	s.persistReadOnly(to)
	now := s.removedSettings.Load() // set if the data were removed before the clone was made
	if ok, err := s.Initialized(); err != nil {
		return err
	} else if ok {
		w, err := s.currentSettings()
		if err == nil {
			err = s.commitSettings(w)
		}
		if err != nil {
			return err
		}
		now = &w
	}
	if now == nil {
		return nil // there was no previous data directory, so there are no locations to pass on
	}
	w := *now
	other := New(Config{DataDir: to}, s.log)
	var err error
	w.Data, err = other.Files.dataMark()
	if err != nil {
		return err
	}
	w.ID, w.Binary.Take, w.Relay.Take = newSettingsID(), beginsLog, beginsLog
	if err := s.writeSettings(to, w); err != nil {
		return err
	}
	return s.cfg.chown(filepath.Join(to, settingsFile))
}

// DropLogs removes the binary and relay logs that are stored outside dir, a data directory that is about
// to be removed. If pause is not nil, it is called between files. If pause returns false, DropLogs stops early
// and can be called again later.
func (s *Files) DropLogs(dir string, pause func() bool) (done bool, err error) {
	if filepath.Clean(dir) == filepath.Clean(s.cfg.DataDir) {
		if w, err := s.currentSettings(); err == nil {
			s.removedSettings.Store(&w)
		}
	}
	w, known, err := readSettings(dir)
	if err != nil || !known {
		return err == nil, err
	}
	there := New(Config{DataDir: dir}, s.log)
	for _, log := range []logLocation{w.Binary, w.Relay} {
		if !log.outside() || log.Take != "" {
			continue
		}
		if done, err := there.Files.dropLog(log, w.ID, pause); err != nil || !done {
			return false, err
		}
	}
	return true, nil
}

// Initialized reports whether the data directory contains MySQL's system files.
func (s *Files) Initialized() (bool, error) {
	for _, name := range []string{"mysql.ibd", "ibdata1", "mysql"} {
		_, err := os.Stat(filepath.Join(s.cfg.DataDir, name))
		if err == nil {
			return true, nil
		}
		if !errors.Is(err, os.ErrNotExist) {
			return false, err
		}
	}
	return false, nil
}
