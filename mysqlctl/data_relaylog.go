package mysqlctl

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// relayFiles reads and repairs the files of the relay log.
type relayFiles struct {
	log   *slog.Logger
	files *Files

	mu       sync.Mutex // guards last, size and received
	last     string     // the last file when the log was read, and its size
	size     int64
	received gtid.Set // the transactions that were found then

	// begun and ended count the statements that may discard the relay log.
	begun, ended atomic.Uint64
}

// relayLogName returns the base name of the existing relay log, for use when my.cnf sets no name. MySQL's
// default name contains the host name. When the host name changes, as with each new container, mysqld
// starts new relay logs and loses transactions that were acknowledged but not yet applied.
func relayLogName(c Config) string {
	found, err := filepath.Glob(filepath.Join(c.DataDir, "*relay-bin.index"))
	switch {
	case err == nil && len(found) == 1:
		return strings.TrimSuffix(filepath.Base(found[0]), ".index")
	case len(found) > 1 && c.DefaultsFile != "":
		return hostName() + "-relay-bin"
	}
	return "relay-bin"
}

// list returns the names of the relay logs, oldest first.
func (s *relayFiles) list() ([]string, error) {
	w, err := s.files.currentSettings()
	if err != nil {
		return nil, err
	}
	files, err := s.files.logFiles(s.files.indexOf(w.Relay, w.ID))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return files, err
}

// RelayPaths returns the paths of the relay logs, oldest first.
func (s *Replica) RelayPaths() ([]string, error) { return s.relay.list() }

// readRelay reads the relay log. It reads it again if the applier has purged a file meanwhile. A file that stays in
// the index although it is gone, as after a crash, makes the log unreadable.
func (s *relayFiles) readRelay(executed gtid.Set) (binlog.Relay, error) {
	files, err := s.list()
	for err == nil {
		relay, unread := binlog.ReadRelay(files, executed)
		if errors.Is(unread, fs.ErrNotExist) {
			unread = fmt.Errorf("%w: %w", binlog.ErrUnreadable, unread)
		}
		before := files
		if files, err = s.list(); unread == nil || slices.Equal(files, before) {
			return relay, unread
		}
	}
	return binlog.Relay{}, err
}

// completeReceived adds to received the transactions that the relay log of a stopped receiver holds.
func (s *relayFiles) completeReceived(received, executed gtid.Set) (gtid.Set, error) {
	ended := s.ended.Load()
	files, err := s.list()
	if err != nil || len(files) == 0 {
		return received, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	last := files[len(files)-1]
	if size := fileSize(last); s.last != last || s.size != size {
		relay, err := s.readRelay(executed)
		if errors.Is(err, fs.ErrNotExist) && s.begun.Load() != ended { // mysqld deletes the files before it updates their index
			return received, nil
		}
		if err != nil {
			return received, fmt.Errorf("read the received GTIDs from the relay log: %w", err)
		}
		s.last = last
		s.size = size
		s.received = relay.Received
	}
	return received.Union(s.received.Pending(executed)), nil
}

// discarding must surround a statement that may discard the relay log. end forgets the cached transactions, because
// a new file may get the same name.
func (s *relayFiles) discarding() (end func()) {
	s.begun.Add(1)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.last = ""
		s.ended.Add(1)
	}
}

// repairRelayLog truncates a partial event, left by a crash or a full disk, from the last relay log.
// Complete transactions stay, and the source resends the partial transaction. Before MySQL 8.4, the applier
// stops permanently at a partial event.
func (s *relayFiles) repairRelayLog(index string) {
	files, err := s.files.logFiles(s.files.inDir(index))
	if err != nil || len(files) == 0 {
		return // this server has no relay log yet
	}
	last := files[len(files)-1]
	cut, err := binlog.TruncateTorn(last)
	switch {
	case err != nil:
		s.log.Warn("the end of the relay log cannot be read", "file", last, "err", err)
	case cut > 0:
		s.log.Warn("truncated a partial event from the relay log", "file", last, "bytes", cut)
	}
}
