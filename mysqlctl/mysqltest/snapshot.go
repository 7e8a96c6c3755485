package mysqltest

import "context"

// Snapshot copies the data of a running server into dir, which must not exist. MariaDB has no CLONE, so it
// is frozen while its files are copied.
func (n *Node) Snapshot(ctx context.Context, dir string) {
	n.t.Helper()
	if !IsMariaDB(n.Version()) {
		must(n.t, n.CloneLocal(ctx, dir, nil))
		return
	}
	n.Freeze()
	defer n.Thaw()
	must(n.t, copyDir(n.Config.DataDir, dir))
}
