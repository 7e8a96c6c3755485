// This file reads the executed and received GTIDs of a stopped server from disk.

package mysqlctl

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"ha/internal/platform"
	"ha/internal/statefile"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// baseFile stores gtid_executed as it was when mysqld last started. The binary log alone is not enough:
// transactions that came from a clone or SET gtid_purged are neither in the server's binary logs
// nor in their Previous_gtids.
var baseFile = statefile.GTIDBase.Name

// base is the content of baseFile. The field Data (see dataMark) reveals that the file is out of date after a
// backup has been restored into the same directory.
type base struct {
	Data     string   `json:"data"`
	Executed gtid.Set `json:"executed"`
}

// dataMark returns the file ID of the system tablespace. That file is created once and never replaced,
// so the ID changes only when the data directory is reinitialized, restored or copied.
func (s *Files) dataMark() (string, error) {
	return platform.FileID(filepath.Join(s.cfg.DataDir, "ibdata1"))
}

// saveBase writes the gtid_executed of a server that has just started to baseFile.
func (s *Binlogs) saveBase(ctx context.Context) error {
	pos, _, err := s.conn.flavor().Position(ctx, s.conn.read)
	if err != nil {
		return err
	}
	return s.files.writeBase(pos.Executed)
}

// saveAdoptedBase is like saveBase, for a server that may be committing. A server that truncates its own log reports
// its waiting commits as executed. They may still be rolled back, so its own transactions since the start are left out.
func (s *Binlogs) saveAdoptedBase(ctx context.Context) error {
	pos, err := s.replica.Position(ctx)
	if err != nil {
		return err
	}
	if old, err := s.files.readBase(); err == nil && s.conn.flavor().Has(flavor.TruncatesOwnLog) {
		return s.files.writeBase(pos.Executed.Minus(pos.Executed.Only(pos.ServerUUID).Minus(old)))
	}
	return s.files.writeBase(pos.Executed)
}

func (s *Files) writeBase(executed gtid.Set) error {
	if err := s.finishCopied(executed); err != nil {
		return err
	}
	mark, err := s.dataMark()
	if err != nil {
		return err
	}
	text, err := json.Marshal(base{mark, executed})
	if err != nil {
		return err
	}
	name := filepath.Join(s.cfg.DataDir, baseFile)
	if old, err := os.ReadFile(name); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err := statefile.GTIDBase.At(name).Write(text); err != nil {
		// A full disk must not prevent the start. Without the file, OfflinePosition returns an error.
		s.log.Warn("cannot save gtid_executed to a file, so ha cannot read it while mysqld is stopped", "err", err)
		_ = os.Remove(name)
	}
	return nil
}

func (s *Files) readBase() (gtid.Set, error) {
	b, found, err := statefile.ReadJSON[base](statefile.GTIDBase.In(s.cfg.DataDir))
	if !found {
		return gtid.Set{}, fmt.Errorf("%w: ha has not started this server yet, so it has no record of its GTIDs", binlog.ErrUnreadable)
	}
	if err != nil {
		return gtid.Set{}, fmt.Errorf("%w: %w", binlog.ErrUnreadable, err)
	}
	mark, err := s.dataMark()
	if err != nil {
		return gtid.Set{}, err
	}
	if mark != b.Data {
		return gtid.Set{}, fmt.Errorf("%w: the data directory was replaced after ha last started this server", binlog.ErrUnreadable)
	}
	return b.Executed, nil
}

// OfflinePosition reads from disk the gtid_executed that the stopped server would have after a start: the set
// at its last start plus every complete transaction in the last binary log. That includes transactions that
// were waiting for an acknowledgement, because crash recovery commits them. It returns ErrRunning while mysqld
// runs. It returns ErrUnreadable if the log is encrypted or damaged, or the set at the last start is unknown.
// In that case the server must be started to learn its position.
func (s *Files) OfflinePosition() (gtid.Set, error) {
	if s.proc.anyRunning() {
		return gtid.Set{}, fmt.Errorf("read the executed GTIDs from disk: %w", ErrRunning)
	}
	if s.rollback.Load().valid() {
		return gtid.Set{}, fmt.Errorf("read the executed GTIDs from disk: %w: mysqld is about to truncate it", binlog.ErrUnreadable)
	}
	set, err := s.readBase()
	if err != nil {
		return gtid.Set{}, fmt.Errorf("read the executed GTIDs from disk: %w", err)
	}
	files, err := s.binlogFiles()
	if err != nil {
		return gtid.Set{}, fmt.Errorf("read the executed GTIDs from disk: %w", err)
	}
	found, err := binlog.LastSet(files)
	if err != nil {
		return gtid.Set{}, fmt.Errorf("read the executed GTIDs from disk: %w", err)
	}
	return set.Union(found), nil
}

// OfflineReceived reads from the relay log the GTIDs of the complete transactions, executed or not, that the
// stopped server has received since its replication channel was created.
func (s *Files) OfflineReceived() (gtid.Set, error) {
	if s.proc.anyRunning() {
		return gtid.Set{}, fmt.Errorf("read the received GTIDs from the relay log: %w", ErrRunning)
	}
	w, err := s.currentSettings()
	if err != nil {
		return gtid.Set{}, fmt.Errorf("read the received GTIDs from the relay log: %w", err)
	}
	files, err := s.logFiles(s.indexOf(w.Relay, w.ID))
	if errors.Is(err, os.ErrNotExist) {
		return gtid.Set{}, nil
	}
	if err != nil || len(files) == 0 {
		return gtid.Set{}, err
	}
	set, err := binlog.Received(files)
	if err != nil {
		return gtid.Set{}, fmt.Errorf("read the received GTIDs from the relay log: %w", err)
	}
	return set, nil
}

// binlogFiles lists the binary logs in the index, oldest first.
func (s *Files) binlogFiles() ([]string, error) {
	w, err := s.currentSettings()
	if err != nil {
		return nil, err
	}
	return s.logFiles(s.indexOf(w.Binary, w.ID))
}

// binlogDir returns the directory of the binary logs.
func (s *Files) binlogDir() (string, error) {
	w, err := s.currentSettings()
	return filepath.Dir(s.inDir(w.Binary.Base)), err
}

// NewestRelayLog returns the path of the last file of the relay log, or "" if there is none.
func (s *Files) NewestRelayLog() (string, error) {
	w, err := s.currentSettings()
	if err != nil {
		return "", err
	}
	files, err := s.logFiles(s.indexOf(w.Relay, w.ID))
	if len(files) == 0 {
		return "", err
	}
	return files[len(files)-1], nil
}

func (s *Files) logFiles(index string) ([]string, error) {
	text, err := os.ReadFile(index)
	if err != nil {
		return nil, err
	}
	var files []string
	for line := range strings.Lines(string(text)) {
		if name := strings.TrimSpace(line); name != "" {
			files = append(files, s.inDir(name))
		}
	}
	return files, nil
}
