package engine

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// A table with DATA DIRECTORY prevents rebuilds and backups until it is recreated as the error advises.
func TestMariaDBRefusesTablesOutsideTheDataDirectory(t *testing.T) {
	needsMariaDB(t)
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	outside := t.TempDir()
	src := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	src.Exec("CREATE TABLE app.away (id INT PRIMARY KEY) DATA DIRECTORY = '" + outside + "'")
	d, e := donorOf(t, src), MariaDBBackup.InstalledWith(src.Config.Mysqld)
	backUp := func() error { return d.Copy(ctx, e, filepath.Join(t.TempDir(), "copy"), func(int64, bool) {}) }
	addr, client := serve(t, d)
	_, rebuild := e.Fetch(ctx, client, addr, filepath.Join(t.TempDir(), "copy"), 0, quiet)
	for _, err := range []error{rebuild, backUp()} {
		if err == nil || !strings.Contains(err.Error(), "cannot be copied: app/away") {
			t.Errorf("the copy ends with %v", err)
		}
	}
	src.Exec("CREATE TABLE app.here LIKE app.away", "INSERT INTO app.here SELECT * FROM app.away", "DROP TABLE app.away", "RENAME TABLE app.here TO app.away")
	must(t, backUp())
}
