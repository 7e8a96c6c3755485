package mysqlctl_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// withCnf creates a server with this my.cnf. @LOGS@ is replaced by an existing directory.
func withCnf(t *testing.T, text string) (n *mysqltest.Node, logs string, rewrite func(text string)) {
	t.Helper()
	logs = t.TempDir()
	cnf := filepath.Join(t.TempDir(), "my.cnf")
	rewrite = func(text string) {
		t.Helper()
		must(t, os.WriteFile(cnf, []byte("[mysqld]\n"+strings.ReplaceAll(text, "@LOGS@", logs)+"\n"), 0o600))
	}
	rewrite(text)
	return mysqltest.New(t, func(c *mysqlctl.Config) { c.DefaultsFile, c.ServerIDIsDefault = cnf, true }), logs, rewrite
}

// byHand starts mysqld without ha and returns a function that kills it.
func byHand(t *testing.T, n *mysqltest.Node, more ...string) (kill func()) {
	t.Helper()
	mysqltest.SkipOnMariaDB(t, "the unmanaged server has MySQL's options; lab/takeover covers MariaDB")
	c := n.Config
	args := append([]string{"--defaults-file=" + c.DefaultsFile, "--user=root", "--datadir=" + c.DataDir, "--socket=" + c.Socket, "--pid-file=" + c.PidFile,
		"--log-error=" + c.LogFile, "--skip-networking", "--mysqlx=OFF", "--server-id=77", "--gtid-mode=ON", "--enforce-gtid-consistency=ON"}, more...)
	mysqld := exec.Command(c.Mysqld, append(args, c.Options...)...)
	mysqld.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, mysqld.Start())
	ended := make(chan struct{})
	go func() { _ = mysqld.Wait(); close(ended) }()
	kill = func() { _ = mysqld.Process.Kill(); <-ended }
	t.Cleanup(kill)
	polltest.Eventually(t, time.Minute, "mysqld answers", func() bool { return n.Root.Ping() == nil })
	return kill
}

// waitsForAck commits a row that is in the binary log and waits for an acknowledgement. Crash recovery
// commits it only if it finds that log. It returns the transactions before that row.
func waitsForAck(t *testing.T, n *mysqltest.Node) gtid.Set {
	t.Helper()
	n.Exec("SET GLOBAL super_read_only = OFF", "SET GLOBAL read_only = OFF", "CREATE TABLE IF NOT EXISTS app.t (id INT PRIMARY KEY)",
		"SET GLOBAL rpl_semi_sync_source_timeout = 4294967295", "SET GLOBAL rpl_semi_sync_source_enabled = ON")
	before := gtid.MustParse(n.Value("SELECT @@global.gtid_executed"))
	go func() { _, _ = n.Root.Exec("INSERT INTO app.t VALUES (1)") }()
	polltest.Eventually(t, time.Minute, "the commit waits", func() bool {
		return n.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_STATE LIKE 'Waiting for semi-sync ACK%'") == "1"
	})
	return before
}

// An unmanaged server crashed with its binary log on another disk. When ha starts it, transactions
// that are only in that log are recovered, and the log continues.
func TestOutsideLogAfterTakeover(t *testing.T) {
	n, logs, rewrite := withCnf(t, "server_id = 77\nlog_bin = @LOGS@/mysql-bin.log\nrelay_log = @LOGS@/relay\nplugin_load_add = semisync_source.so")
	kill := byHand(t, n)
	waitsForAck(t, n)
	kill()

	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	if got := n.Value("SELECT COUNT(*) FROM app.t"); got != "1" {
		t.Errorf("%s rows are there, and the last commit had one", got)
	}
	there := func() {
		t.Helper()
		if got := n.Value("SELECT CONCAT(@@log_bin_basename, ' ', @@relay_log_basename, ' ', @@server_id)"); got != logs+"/mysql-bin "+logs+"/relay 77" {
			t.Errorf("its logs and server_id are %s", got)
		}
		files, err := n.Binlogs.List()
		if err != nil || len(files) < 2 || files[0].Name != "mysql-bin.000001" {
			t.Errorf("binary logs: %v, %v", files, err)
		}
		if found, _ := filepath.Glob(filepath.Join(n.Config.DataDir, "*bin*")); len(found) > 0 {
			t.Errorf("logs were begun among the data: %v", found)
		}
	}
	there()
	executed := n.MustStatus().Executed

	// From now on they stay there, whatever my.cnf says.
	rewrite("log_bin = other\nserver_id = 78")
	must(t, n.Kill(mysqltest.Ctx(t, time.Minute)))
	if set, err := n.Files.OfflinePosition(); err != nil || !set.Equal(executed) {
		t.Errorf("offline it has %s (%v), and executed %s", set, err, executed)
	}
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	there()
}

// Data that an earlier release has run keep their log in the data directory even if my.cnf names an
// older one, unless an operator has since started them without ha.
func TestLogLocationAfterUpgrade(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "the unmanaged server has MySQL's options; lab/takeover covers MariaDB")
	n, logs, rewrite := withCnf(t, "plugin_load_add = semisync_source.so")
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	n.Exec("SET GLOBAL super_read_only = OFF", "CREATE TABLE app.before (id INT PRIMARY KEY)")
	must(t, n.StopFast(mysqltest.Ctx(t, time.Minute)))
	must(t, os.Remove(filepath.Join(n.Config.DataDir, ".ha_settings"))) // earlier releases had none

	rewrite("server_id = 5\nlog_bin = @LOGS@/mysql-bin\nplugin_load_add = semisync_source.so")
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	if got := n.Value("SELECT CONCAT(@@log_bin_basename, ' ', @@server_id)"); got != fmt.Sprintf("%s/binlog %d", n.Config.DataDir, n.Config.ServerID) {
		t.Errorf("its binary log and server_id are %s now", got)
	}
	must(t, n.StopFast(mysqltest.Ctx(t, time.Minute)))

	kill := byHand(t, n)
	waitsForAck(t, n)
	kill()
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	if got := n.Value("SELECT CONCAT(@@log_bin_basename, ' ', (SELECT COUNT(*) FROM app.t))"); got != logs+"/mysql-bin 1" {
		t.Errorf("after it was started by hand, its binary log and rows are %s", got)
	}
}

// A clone that replaces data with outside logs starts its own logs there. Restoring the old data
// restores their logs.
func TestOutsideLogAfterRebuild(t *testing.T) {
	n, logs, _ := withCnf(t, "log_bin = @LOGS@/mysql-bin\nrelay_log = @LOGS@/relay")
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	n.Exec("SET GLOBAL super_read_only = OFF", "CREATE TABLE app.old (id INT PRIMARY KEY)")
	old := n.MustStatus().Executed
	must(t, n.Kill(mysqltest.Ctx(t, time.Minute)))

	data := n.Config.DataDir
	copied := mysqltest.New(t).Config.DataDir
	must(t, n.Files.PassLogLocations(copied))
	must(t, os.Rename(data, data+".old"))
	must(t, os.Rename(copied, data))
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	if set := n.MustStatus().Executed; !set.IsEmpty() {
		t.Errorf("the copy has executed %s, which is in the log of the old data", set)
	}
	n.Exec("SET GLOBAL super_read_only = OFF", "CREATE TABLE app.new (id INT PRIMARY KEY)")
	if got := n.Value("SELECT @@log_bin_basename"); got != filepath.Join(logs, "mysql-bin") {
		t.Errorf("the copy's log is %s", got)
	}
	must(t, n.Kill(mysqltest.Ctx(t, time.Minute)))

	_, err := n.Files.DropLogs(data, nil)
	must(t, err)
	must(t, os.RemoveAll(data))
	must(t, os.Rename(data+".old", data))
	if set, err := n.Files.OfflinePosition(); err != nil || !set.Equal(old) {
		t.Errorf("offline the old data have %s (%v), and had %s", set, err, old)
	}
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	if set := n.MustStatus().Executed; !set.Equal(old) {
		t.Errorf("the old data have executed %s, and had %s", set, old)
	}
	left, _ := filepath.Glob(filepath.Join(logs, "*.of-*"))
	files, err := n.Binlogs.List()
	if err != nil || files[0].Name != "mysql-bin.000001" || len(left) > 0 {
		t.Errorf("binary logs %v, %v; left is %v", files, err, left)
	}
}

// An unusable log location in my.cnf is refused before mysqld starts.
func TestInvalidLogLocation(t *testing.T) {
	for cnf, want := range map[string]string{
		"log_bin = @LOGS@/missing/bin":   "/missing. Mount its disk, or create it for root",
		"log_bin = @LOGS@/db1.lan-bin.x": "two dots",
		"log_bin = @LOGS@/":              "add a file name prefix",
		"relay_log = @LOGS@/none/relay":  "relay log",
	} {
		n, _, _ := withCnf(t, cnf)
		err := n.Start(mysqltest.Ctx(t, time.Minute))
		if !errors.Is(err, mysqlctl.ErrLogLocation) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", cnf, err)
		}
	}
	// A corrected my.cnf takes effect.
	n, logs, rewrite := withCnf(t, "log_bin = @LOGS@/missing/bin\nserver_id = 1")
	if err := n.Start(mysqltest.Ctx(t, time.Minute)); !errors.Is(err, mysqlctl.ErrLogLocation) {
		t.Errorf("%v", err)
	}
	rewrite("log_bin = @LOGS@/bin\nserver_id = 2")
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	if got := n.Value("SELECT @@log_bin_basename"); got != logs+"/bin" {
		t.Errorf("its log is %s", got)
	}
	if got := n.Value("SELECT @@server_id"); got != "2" && !mysqltest.OnMariaDB(t) { // there, ha chooses the ID
		t.Errorf("its server_id is %s", got)
	}
}

// Two servers of one host with the same my.cnf would write into one log.
func TestLogOfAnotherServer(t *testing.T) {
	n, logs, _ := withCnf(t, "log_bin = @LOGS@/bin")
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	other := mysqltest.New(t, func(c *mysqlctl.Config) { c.DefaultsFile = n.Config.DefaultsFile })
	if err := other.Start(mysqltest.Ctx(t, time.Minute)); !errors.Is(err, mysqlctl.ErrLogLocation) || !strings.Contains(err.Error(), n.Config.DataDir) {
		t.Errorf("a second server with its log in %s: %v", logs, err)
	}
	// Its data copied in a place of their own have another log too.
	must(t, n.Kill(mysqltest.Ctx(t, time.Minute)))
	must(t, os.RemoveAll(other.Config.DataDir))
	out, err := exec.CommandContext(context.Background(), "cp", "-a", n.Config.DataDir, other.Config.DataDir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := other.Start(mysqltest.Ctx(t, time.Minute)); !errors.Is(err, mysqlctl.ErrLogLocation) {
		t.Errorf("a copied directory: %v", err)
	}
}

// Unacknowledged transactions are also truncated from a log outside the data directory.
func TestTruncateOutsideLog(t *testing.T) {
	n, logs, _ := withCnf(t, "log_bin = @LOGS@/mysql-bin")
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	keep := waitsForAck(t, n)
	must(t, n.Kill(mysqltest.Ctx(t, time.Minute)))
	cut, err := n.TruncateBinlog(mysqltest.Ctx(t, time.Minute), keep)
	if err != nil || cut.Transactions != 1 || filepath.Dir(cut.File) != logs {
		t.Errorf("%+v, %v", cut, err)
	}
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	if got := n.Value("SELECT CONCAT(@@log_bin_basename, ' ', (SELECT COUNT(*) FROM app.t))"); got != logs+"/mysql-bin 0" {
		t.Errorf("its log and rows are %s", got)
	}
}
