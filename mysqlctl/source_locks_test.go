package mysqlctl_test

import (
	"testing"

	"ha/mysqlctl/mysqltest"
)

func TestKillReadLocks(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, enough)
	p.Exec("CREATE TABLE app.held (i INT PRIMARY KEY)")
	type holder struct {
		statements []string
		ended      int
	}
	holders := []holder{
		{[]string{"FLUSH TABLES WITH READ LOCK"}, 1},
		{[]string{"LOCK TABLES app.held READ"}, 1},
		{[]string{"START TRANSACTION WITH CONSISTENT SNAPSHOT", "SELECT * FROM app.held"}, 0},
	}
	if mysqltest.OnMariaDB(t) {
		holders = append(holders, holder{[]string{"BACKUP STAGE START", "BACKUP STAGE BLOCK_COMMIT"}, 1})
	}
	for _, c := range holders {
		dump, err := p.Root.Conn(ctx)
		must(t, err)
		for _, s := range c.statements {
			_, err := dump.ExecContext(ctx, s)
			must(t, err)
		}
		if ids, err := p.KillReadLocks(ctx); len(ids) != c.ended || err != nil {
			t.Errorf("%s: ended %v, %v", c.statements[0], ids, err)
		}
		_, err = p.App.ExecContext(ctx, "REPLACE INTO app.held VALUES (1)")
		must(t, err)
		_, _ = dump.ExecContext(ctx, "ROLLBACK") // takes an ended session out of the pool
		_ = dump.Close()
	}
}
