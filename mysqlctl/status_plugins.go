package mysqlctl

import (
	"context"
	"slices"
	"strings"
)

const errUnknownVariable = 1193

// statusSets runs the status query. That names the variables of the semi-sync plugins, so it is
// built anew when one of them was installed or uninstalled while the server runs.
func statusSets(ctx context.Context, s *Server) (map[string][]row, error) {
	s.mu.Lock()
	known := s.info
	s.mu.Unlock()
	sets, err := s.readSets(ctx, s.statusQuery())
	if !isError(err, errUnknownVariable) && !known.lacksPlugin(sets["global"]) {
		return sets, err
	}
	p, err := s.connected()
	if err != nil {
		return nil, err
	}
	now, err := readInfo(ctx, p)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	if s.pool == p {
		s.info.source, s.info.replica, s.info.variables = now.source, now.replica, now.variables
	}
	s.mu.Unlock()
	return s.readSets(ctx, s.statusQuery())
}

// lacksPlugin reports whether the status variables show a semi-sync plugin that info does not have.
func (info serverInfo) lacksPlugin(status []row) bool {
	shown := func(side string) bool {
		return slices.ContainsFunc(status, func(r row) bool { return strings.EqualFold(r["name"], "rpl_semi_sync_"+side+"_status") })
	}
	return !info.source && shown(info.dialect.source) || !info.replica && shown(info.dialect.replica)
}
