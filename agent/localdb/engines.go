// This file reports a replica that cannot read tables, because it lacks a storage engine of its primary.

package localdb

import (
	"context"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/raftfsm"
)

const (
	// enginesKey has a server's engines among its compared variables.
	enginesKey = "storage engines"
	// tablesEvery is how often a replica that lacks an engine looks for its tables, which opens all of them.
	tablesEvery = 10 * time.Minute
)

// unreadableTables is the last result of that search.
type unreadableTables struct {
	missing string // the engines
	at      time.Time
	tables  []string
}

// missingEngines returns those of the primary's engines that the replica lacks. Older agents name none.
func missingEngines(primary, own map[string]string) string {
	have := strings.Fields(own[enginesKey])
	missing := slices.DeleteFunc(strings.Fields(primary[enginesKey]), func(engine string) bool { return slices.Contains(have, engine) })
	return strings.Join(missing, ", ")
}

func (svc *diagnosis) engineProblems(ctx context.Context, missing string) ([]raftfsm.Problem, error) {
	if missing == "" {
		return nil, nil
	}
	if last := svc.unreadable; last.missing != missing || time.Since(last.at) > tablesEvery {
		tables, err := svc.Node().Admin.Monitor.TablesWithoutEngine(ctx)
		if err != nil {
			return nil, err
		}
		svc.unreadable = unreadableTables{missing, time.Now(), tables}
	}
	p := raftfsm.Problem{Code: coded.CodeSettingsDiffer, Text: "it lacks the primary's storage engine " + missing,
		Next: "give its my.cnf the primary's option for that plugin, such as plugin_load_add, and run `ha mysqld restart --pending`"}
	if tables := svc.unreadable.tables; len(tables) > 0 {
		p.Code, p.Text = coded.CodeClusterOptions, p.Text+", so it cannot read "+strings.Join(tables, ", ")
	}
	return []raftfsm.Problem{p}, nil
}
