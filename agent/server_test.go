package agent

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"golang.org/x/sys/unix"

	"ha/agent/cluster"
	"ha/agent/component"
	"ha/agent/configure"
	"ha/agent/localdb"
	"ha/agent/node"
	"ha/config"
	"ha/config/host/hosttest"
	"ha/internal/wire"
	"ha/mysqlctl/mysqltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

// mysqlUser is the account of the test's host.
const mysqlUser = 4711

// onHostWithMysql runs the calling test again as root, with its own /etc/passwd that has a user mysql, and
// its own processes, which end with the test. It returns true in that second run.
func onHostWithMysql(t *testing.T) bool {
	t.Helper()
	if os.Getenv("HA_TEST_HOST") != "" {
		for _, m := range [][2]string{{"passwd", "mysql:x:4711:4711::/:/bin/false\n"}, {"group", "mysql:x:4711:\n"}} {
			text, err := os.ReadFile("/etc/" + m[0])
			if err != nil {
				t.Fatal(err)
			}
			file := filepath.Join(t.TempDir(), m[0])
			if err := errors.Join(os.WriteFile(file, append(text, m[1]...), 0o600), os.Chmod(file, 0o644)); err != nil {
				t.Fatal(err)
			}
			if err := unix.Mount(file, "/etc/"+m[0], "", unix.MS_BIND, ""); err != nil {
				t.Fatal(err)
			}
		}
		if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil {
			t.Fatal(err)
		}
		unix.Umask(0o077) // as on a hardened host
		return true
	}
	if os.Geteuid() != 0 {
		t.Skip("NOT TESTED: only root starts mysqld as another user")
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), "HA_TEST_HOST=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID, Unshareflags: unix.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) {
		t.Skip("NOT TESTED: no namespaces here")
	}
	if err != nil {
		t.Errorf("%v: %s", err, out)
	}
	return false
}

// rootAs logs in as root@localhost over the socket, as a user of the host.
func rootAs(ctx context.Context, socket string, uid int) (err error) {
	hosttest.OnOwnThread(func() {
		if _, _, errno := syscall.RawSyscall(syscall.SYS_SETRESUID, uintptr(uid), uintptr(uid), uintptr(uid)); errno != 0 {
			err = errno
			return
		}
		var fd int
		if fd, err = unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0); err != nil {
			return
		}
		file := os.NewFile(uintptr(fd), socket)
		defer file.Close()
		if err = unix.Connect(fd, &unix.SockaddrUnix{Name: socket}); err != nil {
			return
		}
		cfg := mysql.NewConfig()
		cfg.User, cfg.Net, cfg.Addr = "root", "unix", socket
		cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) { return net.FileConn(file) }
		var conn driver.Connector
		if conn, err = mysql.NewConnector(cfg); err != nil {
			return
		}
		db := sql.OpenDB(conn)
		defer db.Close()
		err = db.PingContext(ctx)
	})
	return err
}

// An agent that runs as root initializes and runs a new server as the user mysql, even if only root may
// write to the socket's directory. Only the host's root can log in as root@localhost.
func TestNewServerRestrictsRoot(t *testing.T) {
	binary := mysqltest.Mysqld(t)
	if !onHostWithMysql(t) {
		return
	}
	openPath(t, binary)
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	a := &Agent{sys: realHost(log), cfg: config.Config{DataDir: filepath.Join(dir, "ha"), MySQL: config.MySQL{
		Mysqld: binary, DataDir: filepath.Join(dir, "new/mysql"), Host: "127.0.3.250", Port: 23306,
		Options: []string{"--innodb-buffer-pool-size=32M", "--loose-innodb-redo-log-capacity=16M", "--skip-networking", "--log-bin=mysql-bin", "--loose-gtid-mode=ON", "--loose-enforce-gtid-consistency=ON"}}}}
	a.cfg.SetDefaults()
	if a.cfg.MySQL.User != config.DefaultMySQLUser {
		t.Fatalf("a new server would run as %s", a.cfg.MySQL.User)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	env := cluster.New(&component.Env{Config: &a.cfg, Log: log}).Env
	run := env.MysqldConfig("the agent's own")
	s := localdb.NewServer(env, (&localdb.ServerIDs{Env: env}).Checking(a.sys.mysqld(run)), run, a.sys.mysqld)
	if err := s.Initialize(ctx); err != nil {
		t.Fatal(err)
	}
	if err := s.Start(ctx); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Kill(ctx); err != nil {
			t.Error(err)
		}
	}()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Process.PID()))
	if want := fmt.Sprintf("Uid:\t%d\t%[1]d", mysqlUser); err != nil || !strings.Contains(string(status), want) {
		t.Errorf("mysqld does not run as mysql: %v %s", err, status)
	}
	if st, err := s.Monitor.Status(ctx); err != nil || !st.Executed.IsEmpty() {
		t.Errorf("a new server has transactions of its own: %v %v", st.Executed, err)
	}
	socket := a.cfg.MySQL.Socket
	if err := rootAs(ctx, socket, 0); err != nil {
		t.Errorf("root of the host is not root of the server: %v", err)
	}
	var denied *mysql.MySQLError
	if err := rootAs(ctx, socket, 65534); !errors.As(err, &denied) || denied.Number != 1698 && denied.Number != 1045 {
		t.Errorf("an unprivileged user is not denied the root account: %v", err)
	}
	var again config.Config
	again.DataDir, again.MySQL = a.cfg.DataDir, config.MySQL{DataDir: a.cfg.MySQL.DataDir}
	if again.SetDefaults(); again.MySQL.User != config.DefaultMySQLUser || again.MySQL.EffectivePath(again.MySQL.Socket) != run.Socket {
		t.Errorf("the next agent looks for user %s at %s", again.MySQL.User, again.MySQL.EffectivePath(again.MySQL.Socket))
	}
}

// Data that root owns stay root's until mysql.user is configured, and then belong to that user.
func TestWhoRunsMysqld(t *testing.T) {
	if !onHostWithMysql(t) {
		return
	}
	top := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(top), 0o755), os.Chmod(top, 0o755)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name  string
		files map[string]os.FileMode
		owner int
		want  string
	}{
		{"nothing there", nil, 0, "mysql"},
		{"an empty directory", map[string]os.FileMode{"x/data/": 0o755}, 0, "mysql"},
		{"data of root", map[string]os.FileMode{"x/data/ibdata1": 0o640}, 0, "root"},
		{"data of mysql", map[string]os.FileMode{"x/data/ibdata1": 0o640}, mysqlUser, "mysql"},
		{"behind a closed door", map[string]os.FileMode{"x/": 0o700}, 0, "root"},
	} {
		dir := filepath.Join(top, strings.ReplaceAll(c.name, " ", "-"))
		layout(t, dir, c.files)
		if c.owner != 0 {
			if err := os.Chown(filepath.Join(dir, "x/data"), c.owner, c.owner); err != nil {
				t.Fatal(err)
			}
		}
		cfg := config.Config{DataDir: filepath.Join(dir, "ha"), MySQL: config.MySQL{DataDir: filepath.Join(dir, "x/data")}}
		if cfg.SetDefaults(); cfg.MySQL.User != c.want {
			t.Errorf("%s: %s, want %s", c.name, cfg.MySQL.User, c.want)
		}
	}
}

// Without the undecorated server nothing would be archived, purged or verified.
func TestRealServerIsReachableBehindDecorators(t *testing.T) {
	a := &Agent{sys: realHost(testLog(t)), cfg: config.Config{DataDir: t.TempDir(), RuntimeDir: t.TempDir()}}
	a.env = cluster.New(&component.Env{Config: &a.cfg, Log: testLog(t)}).Env
	a.ids = &localdb.ServerIDs{Env: a.env}
	a.early.settings = configure.New(a.env, func() wire.Secrets { return wire.Secrets{} })
	db, err := a.openDatabase(&node.Config{}, "")
	if err != nil {
		t.Fatal(err)
	}
	if db.admin == nil {
		t.Error("the features outside the node have no server")
	}
}
