package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// After a wrong UPDATE and a wrong DELETE, each followed by correct writes, ha undo and its SQL make the tables equal to
// a model that has had only the correct writes. Neither mistake is logged with its old values.
func TestUndo(t *testing.T) {
	e := newE2E(t, "127.0.207.0")
	e.load.Stop() // each ha undo would have to replay its writes
	e.healthy()
	kept := t.TempDir()
	e.configured("n3", fmt.Sprintf("[archive]\ndir = %q\ninterval = \"1s\"\n\n[backup]\nschedule = \"@daily\"\nverify = \"never\"\nto = %q", t.TempDir(), kept))
	primary := e.healthy().Primary
	e.eventually(3*time.Minute, "a backup", func() (bool, string) { return len(e.whole(kept)) > 0, "none" })
	run := func(script string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), e.Binary, "connect", "--config", filepath.Join(e.NodeDir(primary), "ha.toml"), "--", "--no-defaults", "-uroot", "-N")
		var stderr strings.Builder
		cmd.Stdin, cmd.Stderr = strings.NewReader(script), &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v: %s\n%s", err, &stderr, script)
		}
		return string(out)
	}
	correct := func(writes string) { run("USE shop; " + writes + "; USE model; " + writes) }
	ha := func(args ...string) string {
		t.Helper()
		code, out := e.local(append(args, "--config", filepath.Join(e.NodeDir("n3"), "ha.toml"))...)
		if t.Log(out); code != 0 {
			t.Fatalf("%v: exit %d", args, code)
		}
		return out
	}
	mistake := func(script string) (gtid string) {
		run("USE shop; " + script)
		_, suggested, _ := strings.Cut(ha("binlog", "search", "--table", "shop.*", "--limit", "1"), " --until ")
		return strings.Fields(suggested)[0]
	}
	undo := func(args ...string) string {
		file := filepath.Join(t.TempDir(), "undo.sql")
		if out := ha(append([]string{"undo", "--sql", file}, args...)...); !strings.Contains(out, "passed its test") {
			t.Error("the SQL was not tested")
		}
		script, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(script)
	}
	repairs := func(script string, skipped int) {
		t.Helper()
		if out := run(script); strings.Count(out, "\n") != skipped {
			t.Errorf("%d rows should be listed:\n%s", skipped, out)
		}
		const all = "SELECT * FROM orders ORDER BY id; SELECT * FROM items ORDER BY id"
		if run("USE shop; "+all) != run("USE model; "+all) {
			t.Fatalf("the tables differ from the model after:\n%s", script)
		}
	}
	run("CREATE DATABASE shop; CREATE DATABASE model")
	correct(`CREATE TABLE orders (id INT PRIMARY KEY, price INT, note TEXT);
CREATE TABLE items (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES orders (id) ON DELETE CASCADE);
INSERT INTO orders WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 49) SELECT a.i * 50 + b.i, NULLIF(b.i, 7), 'new' FROM n a, n b;
INSERT INTO items SELECT id FROM orders WHERE id % 10 = 0`)

	gtid := mistake("SET binlog_row_image = MINIMAL" + mysqltest.ByFlavor(t, ", binlog_transaction_compression = ON", "") + "; UPDATE orders SET price = -1")
	correct("UPDATE orders SET note = 'paid' WHERE id < 500; UPDATE orders SET price = 99 WHERE id = 1; DELETE FROM orders WHERE id = 10; INSERT INTO orders VALUES (9000, -1, 'refund')")
	script := undo("--table", "shop.orders", "--until", gtid)
	correct("UPDATE orders SET price = 98 WHERE id = 2000")
	repairs(script, 3)
	correct("UPDATE orders SET price = -1 WHERE id = 3")
	repairs(script, 3)

	gtid = mistake("SET binlog_format = STATEMENT; DELETE FROM orders WHERE id > 100")
	correct("DELETE FROM orders WHERE id = 20; UPDATE orders SET note = 'sent' WHERE id < 50; REPLACE INTO orders VALUES (101, 5, 'again')")
	script = undo(gtid)
	repairs(script, 1)
	correct("DELETE FROM orders WHERE id = 200")
	repairs(script, 1)

	repairs(undo(mistake("DROP TABLE items")), 0)

	gtid = mistake("UPDATE orders SET price = -2 WHERE id = 1")
	correct("UPDATE orders SET price = 97 WHERE id = 1")
	file := filepath.Join(t.TempDir(), "useless.sql")
	code, out := e.local("undo", gtid, "--sql", file, "--config", filepath.Join(e.NodeDir("n3"), "ha.toml"))
	if _, err := os.Stat(file); code != 3 || err == nil || !strings.Contains(out, "no row can be reversed") {
		t.Errorf("exit %d, file: %v\n%s", code, err, out)
	}
	e.healthy()
}
