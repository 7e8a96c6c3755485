package backup

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/backup/search"
	"ha/mysqlctl/mysqltest"
)

// Logs written with binlog_encryption are searched through the server. A search of their files says so.
func TestSearchEncryptedLogs(t *testing.T) {
	ctx, quiet := mysqltest.Ctx(t, 5*time.Minute), func(search.Progress) {}
	n := mysqltest.Wrap(t, mysqltest.WithKeyring(t, filepath.Join(t.TempDir(), "keys")))
	must(t, n.Initialize(ctx))
	must(t, n.Start(ctx))
	must(t, n.Primary.OpenWrites(ctx))
	n.Exec("CREATE DATABASE shop", "CREATE TABLE shop.cards (id INT PRIMARY KEY)", "FLUSH BINARY LOGS", "INSERT INTO shop.cards VALUES (7), (8)")
	f, err := search.Query{Tables: []string{"shop.cards"}, Limit: 10}.Filter()
	must(t, err)
	if r, err := search.Live(ctx, n.Binlogs, f, quiet); err != nil || len(r.Transactions) != 2 || r.Transactions[1].Changes[0].Rows != 2 {
		t.Errorf("live: %+v, %v", r, err)
	}
	files, err := archive.All(n.Config.DataDir, "")
	must(t, err)
	if r, err := search.Archives(ctx, []search.Source{{Logs: files[0]}}, f, quiet); err != nil || len(r.Damaged) == 0 || !strings.Contains(r.Damaged[0], "--live") {
		t.Errorf("files: %+v, %v", r, err)
	}
}
