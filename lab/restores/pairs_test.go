package restores

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/lab/stage"
)

// A cluster with cluster-wide options and a new secret is lost. Its replacement has the tables that those options
// shaped, and can undo a mistake of the lost cluster. A restore from a backup without those options warns of them.
//
//ha:run mysql=release suite=disasters,pairs -all
//ha:run mariadb=release -all
func TestPairReplacement(t *testing.T) {
	long(t)
	s := newSite(t, "127.0.189")
	c := s.bootstrap(mainPlace, s.binary)
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer hook.Close()
	c.startBackups("keep=1d")
	early := c.moment()
	c.first().ha("config", "set", "notify.webhook="+hook.URL, "mysql.options.innodb_default_row_format=compact",
		"mysql.options.log_bin_trust_function_creators=ON", "mysql.options.innodb_strict_mode=OFF", "mysql.options.innodb_ft_min_token_size=2")
	c.kill(c.first().name, sandbox.KillHost) // some of them need a restart
	restarted := time.Now()
	c.start(c.first().name)
	c.awaitBackup(c.first(), restarted)
	c.await("a restore from the first backup warns of the options", func() (bool, string) {
		said := s.spare.says("restore", "--rescue", "--dry-run", "--until", stamp(early))
		return strings.Contains(said, "innodb_ft_min_token_size has changed"), said
	})
	c.exec("CREATE TABLE app.notes (id INT PRIMARY KEY, note TEXT, FULLTEXT (note))", "INSERT INTO app.notes VALUES (1, 'ok')",
		"CREATE FUNCTION app.one() RETURNS INT RETURN 1", "CREATE TABLE app.lax (id INT PRIMARY KEY) ROW_FORMAT=DYNAMIC KEY_BLOCK_SIZE=8",
		"CREATE TABLE app.prices (id INT PRIMARY KEY, price INT)", "INSERT INTO app.prices VALUES (1, 10), (2, 20)", "UPDATE app.prices SET price = 0")
	c.first().ha("secret", "rotate")
	secret, err := os.ReadFile(c.secretFile())
	s.must(err)
	s.secret = string(secret)
	last := c.moment()
	c.loseAll()

	c = s.restore(mainPlace, c.rows, last, "--replace")
	h := c.first()
	h.prints("Compact\tcompact\t1", "SELECT ROW_FORMAT, @@innodb_default_row_format, app.one() FROM information_schema.TABLES WHERE TABLE_NAME = 'prices'")
	h.prints("1\t2", "SELECT COUNT(*), @@innodb_ft_min_token_size FROM app.notes WHERE MATCH (note) AGAINST ('ok')")
	h.ha("config", "notify-test")

	c.exec("INSERT INTO app.prices VALUES (3, 30)")
	found := h.ha("binlog", "search", "--table", "app.prices", "--kind", "update")
	_, row, _ := strings.Cut(found, "\n")
	file := filepath.Join(s.newDir(), "undo.sql")
	h.ha("undo", strings.Fields(row)[2], "--sql", file)
	script, err := os.ReadFile(file)
	s.must(err)
	h.prints("60", string(script)+"SELECT SUM(price) FROM app.prices")
	last = c.moment()
	s.spare.restores(c.rows, last)
	c.reportsBackups()
}

// prints checks the output of an SQL script.
func (h host) prints(want, script string) {
	h.Helper()
	client := stage.Command(h.ctx(), h.binary, "connect", "--config", h.config(), "--", "--no-defaults", "-uroot", "-N")
	client.Stdin = strings.NewReader(script)
	if got, err := stage.Output(client); err != nil || strings.TrimSpace(got) != want {
		h.Errorf("%s: %q, %v; want %q", script, got, err, want)
	}
}

// says returns all that a successful command prints, also its warnings.
func (h host) says(args ...string) string {
	h.Helper()
	out, err := stage.Command(h.ctx(), h.binary, append(args, "--config", h.config())...).CombinedOutput()
	if err != nil {
		h.Fatalf("%v: %v\n%s", args, err, out)
	}
	return string(out)
}
