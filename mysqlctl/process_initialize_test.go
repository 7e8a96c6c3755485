package mysqlctl_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/memtable"
	"ha/mysqlctl/mysqltest"
)

// A new server can be initialized so that root logs in only through the socket, instead of with an empty password.
func TestInitializeWithRootBySocket(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs to run as root")
	}
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	c := mysqltest.Config(t, t.TempDir())
	statements, err := mysqlctl.RootBySocket(ctx, c.Mysqld, "root")
	must(t, err)
	c.BootstrapFile = filepath.Join(t.TempDir(), "root.sql")
	must(t, os.WriteFile(c.BootstrapFile, []byte(statements), 0o600))
	n := mysqltest.Wrap(t, c)
	must(t, n.Initialize(ctx))
	must(t, n.Start(ctx))
	if got, want := n.Rows("SELECT plugin FROM mysql.user WHERE user = 'root'"), mysqltest.ByFlavor(t, "auth_socket\n", "unix_socket\n"); got != want {
		t.Errorf("root logs in with %q, want %q", got, want)
	}
}

// Sandboxes initialize their data directories without a socket, and several may do so in one working directory.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestInitializeIgnoresWorkingDirectory(t *testing.T) {
	c := mysqltest.Config(t, t.TempDir())
	c.Socket, c.PidFile = "", ""
	work, before := t.TempDir(), time.Unix(1e9, 0)
	must(t, os.Chtimes(work, before, before))
	t.Chdir(work)
	must(t, mysqlctl.New(c, nil).Initialize(mysqltest.Ctx(t, 3*time.Minute)))
	info, err := os.Stat(work)
	must(t, err)
	if !info.ModTime().Equal(before) {
		t.Error("Initialize created or removed a file in the working directory")
	}
	if left, _ := filepath.Glob(filepath.Join(c.DataDir, ".ha_init*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// mariadb-install-db follows the cause of a failure with general advice, and some causes never reach the error log.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestInitializeReportsFailureOfScript(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL needs no script to initialize a data directory")
	}
	statements := filepath.Join(t.TempDir(), "bad.sql")
	must(t, os.WriteFile(statements, []byte("DROP TABLE no_such_table;\n"), 0o600))
	for cause, edit := range map[string]func(*mysqlctl.Config){
		"no_such_table": func(c *mysqlctl.Config) { c.BootstrapFile = statements },
		"no_such_group": func(c *mysqlctl.Config) { c.Options = append(c.Options, "--user=root", "--group=no_such_group") },
		"white space":   func(c *mysqlctl.Config) { c.DataDir += " old" },
		"no_such_file":  func(c *mysqlctl.Config) { c.DefaultsFile = filepath.Join(t.TempDir(), "no_such_file") },
	} {
		c := mysqltest.Config(t, t.TempDir())
		edit(&c)
		err := mysqlctl.New(c, nil).Initialize(mysqltest.Ctx(t, time.Minute))
		if err == nil || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "https://") {
			t.Errorf("got %v, want an error that names %s, without the advice", err, cause)
		}
	}
}

// mysqld prints this cause before it opens its error log, which then blames the data directory.
func TestInitializeReportsMissingTmpdir(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it is initialized with the data directory as its tmpdir")
	c := mysqltest.Config(t, t.TempDir())
	c.Options = append(c.Options, "--tmpdir=/no/such/tmpdir")
	err := mysqlctl.New(c, nil).Initialize(mysqltest.Ctx(t, time.Minute))
	if err == nil || !strings.Contains(err.Error(), "/no/such/tmpdir") {
		t.Errorf("got %v, want an error that names the tmpdir", err)
	}
}

func TestFindProgramFollowsLink(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "mariadbd")
	for _, name := range []string{"mariadbd", "companion"} {
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o700))
	}
	must(t, os.Symlink(filepath.Join(dir, "mariadbd"), link))
	_, err := mysqlctl.FindProgram(link, "companion")
	must(t, err)
}

// The statements that follow the user's init_file run, however that file ends. They fill the MEMORY tables.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestStatementsFollowUsersInitFile(t *testing.T) {
	theirs := filepath.Join(t.TempDir(), "init.sql")
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--init-file="+theirs) })...)
	reports := func(s *mysqlctl.Server, want string) {
		t.Helper()
		st, err := s.Monitor.Status(mysqltest.Ctx(t, enough))
		must(t, err)
		got := ""
		for _, p := range st.Problems {
			if p.Code == coded.CodeInitFile {
				got = p.Text
			}
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("the status has %q, want %q", got, want)
		}
	}
	reports(n.Server, "could not be read")

	// A failed statement is reported, also by the next agent.
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	must(t, os.WriteFile(theirs, []byte("DELETE FROM app.missing;\nDO 1;\n"), 0o600))
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx))
	reports(n.Server, "a statement")
	next := mysqlctl.New(n.Config, nil)
	_, err := next.Adopt(ctx)
	must(t, err)
	reports(next, "a statement")
	must(t, next.Connections.Close())

	for i, end := range []string{";\n", "", ";\n-- a comment\n", ";\nDELIMITER $$\nDO 1$$\n"} {
		ctx, id := mysqltest.Ctx(t, 2*time.Minute), strconv.Itoa(i+1)
		must(t, os.WriteFile(theirs, []byte("INSERT INTO app.t VALUES ("+id+", 'init')"+end), 0o600))
		must(t, n.Stop(ctx))
		n.Tables.RefillNext(&memtable.Refill{Tables: []memtable.Table{{Schema: "app", Name: "m", Rows: 1,
			Statements: []string{"CREATE TABLE app.m (v INT) ENGINE=MEMORY", "INSERT INTO app.m VALUES (" + id + ")"}}}})
		must(t, n.Start(ctx))
		reports(n.Server, "")
		if rows, why := n.Value("SELECT COUNT(*) FROM app.t WHERE v = 'init'"), n.Tables.UnfilledReason(); rows != id || why != "" {
			t.Errorf("with %q at its end, the file has added %s of %s rows; the MEMORY table: %s", end, rows, id, why)
		}
	}
}
