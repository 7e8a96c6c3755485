package mysqlctl

import (
	"path/filepath"
	"strings"

	"ha/mysqlctl/binlog"
)

// relayLogName names the relay logs where no my.cnf does. By default the host's name is in
// theirs, and after it has changed, as it does with each new container, mysqld begins new
// ones: what was received and acknowledged, and not applied yet, is forgotten. So they keep
// the name they have.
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

// mendRelayLog cuts an event that was written in part off the last relay log: mysqld died
// over it, or found no room. The source sends its transaction again, from the beginning,
// and what was received in whole stays. Until 8.4 the applier stands at such an event for
// good.
func (s *dataFiles) mendRelayLog(index string) {
	files, err := s.logFiles(s.inDir(index))
	if err != nil || len(files) == 0 {
		return // it receives nothing yet
	}
	last := files[len(files)-1]
	cut, err := binlog.CutTorn(last)
	switch {
	case err != nil:
		s.log.Warn("the end of the relay log cannot be read", "file", last, "err", err)
	case cut > 0:
		s.log.Warn("an event that was received in part is cut off the relay log", "file", last, "bytes", cut)
	}
}
