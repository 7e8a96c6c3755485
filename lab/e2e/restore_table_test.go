package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

// A DELETE and a DROP TABLE are undone from a replica's host while clients write. A restore that is killed,
// and one that loses its primary, leave no table under the final name.
//
//ha:run mysql=long suite=copies-all
//ha:run mariadb=long
func TestRestoreTable(t *testing.T) {
	e := newE2E(t, "127.0.213.0")
	e.healthy()
	kept, logs, dir := t.TempDir(), t.TempDir(), t.TempDir()
	e.configured("n3", fmt.Sprintf("[archive]\ndir = %q\n\n[backup]\nschedule = \"@daily\"\nverify = \"never\"\nto = %q", logs, kept))
	primary := e.healthy().Primary
	e.eventually(3*time.Minute, "a backup", func() (bool, string) { return len(e.whole(kept)) > 0, "none" })
	e.exec(primary, "CREATE TABLE app.orders (id INT PRIMARY KEY, note TEXT)", "CREATE TABLE app.items (id INT PRIMARY KEY)", "INSERT INTO app.items VALUES (1)",
		"INSERT INTO app.orders WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900) SELECT i, REPEAT('x', 16000) FROM n")
	until := mysqltest.Moment(t).UTC().Format(time.RFC3339Nano)
	e.exec(primary, "DELETE FROM app.orders WHERE id > 100", "DROP TABLE app.items")
	e.archived("n3", time.Now())
	args := func(more ...string) []string {
		return append([]string{"restore", "--config", filepath.Join(e.NodeDir("n3"), "ha.toml"), "--until", until}, more...)
	}
	tables := func(node, like string) int64 {
		return e.number(node, "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_NAME LIKE '"+like+"'")
	}
	const staged = `%\\_ha\\_restore%`
	if code, out := e.local(args("--table", "app.items", "--as", "orders")...); code != coded.ExitRefused || !strings.Contains(out, coded.CodeTableExists) {
		t.Errorf("a name that is taken: exit %d\n%s", code, out)
	}

	code, out := e.local(args("--table", "app.items", "--as", "planned", "--dry-run")...)
	if code != 0 || !strings.Contains(out, "would create app.planned") || !strings.Contains(out, "space:") || tables(primary, "planned") != 0 {
		t.Errorf("--dry-run: exit %d\n%s", code, out)
	}
	login := filepath.Join(dir, "my.cnf")
	if err := os.WriteFile(login, fmt.Appendf(nil, "[client]\nuser=%s\npassword=%s\n", sandbox.AppUser, sandbox.AppPassword), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out = e.local(args("--table", "app.items", "--as", "own", "--login", login, "-o", "json")...)
	if code != 0 || !strings.Contains(out, `"sql": "SET NAMES`) || tables(primary, "own") != 1 {
		t.Errorf("--login: exit %d\n%s", code, out)
	}

	output := func() string {
		text, _ := os.ReadFile(filepath.Join(dir, "output"))
		return string(text)
	}
	// slow starts a restore whose load takes seconds, and suspends it once the load has begun.
	slow := func() *exec.Cmd {
		out, err := os.Create(filepath.Join(dir, "output"))
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		cmd := exec.CommandContext(t.Context(), e.Binary, args("--table", "app.orders", "--as", "slow", "--throttle", "5MB")...)
		cmd.Stdout, cmd.Stderr = out, out
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		e.eventually(time.Minute, "the load", func() (bool, string) { return strings.Contains(output(), "loading app.orders"), output() })
		_ = cmd.Process.Signal(syscall.SIGSTOP)
		if tables(primary, staged) != 1 {
			t.Fatalf("no table is being loaded\n%s", output())
		}
		return cmd
	}
	cmd := slow()
	e.ha("switchover")
	_ = cmd.Process.Signal(syscall.SIGCONT)
	if err := cmd.Wait(); err == nil || !strings.Contains(output(), "the primary changed") {
		t.Errorf("a switchover during the load: %v\n%s", err, output())
	}
	primary = e.healthy().Primary
	if n := tables(primary, staged) + tables(primary, "slow"); n != 0 {
		t.Errorf("%d tables are left after the switchover\n%s", n, output())
	}
	cmd = slow()
	_ = cmd.Process.Kill()
	_ = cmd.Wait()

	file := filepath.Join(dir, "undo.sql")
	code, out = e.local(args("--table", "app.orders", "--table", "app.items", "--sql", file)...)
	if code != 0 || !strings.Contains(out, "missing from the live table: 800 rows") {
		t.Fatalf("exit %d\n%s", code, out)
	}
	t.Log(out)
	script, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	cmd = exec.CommandContext(t.Context(), e.Binary, "connect", "--config", filepath.Join(e.NodeDir(primary), "ha.toml"), "--", "--no-defaults", "-uroot")
	cmd.Stdin = strings.NewReader(string(script))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s\n%s", err, out, script)
	}
	for _, n := range e.healthy().Nodes {
		if n.MySQL == "" {
			continue
		}
		e.eventually(30*time.Second, "the rows on "+n.Name, func() (bool, string) {
			return tables(n.Name, "items") == 1 && e.number(n.Name, "SELECT COUNT(*) FROM app.orders, app.items") == 900, "some are missing"
		})
		if left := tables(n.Name, staged) + tables(n.Name, "slow"); left != 0 {
			t.Errorf("%d unfinished tables are left on %s", left, n.Name)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(e.NodeDir("n3"), "*.rescue*")); len(left) > 0 {
		t.Errorf("left of the temporary server: %v", left)
	}
}
