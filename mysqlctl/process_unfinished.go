// This file recognizes and discards an interrupted initialization.

package mysqlctl

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/process"
)

// initializingFile exists in the data directory while Initialize runs, and remains if the agent is killed meanwhile.
var initializingFile = statefile.Initializing.Name

// Initialized reports whether the data directory holds a server. An interrupted initialization does not count.
func (s *Server) Initialized() (bool, error) {
	if s.unfinished() {
		return false, nil
	}
	return s.Files.Initialized()
}

// unfinished reports whether the data directory holds only the remains of an interrupted Initialize. The marker
// alone is no proof, because an operator may have put other data there since.
func (s *Server) unfinished() bool {
	if !fsutil.Exists(s.Files.inDir(initializingFile)) {
		return false
	}
	return hasOnlySchemas(s.cfg.DataDir, "mysql", "sys", "performance_schema")
}

// discardUnfinished empties the data directory after an interrupted Initialize.
func (s *Server) discardUnfinished() error {
	if !s.unfinished() {
		return nil
	}
	if pid, locked := process.DataLockedBy(s.cfg.DataDir); locked {
		return fmt.Errorf("%w: process %d on %s", ErrRunning, pid, s.cfg.DataDir)
	}
	s.log.Warn("the initialization of the data directory was interrupted: starting it again", "dir", s.cfg.DataDir)
	return removeContents(s.cfg.DataDir)
}

func removeContents(dir string) error {
	names, err := datadir.Contents(dir)
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}
