package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/backup/search"
	"ha/internal/coded"
	"ha/internal/crypt"
)

// A DELETE is found at once and only once: in the live logs, in the archive, and while the archive is behind.
func TestBinlogSearch(t *testing.T) {
	e := newE2E(t, "127.0.237.0")
	primary, dir := e.healthy().Primary, t.TempDir()
	e.exec(primary, "CREATE TABLE app.orders (id INT PRIMARY KEY)", "INSERT INTO app.orders VALUES (1), (2), (3)")
	ask := func(node string, args ...string) (int, string) {
		return e.local(append([]string{"binlog", "search", "--config", filepath.Join(e.NodeDir(node), "ha.toml"), "--table", "app.orders"}, args...)...)
	}
	deletes := func(want int, node string, args ...string) search.Result {
		t.Helper()
		var r search.Result
		code, out := ask(node, append(args, "--kind", "delete", "--since", "10m", "-o", "json")...)
		_, doc, _ := strings.Cut(out, "{") // progress may precede the result
		if err := json.Unmarshal([]byte("{"+doc), &r); err != nil || code != 0 || len(r.Transactions) != want {
			t.Fatalf("%v: want %d transactions, got exit code %d, %v:\n%s", args, want, code, err, out)
		}
		return r
	}
	if code, out := ask("n2", "--kind", "delete"); code != 0 || !strings.Contains(out, "no transaction matches") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	e.archives("n3", dir)
	primary = e.healthy().Primary
	e.exec(primary, "DELETE FROM app.orders WHERE id < 3")
	deleted := time.Now()
	first := deletes(1, "n2").Transactions[0]
	if deletes(1, "n3").Transactions[0].GTID != first.GTID || first.Changes[0].Rows != 2 {
		t.Errorf("found %+v", first)
	}
	code, out := ask("n3")
	if t.Log("\n" + out); code != 0 || !strings.Contains(out, "ha undo --until "+first.GTID) {
		t.Errorf("exit code %d, or no command that undoes the DELETE", code)
	}

	// A copy of the archive simulates an archive that is behind.
	e.archived("n3", deleted)
	behind := filepath.Join(t.TempDir(), "behind")
	if err := os.CopyFS(behind, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(e.NodeDir("n2"), "ha.toml") // the agent of n2 has read it already, and so does not write to the copy
	text, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, fmt.Appendf(text, "\n[archive]\ndir = %q\n", behind), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	e.exec(primary, "DELETE FROM app.orders")
	deletes(2, "n2")
	deletes(1, "n2", "--binlogs", behind)
	deletes(2, "n3", "--live")
	if code, out := ask("n3", "--node", "unknown"); code != coded.ExitUsage {
		t.Errorf("exit code %d:\n%s", code, out)
	}

	// n1 archives with encryption, and does not have the private key.
	private, public, err := crypt.NewIdentity()
	key, encrypted := filepath.Join(t.TempDir(), "key"), t.TempDir()
	if err := errors.Join(err, os.WriteFile(key, []byte(private+"\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	e.configured("n1", fmt.Sprintf("[archive]\ndir = %q\ninterval = \"1s\"\n\n[backup]\nrecipients = [%q]", encrypted, public))
	e.healthy()
	e.eventually(30*time.Second, "the encrypted archive", func() (bool, string) {
		code, out := ask("n1", "--binlogs", encrypted, "--identity", key, "--kind", "delete")
		return code == 0 && strings.Count(out, " delete ") == 2, out
	})
	deletes(2, "n1", "--identity", key)
	if code, out := ask("n1"); code == 0 || !strings.Contains(out, coded.CodeBackupKey) {
		t.Errorf("exit code %d:\n%s", code, out)
	} else {
		t.Log(out)
	}

	e.killAll()
	if r := deletes(1, "n2"); len(r.Warnings) == 0 || r.To.Before(first.Time) {
		t.Errorf("the result does not say how far the search went: %+v", r)
	}
	if code, out := ask("n3", "--live"); code != coded.ExitUnreachable {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	if err := os.WriteFile(filepath.Join(dir, "binlog.000001"), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, out := ask("n3", "--binlogs", dir); code != coded.ExitFailed || !strings.Contains(out, "binlog.000001") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}
