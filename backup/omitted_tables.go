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

// omittedTables returns the non-empty tables that CLONE copies without rows, and fails if there are
// any unless allowed. MEMORY tables do not count, because they are empty after any start.
func (d *Donor) omittedTables(ctx context.Context, live *mysqlctl.Server, allowed bool) ([]string, error) {
	tables, err := live.Uncloned(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the tables that CLONE does not copy: %w", err)
	}
	if allowed || len(tables) == 0 {
		return tables, nil
	}
	return nil, coded.Refused(coded.CodeNotCloned, "a backup of %s would omit the rows of these tables, because CLONE copies only InnoDB: %s", d.Node, NamesOf(tables)).
		WithHint("convert them to InnoDB (ALTER TABLE … ENGINE=InnoDB), or dump them separately and use --without-rows")
}

// NamesOf joins names for a message, and shortens a long list.
func NamesOf(tables []string) string {
	if more := len(tables) - tablesNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(tables[:tablesNamed], ", "), more)
	}
	return strings.Join(tables, ", ")
}
