package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// copiedFile holds the executed set of copied data, if the server keeps that set only in its binary log. While
// the file exists, every start applies the set in its init file, and so before the server accepts connections.
// The file is removed once a running server has the set.
var copiedFile = statefile.CopiedGTIDs.Name

// SetCopiedGTIDs makes set the executed set with which a server will start on dir, a data directory without a
// binary log. It is for servers that lack the feature GTIDsInData.
func SetCopiedGTIDs(dir string, set gtid.Set) error {
	if set.IsEmpty() {
		return nil
	}
	return statefile.CopiedGTIDs.In(dir).Write([]byte(set.String() + "\n"))
}

// copiedGTIDs returns the set in copiedFile, which is empty if there is no such file.
func (s *Files) copiedGTIDs() (gtid.Set, error) {
	file := statefile.CopiedGTIDs.In(s.cfg.DataDir)
	text, found, err := file.Read()
	if !found || err != nil {
		return gtid.Set{}, err
	}
	set, err := gtid.Parse(text)
	if err == nil && set.IsEmpty() {
		err = errors.New("the file is empty")
	}
	if err != nil {
		return gtid.Set{}, file.Damaged(err)
	}
	return set, nil
}

// beginCopied prepares the first start on copied data, and returns the statements that it needs in its init file.
func (s *Files) beginCopied(fl flavor.Flavor) ([]string, error) {
	set, err := s.copiedGTIDs()
	if err != nil {
		return nil, err
	}
	if set.IsEmpty() {
		if s.cfg.InspectOnly || fsutil.MayExist(s.inDir("master.info")) { // a replica's state comes from its source
			return nil, nil
		}
		return fl.RecoverGTIDs(), nil
	}
	statements, err := fl.InitialGTIDs(set)
	if err != nil {
		return nil, fmt.Errorf("%s cannot start on data that were copied from another kind of server: %w", fl.Product(), err)
	}
	w, err := s.currentSettings()
	if err != nil {
		return nil, err
	}
	// A log directory outside the data directory may hold the state file of the replaced data. A server without
	// a binary log would take its GTIDs from that file. The replaced data do not need it, because they have their logs.
	if err := os.Remove(s.inDir(w.Binary.Base) + ".state"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return statements, nil
}

// rollBackOption returns the option for one run of mysqld that repairs the cause of a failed start on copied data, or "".
// A parallel applier lets a copy tool pass while transactions are prepared and wait for an earlier one. They are not in the
// donor's binary log yet, so they must be rolled back, but a server without a binary log cannot know that.
func (s *Files) rollBackOption(fl flavor.Flavor, failure error) string {
	if !errors.Is(failure, ErrExited) || !fsutil.Exists(s.inDir(copiedFile)) {
		return ""
	}
	return fl.RollBackOption(failure.Error())
}

// finishCopied removes copiedFile. executed is the set of the running server.
func (s *Files) finishCopied(executed gtid.Set) error {
	set, err := s.copiedGTIDs()
	if err != nil || set.IsEmpty() {
		return err
	}
	if !executed.Contains(set) {
		return fmt.Errorf("the copied data hold the transactions %s, but mysqld reports %q, probably because it was first started without ha: "+
			"stop mysqld so that the agent starts it, and if this error remains, copy or restore the data again", set, executed)
	}
	if err := os.Remove(s.inDir(copiedFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsutil.SyncDir(s.cfg.DataDir)
}

// ExecutedAt returns the executed set that the running server had at a recent position of its binary log. file
// is a name without a directory. It adopts the server if it cannot read the file itself, as with an encrypted log.
func (s *Server) ExecutedAt(ctx context.Context, file string, offset int64) (gtid.Set, error) {
	dir, unread := s.Files.binlogDir()
	if unread == nil {
		var set gtid.Set
		if set, unread = binlog.SetAt(filepath.Join(dir, file), offset); unread == nil {
			return set, nil
		}
	}
	if found, err := s.Adopt(ctx); err != nil || !found {
		return gtid.Set{}, errors.Join(unread, err)
	}
	set, err := s.Connections.flavor().ExecutedAt(ctx, s.Connections.read, file, offset)
	if err != nil {
		return gtid.Set{}, errors.Join(unread, err)
	}
	return set, nil
}
