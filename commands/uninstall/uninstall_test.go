package uninstall

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/mysqlctl/optionfile"
	"ha/raftfsm"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestCheckNode(t *testing.T) {
	for _, c := range []struct {
		change func(*api.Self)
		want   string
	}{
		{func(*api.Self) {}, "<nil>"},
		{func(s *api.Self) { s.Node, s.Report = "a", nil }, "<nil>"},
		{func(s *api.Self) { s.Node, s.Report = "w", nil }, "<nil>"},
		{func(s *api.Self) { s.Node = "x" }, "not a member"},
		{func(s *api.Self) { s.State.External = &raftfsm.ExternalSource{} }, "external source"},
		{func(s *api.Self) { s.State.Phase = raftfsm.PhaseRevoke }, "no settled primary"},
		{func(s *api.Self) { s.Leader = "" }, "no settled primary"},
		{func(s *api.Self) { s.Report = nil }, "does not replicate"},
		{func(s *api.Self) { s.Report.Replica.SQLRunning = false }, "does not replicate"},
		{func(s *api.Self) { s.Report.Replica.SourceUUID = "other" }, "does not replicate"},
	} {
		self := api.Self{Node: "b", Leader: "b", Report: &raftfsm.Report{Replica: &raftfsm.ReplicaReport{IORunning: true, SQLRunning: true}},
			State: raftfsm.State{Primary: "a", Phase: raftfsm.PhaseSettled, Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}, {ID: "w", Witness: true}}}}
		c.change(&self)
		if got := fmt.Sprint(checkNode(&self)); !strings.Contains(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestOptionsAreReadLast(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, myCnf, agents, want string }{
		{"ends with a directory", "[mysqld]\n!includedir d\n# end\n", "my.cnf", "d/" + optionFileName},
		{"options after the directory", "!includedir d\n[mysqld]\nread_only", "d/own.cnf", optionFileName},
		{"a file sorts later", "!includedir late\n", "my.cnf", optionFileName},
		{"no my.cnf", "", "", optionFileName},
		{"the unit reads another file", "[mysqld]\n", "d/own.cnf", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			write(t, "d/own.cnf", "")
			write(t, "late/zz_own.cnf", "")
			if c.myCnf != "" {
				write(t, "my.cnf", c.myCnf)
			}
			var u Uninstall
			u.cfg.MySQL.User = me.Username
			if u.MyCnf, u.File, err = placeOptions([]string{"my.cnf", "missing.cnf"}, c.agents); u.File != c.want {
				t.Fatalf("got %q, %v, want %q", u.File, err, c.want)
			} else if err != nil {
				return
			}
			for _, u.Options = range [][]string{{"--port=1", "--read-only=OFF", "--plugin-load-add=a"}, {"--read_only=ON", "--plugin-load-add=b"}} {
				if err := errors.Join(u.writeOptions(), u.writeOptions()); err != nil {
					t.Fatal(err)
				}
			}
			text, _ := os.ReadFile(u.File)
			const want = "\n[mysqld]\nport=\"1\"\nplugin-load-add=\"a\"\nread_only=\"ON\"\nplugin-load-add=\"b\"\n"
			if files := optionfile.Paths(u.MyCnf); files[len(files)-1] != u.File || !strings.HasSuffix(string(text), want) {
				t.Errorf("mysqld reads %v, with:\n%s", files, text)
			}
		})
	}
}

func TestRemoveFilesKeepsData(t *testing.T) {
	t.Chdir(t.TempDir())
	gone := strings.Fields("ha/upload/1/logs/l ha.toml ha/raft.db ha/log.lost ha/peers.json ha/log/binlog.000001 ha/mysql/ha.cluster ha/mysql/.ha_settings run/lease-a")
	kept := strings.Fields("secret ha/own.json ha/backups/b ha/spool/l ha/log/put-aside/l ha/mysql.old/ha.cluster ha/mysql/.ha/old/t ha/mysql/auto.cnf ha/mysql/ha.000001")
	for _, name := range slices.Concat(gone, kept) {
		write(t, name, "server-uuid=3e11fa47-71ca-11e1-9e33-c80aa9429562")
	}
	u := Uninstall{path: "ha.toml"}
	u.cfg.DataDir, u.cfg.RuntimeDir, u.cfg.MySQL.DataDir = "ha", "run", "ha/mysql"
	if err := u.removeFiles(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Concat(gone, kept, []string{"ha.toml.uninstalled"}) {
		if exists := fsutil.Exists(name); exists == slices.Contains(gone, name) {
			t.Errorf("%s exists: %v", name, exists)
		}
	}
}

func TestSecondUninstallOnThePrimary(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ myCnf, old, want string }{
		{"!includedir d\n", "d", "port=1\n"},
		{"!includedir d\n[mysqld]\nread_only = ON\n", "d", "port=1\nread-only=\"OFF\"\n"},
		{"!includedir d\n[mysqld]\nread_only = 0 # off\nport = 2\n", "d", ""},
		{"!include zz-replication.cnf\n[client]\nport=2\n!includedir d\n", ".", "port=1\n"},
	} {
		t.Chdir(t.TempDir())
		write(t, "my.cnf", c.myCnf)
		write(t, "d/own.cnf", "")
		old := filepath.Join(c.old, optionFileName)
		write(t, old, "[mysqld]\nport=1\nread-only=ON\n")
		u := Uninstall{readOnlyInMyCnf: setsReadOnly([]string{"my.cnf"})}
		u.cfg.MySQL.User, u.Options = me.Username, []string{"--read-only=OFF", "--log-bin=b"}
		u.MyCnf, u.File, err = placeOptions([]string{"my.cnf"}, "")
		u.relocate()
		if err := errors.Join(err, u.writeOptions(), u.writeOptions()); err != nil {
			t.Fatal(err)
		}
		text, _ := os.ReadFile(u.File)
		files := optionfile.Paths("my.cnf")
		if !strings.HasSuffix(string(text), "[mysqld]\n"+c.want+"log-bin=\"b\"\n") || slices.IndexFunc(files, isOwnFile) != len(files)-1 || fsutil.Exists(old) != (old == u.File) {
			t.Errorf("%q: mysqld reads %v, with:\n%s", c.myCnf, files, text)
		}
	}
}

func TestDryRunShowsTheKeptOptions(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "my.cnf", "!include "+optionFileName+"\n")
	write(t, optionFileName, "[mysqld]\nport=1\n# old\nreport-password = x\nread-only=ON\n")
	var u Uninstall
	u.MyCnf, u.File, u.Options = "my.cnf", optionFileName, []string{"--read-only=ON"}
	if got := u.OptionFile(); !strings.Contains(got, "port=1\n") || !strings.Contains(got, "*****") || strings.Count(got, "\n  ") != 3 {
		t.Error(got)
	}
}

func TestRefusedLoginCountsOnlyWhenResuming(t *testing.T) {
	for _, c := range []struct{ resumes, loggedIn, want bool }{{false, false, false}, {true, false, false}, {true, true, true}} {
		u := Uninstall{resumes: c.resumes, journal: journal{LoggedIn: c.loggedIn}}
		if u.accountDropped(&mysql.MySQLError{Number: 1045}) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func TestFailedStartNamesTheFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("PATH", t.TempDir()) // without systemctl
	write(t, "my.cnf", "[mysqld]\nlog-error = db.err\n")
	u := Uninstall{journal: journal{MyCnf: "my.cnf", File: optionFileName}}
	u.cfg.MySQL.DataDir = "/data"
	if e, ok := errors.AsType[*coded.Error](u.startServer(t.Context())); !ok || !strings.Contains(e.Hint, "/data/db.err") || !strings.Contains(e.Hint, u.File) {
		t.Errorf("%#v", e)
	}
}

func TestIdleAccountsAreNamed(t *testing.T) {
	var u Uninstall
	u.IdleAccounts, u.Redirect = []string{"repl_b"}, "STOP REPLICA"
	for _, text := range []string{u.Effects(), u.Result()} {
		if !strings.Contains(text, "repl_b") || !strings.Contains(text, u.Redirect) {
			t.Error(text)
		}
	}
}

func TestUnitsAreSwitchedAgain(t *testing.T) {
	for isEnabled, want := range map[string]int{"/bin/true": 1, "/bin/false": 3} {
		dir := t.TempDir()
		if err := os.Symlink(isEnabled, dir+"/systemctl"); err != nil {
			t.Fatal(err)
		}
		t.Setenv("PATH", dir)
		u := Uninstall{journal: journal{Node: "replica", Done: 3}}
		u.cfg.DataDir, u.cfg.RuntimeDir = dir, dir
		if err := u.Plan(t.Context()); err != nil || u.Done != want {
			t.Errorf("with %s, %d steps are done: %v", isEnabled, u.Done, err)
		}
	}
}

func TestResultNamesOldData(t *testing.T) {
	var u Uninstall
	u.cfg.DataDir = t.TempDir()
	u.cfg.MySQL.DataDir = filepath.Join(t.TempDir(), "mysql")
	for _, suffix := range []string{".kept-1", ".old"} {
		dir := u.cfg.MySQL.DataDir + suffix
		if strings.Contains(u.Result(), dir) {
			t.Errorf("%s is named, but does not exist", dir)
		}
		write(t, filepath.Join(dir, "ibdata1"), "")
		if !strings.Contains(u.Result(), dir) {
			t.Errorf("%s is not named:\n%s", dir, u.Result())
		}
	}
}
