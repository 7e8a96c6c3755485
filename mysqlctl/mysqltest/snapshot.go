package mysqltest

import (
	"context"

	"ha/mysqlctl"
)

// Snapshot copies the data of an idle server into dir, which must not exist. MariaDB has no CLONE, so it
// is frozen while its files are copied.
func (n *Node) Snapshot(ctx context.Context, dir string) {
	n.t.Helper()
	if !IsMariaDB(n.Version()) {
		must(n.t, n.Cloner.CloneLocal(ctx, dir, nil))
		return
	}
	executed := n.MustStatus().Executed
	n.Exec("FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS")
	n.Freeze()
	defer n.Thaw()
	must(n.t, copyDir(n.Config.DataDir, dir))
	must(n.t, mysqlctl.SetCopiedGTIDs(dir, executed))
}
