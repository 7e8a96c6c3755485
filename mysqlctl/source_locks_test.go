package mysqlctl_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"ha/internal/wait"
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

// Clients are already working when a promotion looks for read locks.
func TestKillReadLocksSparesOrdinaryWork(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	p.Exec("INSERT INTO app.t (v) VALUES ('x')")
	ctx, stop := context.WithCancel(mysqltest.Ctx(t, 2*time.Minute))
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for range 8 {
		c := p.Session(mysqltest.AppUser, mysqltest.AppPassword)
		clients.Go(func() {
			for wait.Sleep(ctx, 2*time.Millisecond) {
				c.ExecContext(ctx, "SELECT SLEEP(0.002) FROM app.t")
			}
		})
	}
	for range 200 {
		if ids, err := p.KillReadLocks(ctx); len(ids) > 0 || err != nil {
			t.Fatalf("killed %v, %v", ids, err)
		}
	}
}
