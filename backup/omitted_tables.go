package backup

import (
	"context"
	"fmt"
	"strings"

	"ha/internal/coded"
	"ha/mysqlctl"
)

// maxNames is the maximum number of names that an error message lists. The manifest lists all of them.
const maxNames = 5

// omittedTables returns the non-empty tables whose rows CLONE does not copy. Unless allowed is true,
// any such table is an error. MEMORY tables are ignored, because every restart empties them anyway.
func (d *Donor) omittedTables(ctx context.Context, files *mysqlctl.Files, allowed bool) ([]string, error) {
	tables, err := files.Uncloned(ctx)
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
	if more := len(tables) - maxNames; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(tables[:maxNames], ", "), more)
	}
	return strings.Join(tables, ", ")
}
