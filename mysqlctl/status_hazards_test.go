package mysqlctl_test

import (
	"database/sql"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

//ha:run mariadb=ci mariadb-11.8=release
func TestSilentHazards(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no sequences, and upgrades its system tables itself")
	}
	n := mysqltest.Start(t, 1)[0]
	expect := func(code, want string) {
		t.Helper()
		found, err := n.Monitor.HazardsWithCode(mysqltest.Ctx(t, 4*enough), code)
		got := ""
		for _, p := range found {
			got, _, _ = strings.Cut(p.Text, ":")
		}
		if got != want || err != nil {
			t.Errorf("%s: %q, %v; want %q", code, got, err, want)
		}
	}

	n.Exec("SET GLOBAL super_read_only = OFF", "CREATE DATABASE d", "CREATE SEQUENCE d.s",
		"CREATE TABLE d.a (id INT PRIMARY KEY DEFAULT NEXTVAL(d.s))", "CREATE TABLE d.ab (id INT PRIMARY KEY, v CHAR(20) DEFAULT 'nextval(s)')",
		"CREATE TRIGGER d.safe BEFORE INSERT ON d.ab FOR EACH ROW SET NEW.id = NEXTVAL(d.s) + (SELECT COUNT(*) FROM a)",
		"CREATE FUNCTION d.other() RETURNS INT DETERMINISTIC BEGIN INSERT INTO ab () VALUES (); RETURN 1; END")
	expect(coded.CodeUnloggedSequence, "")
	for _, c := range []struct{ object, definition string }{
		{"TRIGGER d.x", " BEFORE UPDATE ON d.a FOR EACH ROW SET NEW.id = NEW.id"},
		{"TRIGGER d.x", " AFTER UPDATE ON d.ab FOR EACH ROW insert ignore into `a`() VALUES ()"},
		{"TABLE app.x", " (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES d.a (id))"},
		{"FUNCTION app.x", "() RETURNS INT DETERMINISTIC BEGIN INSERT d.a () VALUES (); RETURN 1; END"},
	} {
		n.Exec("CREATE " + c.object + c.definition)
		expect(coded.CodeUnloggedSequence, "d.a")
		n.Exec("DROP " + c.object)
	}
	n.Exec("CREATE TABLE d.`a-b` (id INT PRIMARY KEY DEFAULT NEXTVAL(d.s), up INT, FOREIGN KEY (up) REFERENCES `a-b` (id))")
	expect(coded.CodeUnloggedSequence, "d.a-b")

	expect(coded.CodeNotUpgraded, "")
	old, current := filepath.Join(n.Config.DataDir, "mysql_upgrade_info"), filepath.Join(n.Config.DataDir, "mariadb_upgrade_info")
	write := func(name, version string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(version), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, _ = os.Remove(old), os.Remove(current) // the server has one of them
	expect(coded.CodeNotUpgraded, "")
	write(old, "10.6.21-MariaDB")
	expect(coded.CodeNotUpgraded, "data of MariaDB 10.6 (mysql_upgrade_info)")
	write(current, n.Value("SELECT @@version"))
	expect(coded.CodeNotUpgraded, "")
}

func TestLocalLoginIsAHazard(t *testing.T) {
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	n.Exec("CREATE USER local@localhost IDENTIFIED BY 'x', anywhere@'%' IDENTIFIED BY 'x'")
	for _, user := range []string{"local", "anywhere"} {
		db, err := sql.Open(mysqltest.Driver, user+":x@unix("+n.Config.Socket+")/information_schema")
		must(t, err)
		defer db.Close()
		must(t, db.PingContext(t.Context()))
	}
	found, err := n.Monitor.Hazards(t.Context())
	if err != nil || !slices.ContainsFunc(found, func(p mysqlctl.Problem) bool {
		return p.Code == coded.CodeLocalLogin && strings.HasPrefix(p.Text, "local: ")
	}) {
		t.Errorf("got %v, %v", found, err)
	}
}
