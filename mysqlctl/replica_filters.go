package mysqlctl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/conn"
)

// filterTimeout is the timeout for reading the server's binary log and replication filters.
const filterTimeout = 2 * time.Second

// filters caches the binary log and replication filters of a mysqld. They are not system variables,
// and do not change while it runs.
type filters struct {
	mu    sync.Mutex
	of    *conn.Pool // the connection pool of the mysqld that the cached problems belong to
	asked time.Time
	found []Problem
}

// filterProblems returns the cached problems with binary log and replication filters. The query that fills
// the cache can block behind waiting commits, so it runs in the background and only when no commit waits.
func (s *Monitor) filterProblems(st *Status) []Problem {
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
	if st.Waiting == 0 && time.Since(f.asked) > replenishInterval {
		f.asked = time.Now()
		go s.readFilters(p)
	}
	return nil
}

func (s *Monitor) readFilters(of *conn.Pool) {
	ctx, cancel := context.WithTimeout(context.Background(), filterTimeout)
	defer cancel()
	f, err := of.Flavor.Filters(ctx, s.conn.read, s.cfg.Account.User)
	if err != nil {
		s.log.Debug("cannot read replication filters", "err", err)
		return
	}
	var found []Problem
	for option, schemas := range map[string]string{"binlog-do-db": f.BinlogDoDB, "binlog-ignore-db": f.BinlogIgnoreDB} {
		if schemas != "" && (option == "binlog-do-db" || namesData(schemas)) {
			found = append(found,
				Problem{coded.CodeBinlogFilter,
					fmt.Sprintf("%s=%s keeps changes out of the binary log: "+
						"their commits are not acknowledged by a replica, and the rows are on this host only. "+
						"Remove the option from the configuration, restart mysqld, "+
						"and rebuild the other members from this one (ha rebuild --node NODE --from THIS)",
						option, schemas)})
		}
	}
	if len(f.Applier) > 0 {
		found = append(found,
			Problem{coded.CodeFilter,
				strings.Join(f.Applier, ", ") +
					" makes this server skip changes when it is a replica: remove the filter from the configuration and restart mysqld"})
	}
	slices.SortFunc(found, func(a, b Problem) int { return strings.Compare(a.Text, b.Text) })
	s.filters.mu.Lock()
	defer s.filters.mu.Unlock()
	s.filters.of, s.filters.found = of, found
}

// namesData reports whether a comma-separated list has a schema other than information_schema and
// performance_schema. Filtering out those two is common and harmless.
func namesData(schemas string) bool {
	return slices.ContainsFunc(strings.Split(schemas, ","), func(name string) bool {
		return name != "information_schema" && name != "performance_schema"
	})
}
