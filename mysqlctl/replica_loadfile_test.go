package mysqlctl_test

import (
	"os"
	"path/filepath"
	"testing"

	"ha/mysqlctl/mysqltest"
)

// An applier that was killed while it started can be started again.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestStaleLoadFileIsRemoved(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "its applier removes that file itself")
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, enough*3)
	uuid, err := r.Files.ServerUUIDOnDisk()
	must(t, err)
	left := filepath.Join(os.TempDir(), "SQL_LOAD-"+uuid)
	defer os.Remove(left)

	must(t, r.Kill(ctx))
	must(t, os.WriteFile(left, nil, 0o640))
	must(t, r.Start(ctx))
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	must(t, p.Insert(ctx, "after a kill"))
	mysqltest.CaughtUp(t, p, r)

	r.Exec("STOP REPLICA SQL_THREAD")
	must(t, os.WriteFile(left, nil, 0o640))
	r.Exec("START REPLICA SQL_THREAD")
	r.AwaitApplierError()
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	must(t, p.Insert(ctx, "after an applier that failed"))
	mysqltest.CaughtUp(t, p, r)
}
