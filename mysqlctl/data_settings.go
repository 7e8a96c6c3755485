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
	"strings"
	"time"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
)

// settingsFile in the data directory has what data keep once ha has started a server on
// them, whatever my.cnf says later: where their logs are, and their server_id.
const settingsFile = ".ha_settings"

// ownSettings is the content of settingsFile.
type ownSettings struct {
	// ID tells these data from others, for logs that are not in the data directory.
	ID string `json:"id"`
	// Data is the mark of the data directory's life. Another one: it was copied.
	Data     string   `json:"data"`
	Binary   logPlace `json:"binary"`
	Relay    logPlace `json:"relay"`
	ServerID uint32   `json:"server_id"`
	// Open: no server was started with them yet, and my.cnf may still change them.
	Open bool `json:"open,omitempty"`
}

// What the first start does with a log outside the data directory.
const (
	takesLog  = "take"  // what is there is of these data, and nobody has noted that yet
	beginsLog = "begin" // what is there is of others, and put aside
)

// boundConfigured is what mysqld's binary may take to print the options of a my.cnf.
const boundConfigured = 10 * time.Second

// settings says where the logs of the data directory are, and its server_id: the one place
// that decides it, from what is on disk. It changes nothing. theirs are the options that
// my.cnf and Options give.
//
//   - Data that ha has run keep theirs. Releases before settingsFile had all binary logs in
//     DATADIR/binlog.
//   - Other data, and new ones, have them where my.cnf says.
//   - A directory that was copied from elsewhere has only the logs that are in it.
//   - A person may move them: see [Server.keepsLog].
func (s *dataFiles) settings(theirs map[string]string) (ownSettings, error) {
	wanted := s.wanted(theirs)
	wanted.ID = newSettingsID()
	var err error
	if wanted.Data, err = s.dataMark(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return ownSettings{}, err
	}
	now, known, err := readSettings(s.cfg.DataDir)
	if err != nil {
		return ownSettings{}, err
	}
	if !known {
		now, known = s.beforeSettings(wanted)
	}
	if !known {
		// A copy has no identity yet. Whatever is where its logs will be is of others.
		take := takesLog
		if uuid, err := s.ServerUUIDOnDisk(); err != nil || uuid == "" {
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
	if !same && !s.cameAlong(now) {
		now.ID = wanted.ID
		for _, log := range []struct{ now, wanted *logPlace }{{&now.Binary, &wanted.Binary}, {&now.Relay, &wanted.Relay}} {
			if log.now.outside() {
				*log.now = *log.wanted
				log.now.Take = beginsLog
			}
		}
	}
	if same {
		now.Binary = s.keepsLog(now.Binary, wanted.Binary, now.ID)
		if !exists(s.indexOf(now.Relay, now.ID)) && exists(s.inDir(wanted.Relay.Index)) && s.ownerOf(wanted.Relay).ID == "" {
			now.Relay, now.Relay.Take = wanted.Relay, takesLog
		}
	}
	if s.cfg.ServerIDFound && same && now.ServerID != 0 {
		wanted.ServerID = now.ServerID
	}
	now.ServerID, now.Data = wanted.ServerID, wanted.Data
	return now, nil
}

// wanted is what my.cnf and Options say.
func (s *dataFiles) wanted(theirs map[string]string) ownSettings {
	w := ownSettings{Binary: s.wantedBinary(theirs), Relay: s.wantedRelay(theirs), ServerID: s.cfg.ServerID}
	if id, err := strconv.ParseUint(theirs["server_id"], 0, 32); err == nil && id > 0 && s.cfg.ServerIDFound {
		w.ServerID = uint32(id)
	}
	return w
}

// beforeSettings are those of data that an earlier release has run.
func (s *dataFiles) beforeSettings(wanted ownSettings) (ownSettings, bool) {
	if _, err := os.Stat(filepath.Join(s.cfg.DataDir, "binlog.index")); err != nil {
		return ownSettings{}, false
	}
	for _, name := range []string{baseFile, "ha.cluster", "ha.mark"} {
		if _, err := os.Stat(filepath.Join(s.cfg.DataDir, name)); err != nil {
			continue
		}
		now := wanted
		now.Binary, now.ServerID = logPlace{Base: "binlog", Index: "binlog.index"}, s.cfg.ServerID
		now.Relay.Take, now.Relay.bad = takesLog, nil // it was there already
		if first := "relay-bin.index"; !exists(s.inDir(now.Relay.Index)) && exists(s.inDir(first)) {
			now.Relay.Index = first // the first release named it so, whatever Options say of the files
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

// keepsLog says where the binary log of data is that were not copied: where it was, unless a
// person has moved it to where my.cnf says, or has started a server on these data without ha.
func (s *dataFiles) keepsLog(now, wanted logPlace, id string) logPlace {
	if now.Index == wanted.Index || wanted.bad != nil || !exists(s.inDir(wanted.Index)) {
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
	if err != nil { // encrypted, say
		return now
	}
	base, _ := s.readBase()
	if moved && !there.Intersect(base).IsEmpty() {
		wanted.Take = takesLog
		return wanted
	}
	// Only these data give out GTIDs with their uuid. Those that no log of ha's knows were
	// given without it, and are what a start has to recover.
	uuid, err := s.ServerUUIDOnDisk()
	known, unread := binlog.LastSet(old)
	if err == nil && unread == nil && uuid != "" && !there.Only(uuid).Minus(base.Union(known)).IsEmpty() {
		wanted.Take = takesLog
		return wanted
	}
	return now
}

// cameAlong says of a directory that was copied, maybe to another disk of the same host,
// that its logs outside are still its own.
func (s *dataFiles) cameAlong(now ownSettings) bool {
	for _, log := range []logPlace{now.Binary, now.Relay} {
		if !log.outside() {
			continue
		}
		if owner := s.ownerOf(log); owner.ID != now.ID || s.livesElsewhere(owner) {
			return false
		}
	}
	return true
}

// where is settings of the server that runs, or would run now.
func (s *dataFiles) where() (ownSettings, error) {
	if w := s.placed.Load(); w != nil && s.proc.Alive() {
		return *w, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), boundConfigured)
	defer cancel()
	theirs, err := configured(ctx, s.cfg)
	if err != nil {
		return ownSettings{}, err
	}
	w, err := s.settings(theirs)
	if err == nil && s.proc.Alive() {
		s.placed.Store(&w)
	}
	return w, err
}

// ServerID is that of the server that runs, or would be started now; kept says that the data
// have had it before.
func (s *dataFiles) ServerID() (id uint32, kept bool, err error) {
	w, err := s.where()
	if err != nil {
		return 0, false, err
	}
	now, known, err := readSettings(s.cfg.DataDir)
	if !known {
		now, known = s.beforeSettings(w)
	}
	return w.ServerID, known && !now.Open && now.ServerID == w.ServerID, err
}

// keep makes settings those of the data: before a server is started on them. Interrupted
// at any point it can be done again.
func (s *dataFiles) keep(w ownSettings) error {
	if err := cmp.Or(w.Binary.bad, w.Relay.bad); err != nil {
		return err
	}
	if err := s.writeSettings(s.cfg.DataDir, w); err != nil {
		return err
	}
	for _, log := range []struct {
		what string
		at   *logPlace
	}{{"binary log", &w.Binary}, {"relay log", &w.Relay}} {
		if log.at.outside() {
			if err := s.claim(*log.at, w.ID); err != nil {
				cure := "or change my.cnf"
				if !w.Open {
					cure = "my.cnf does not move it, as these data have it there"
				}
				return fmt.Errorf("%s %s: %w (%s)", log.what, log.at.Base, err, cure)
			}
		}
		log.at.Take = ""
	}
	w.Open = false
	if err := s.writeSettings(s.cfg.DataDir, w); err != nil {
		return err
	}
	s.placed.Store(&w)
	return nil
}

// beginSettings is for a server that was made just now: logs that are where its own will be
// are of others.
func (s *dataFiles) beginSettings(ctx context.Context) error {
	theirs, err := configured(ctx, s.cfg)
	if err != nil {
		return err
	}
	w, err := s.settings(theirs)
	if err != nil {
		return err
	}
	w.Binary.Take, w.Relay.Take = beginsLog, beginsLog
	return s.writeSettings(s.cfg.DataDir, w)
}

func readSettings(dir string) (w ownSettings, known bool, err error) {
	text, err := os.ReadFile(filepath.Join(dir, settingsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return w, false, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &w)
	}
	if err == nil && (w.ID == "" || w.Binary.Index == "" || w.Relay.Index == "") {
		err = errors.New("it is not whole")
	}
	if err != nil {
		return w, false, fmt.Errorf("where the logs of the data are is not known: %s: %w", filepath.Join(dir, settingsFile), err)
	}
	return w, true, nil
}

// writeSettings needs no room on the disk where nothing has changed, or where the logs are
// in the data directory anyway.
func (s *dataFiles) writeSettings(dir string, w ownSettings) error {
	text, err := json.Marshal(w)
	if err != nil {
		return err
	}
	name := filepath.Join(dir, settingsFile)
	if old, err := os.ReadFile(name); err == nil && string(old) == string(text) {
		return nil
	}
	if err = datadir.WriteDurably(name, text); err != nil && !w.Binary.outside() && !w.Relay.outside() {
		s.log.Warn("where the logs of the data are is not noted", "err", err)
		return nil
	}
	return err
}

func newSettingsID() string {
	b := make([]byte, 8)
	_, _ = rand.Read(b) // it does not fail
	return hex.EncodeToString(b)
}

// HandOn has a copy, which is about to replace the data, keep its logs where theirs are.
// Those of the data stay theirs: they are put aside when a server is started on the copy,
// and are back when one is started on the data again. No mysqld runs.
func (s *dataFiles) HandOn(to string) error {
	s.persistReadOnly(to)
	now := s.handed.Load() // of data that went before there was a copy
	if ok, err := s.Initialized(); err != nil {
		return err
	} else if ok {
		w, err := s.where()
		if err == nil {
			err = s.keep(w)
		}
		if err != nil {
			return err
		}
		now = &w
	}
	if now == nil {
		return nil // there were no data
	}
	w := *now
	other := New(Config{DataDir: to}, s.log)
	var err error
	if w.Data, err = other.dataMark(); err != nil {
		return err
	}
	w.ID, w.Binary.Take, w.Relay.Take = newSettingsID(), beginsLog, beginsLog
	if err := s.writeSettings(to, w); err != nil {
		return err
	}
	return s.cfg.chown(filepath.Join(to, settingsFile))
}

// DropLogs removes the logs outside a data directory that is about to be removed, with what
// is listed in their indexes. pause is called between two files, if it is not nil; false ends
// it there, and it can be done again.
func (s *dataFiles) DropLogs(dir string, pause func() bool) (done bool, err error) {
	if filepath.Clean(dir) == filepath.Clean(s.cfg.DataDir) {
		if w, err := s.where(); err == nil {
			s.handed.Store(&w)
		}
	}
	w, known, err := readSettings(dir)
	if err != nil || !known {
		return err == nil, err
	}
	there := New(Config{DataDir: dir}, s.log)
	for _, log := range []logPlace{w.Binary, w.Relay} {
		if !log.outside() || log.Take != "" {
			continue
		}
		if done, err := there.dropLog(log, w.ID, pause); err != nil || !done {
			return false, err
		}
	}
	return true, nil
}

// Initialized reports whether the data directory holds a server.
func (s *dataFiles) Initialized() (bool, error) {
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

// ServerUUIDOnDisk returns the server_uuid in auto.cnf, "" if there is no such
// file: mysqld makes a new uuid at its next start then.
func (s *dataFiles) ServerUUIDOnDisk() (string, error) {
	text, err := os.ReadFile(filepath.Join(s.cfg.DataDir, "auto.cnf"))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		name, value, ok := strings.Cut(line, "=")
		if ok && strings.ReplaceAll(strings.TrimSpace(name), "_", "-") == "server-uuid" {
			return strings.ToLower(strings.TrimSpace(value)), nil
		}
	}
	return "", fmt.Errorf("no server-uuid in %s/auto.cnf", s.cfg.DataDir)
}
