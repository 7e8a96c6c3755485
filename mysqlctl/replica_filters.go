package mysqlctl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// filterBound is how long the server has to say what it leaves out.
const filterBound = 2 * time.Second

// filters remembers what a mysqld leaves out of its binary log, and of what it applies: it is
// no variable, and does not change while mysqld runs.
type filters struct {
	mu    sync.Mutex
	of    *pool // of which mysqld it is known
	asked time.Time
	found []Problem
}

// filterProblems says what is left out, as far as it is known. The question may hang behind
// commits that wait, so it is asked where there are none, and not waited for.
func (s *Server) filterProblems(st *Status) []Problem {
	p, err := s.connected()
	if err != nil {
		return nil
	}
	f := &s.filters
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.of == p {
		return f.found
	}
	if st.Waiting == 0 && time.Since(f.asked) > upkeepEvery {
		f.asked = time.Now()
		go s.readFilters(p)
	}
	return nil
}

func (s *Server) readFilters(of *pool) {
	ctx, cancel := context.WithTimeout(context.Background(), filterBound)
	defer cancel()
	s.mu.Lock()
	d := s.info.dialect
	s.mu.Unlock()
	// It waits for the log, where no KILL ends it: on a full disk the applier holds that.
	hung, err := s.ids(ctx, "SELECT PROCESSLIST_ID FROM performance_schema.threads WHERE PROCESSLIST_USER = ? AND PROCESSLIST_INFO LIKE ?",
		s.cfg.Account.User, d.showBinlog()+"%")
	if err != nil || len(hung) > 0 {
		s.log.Debug("filters not known", "hang", hung, "err", err)
		return
	}
	query := d.showBinlog()
	if d.atLeast(8, 0, 0) {
		query += "; SELECT 'filter' AS kind, FILTER_NAME AS name, FILTER_RULE AS rule FROM performance_schema.replication_applier_global_filters"
	}
	sets, err := s.readSets(ctx, query)
	if err != nil {
		s.log.Debug("filters not known", "err", err)
		return
	}
	var found []Problem
	for _, r := range sets["replica"] {
		for column, option := range map[string]string{"Binlog_Do_DB": "binlog-do-db", "Binlog_Ignore_DB": "binlog-ignore-db"} {
			if schemas := r[column]; schemas != "" && (column == "Binlog_Do_DB" || namesData(schemas)) {
				found = append(found, Problem{"HA-BINLOG-FILTER", fmt.Sprintf("%s=%s keeps changes out of the binary log: their commits wait for nobody, and the rows are on this host only. "+
					"Take it out of its configuration, restart mysqld, and copy the others again from this one (ha rebuild --node NODE --from THIS)", option, schemas)})
			}
		}
	}
	var rules []string
	for _, r := range sets["filter"] {
		if r["rule"] != "" {
			rules = append(rules, strings.ToLower(strings.ReplaceAll(r["name"], "_", "-"))+"="+r["rule"])
		}
	}
	if len(rules) > 0 {
		found = append(found, Problem{"HA-FILTER", strings.Join(rules, ", ") + " leaves out data when this server is a replica: take it out of its configuration, and restart mysqld"})
	}
	slices.SortFunc(found, func(a, b Problem) int { return strings.Compare(a.Text, b.Text) })
	s.filters.mu.Lock()
	defer s.filters.mu.Unlock()
	s.filters.of, s.filters.found = of, found
}

// namesData says that a list of schemas has one that holds rows. Many a my.cnf ignores the others.
func namesData(schemas string) bool {
	return slices.ContainsFunc(strings.Split(schemas, ","), func(name string) bool {
		return name != "information_schema" && name != "performance_schema"
	})
}
