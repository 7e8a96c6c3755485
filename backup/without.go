package backup

import (
	"context"
	"fmt"
	"strings"

	"ha/coded"
	"ha/mysqlctl"
)

// tablesNamed is how many tables an error names; the manifest has all.
const tablesNamed = 5

// leavesOut names the tables with rows that CLONE copies without them. Who has not said that
// this is all right is refused. Those of MEMORY tables do not count: a server that is started
// has none.
func (d *Donor) leavesOut(ctx context.Context, live *mysqlctl.Server, allowed bool) ([]string, error) {
	tables, err := live.Uncloned(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for tables that CLONE does not copy: %w", err)
	}
	if allowed || len(tables) == 0 {
		return tables, nil
	}
	return nil, coded.Refused(coded.CodeNotCloned, "a backup of %s would have these tables without their rows, as CLONE copies InnoDB only: %s", d.Node, NamesOf(tables)).
		WithHint("turn them into InnoDB (ALTER TABLE … ENGINE=InnoDB), or dump them apart and take it --without-rows")
}

// NamesOf names tables in one line, and counts them where there are many.
func NamesOf(tables []string) string {
	if more := len(tables) - tablesNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(tables[:tablesNamed], ", "), more)
	}
	return strings.Join(tables, ", ")
}
