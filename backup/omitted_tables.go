package backup

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/xtra"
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
	return nil, coded.Refused(coded.CodeNotCloned,
		"a backup of %s would omit the rows of these tables, because CLONE copies only InnoDB: %s", d.Node, NamesOf(tables)).
		WithHint("convert them to InnoDB (ALTER TABLE … ENGINE=InnoDB), or dump them separately and use --without-rows")
}

// listsOmitted matches the versions of ha whose manifests list the tables without rows. Release 0.1.0 did not, and
// its version is that of a commit.
var listsOmitted = regexp.MustCompile(`^v?(0\.([2-9]|\d\d)|[1-9]\d*\.)`)

// firstReleaseFormat is the newest manifest format of release 0.1.0.
const firstReleaseFormat = 2

// findOmitted lists the tables without rows for a manifest that may not do so itself. It asks the restored server.
func findOmitted(ctx context.Context, m *xtra.Manifest, restored *mysqlctl.Cloner) (err error) {
	if len(m.Without) == 0 && m.ClusterRecord == nil && m.Format <= firstReleaseFormat && !listsOmitted.MatchString(m.HA) {
		m.Without, err = restored.NeverCloned(ctx)
	}
	return err
}

// NamesOf joins names for a message, and shortens a long list.
func NamesOf(tables []string) string {
	if more := len(tables) - maxNames; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(tables[:maxNames], ", "), more)
	}
	return strings.Join(tables, ", ")
}
