package mysqlctl

import (
	"path/filepath"
	"strings"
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
