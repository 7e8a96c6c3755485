package mysqlctl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/coded"
	"ha/mysqlctl/conn"
)

// filterBound is how long the server has to say what it leaves out.
const filterBound = 2 * time.Second

// filters remembers what a mysqld leaves out of its binary log, and of what it applies: it is
// no variable, and does not change while mysqld runs.
type filters struct {
	mu    sync.Mutex
	of    *conn.Pool // of which mysqld it is known
	asked time.Time
	found []Problem
}

// filterProblems says what is left out, as far as it is known. The question may hang behind
// commits that wait, so it is asked where there are none, and not waited for.
func (s *statusMonitor) filterProblems(st *Status) []Problem {
	p, err := s.conn.connected()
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

func (s *statusMonitor) readFilters(of *conn.Pool) {
	ctx, cancel := context.WithTimeout(context.Background(), filterBound)
	defer cancel()
	f, err := of.Flavor.Filters(ctx, s.conn.read, s.cfg.Account.User)
	if err != nil {
		s.log.Debug("filters not known", "err", err)
		return
	}
	var found []Problem
	for option, schemas := range map[string]string{"binlog-do-db": f.BinlogDoDB, "binlog-ignore-db": f.BinlogIgnoreDB} {
		if schemas != "" && (option == "binlog-do-db" || namesData(schemas)) {
			found = append(found, Problem{coded.CodeBinlogFilter, fmt.Sprintf("%s=%s keeps changes out of the binary log: their commits wait for nobody, and the rows are on this host only. "+
				"Take it out of its configuration, restart mysqld, and copy the others again from this one (ha rebuild --node NODE --from THIS)", option, schemas)})
		}
	}
	if len(f.Applier) > 0 {
		found = append(found, Problem{coded.CodeFilter, strings.Join(f.Applier, ", ") + " leaves out data when this server is a replica: take it out of its configuration, and restart mysqld"})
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
