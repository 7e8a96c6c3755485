package mysqlctl

import (
	"path/filepath"
	"strings"

	"ha/mysqlctl/binlog"
)

// relayLogName returns the base name of the existing relay log, for use when my.cnf sets no name. MySQL's
// default name contains the host name. When the host name changes, as with each new container, mysqld
// starts new relay logs and loses transactions that were acknowledged but not yet applied.
func (s *dataFiles) relayLogName() string {
	found, err := filepath.Glob(filepath.Join(s.cfg.DataDir, "*relay-bin.index"))
	switch {
	case err == nil && len(found) == 1:
		return strings.TrimSuffix(filepath.Base(found[0]), ".index")
	case len(found) > 1 && s.cfg.DefaultsFile != "":
		return hostName() + "-relay-bin"
	}
	return "relay-bin"
}

// repairRelayLog truncates a partial event, left by a crash or a full disk, from the last relay log.
// Complete transactions stay, and the source resends the partial transaction. Before MySQL 8.4, the applier
// stops permanently at a partial event.
func (s *dataFiles) repairRelayLog(index string) {
	files, err := s.logFiles(s.inDir(index))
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
